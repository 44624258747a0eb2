package io.curvefs.client.tree.copy;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.CopyEntry;
import io.curvefs.proto.Xattr;
import java.io.DataInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.function.IntConsumer;
import org.jspecify.annotations.Nullable;

/**
 * Reads and validates what a {@link CopyStreamWriter} wrote. As a stream, it returns the data of
 * the current entry. The read that reaches a file's length also consumes its end mark, so an
 * aborted file never looks complete. Not thread-safe.
 */
final class CopyStreamReader extends InputStream {
  private static final int ENTRY_BYTES_MAX = 64 << 10;

  /** The command could not read all of the current file, and reports the reason itself. */
  static final class AbortedFileException extends IOException {
    private static final long serialVersionUID = 1;
  }

  private final DataInputStream in;
  private final IntConsumer progress;
  private CopyEntry entry = CopyEntry.getDefaultInstance();
  private boolean hasEnded = true;
  private long position;
  private int segmentLeft;

  /**
   * Creates a reader.
   *
   * @param progress receives the length of each segment
   */
  CopyStreamReader(InputStream in, IntConsumer progress) {
    this.progress = progress;
    this.in = new DataInputStream(in);
  }

  /** Skips the rest of the current entry and returns the next one, or null at the end. */
  @Nullable CopyEntry next() throws IOException {
    try {
      while (hasSegment()) {
        in.skipNBytes(segmentLeft);
        position += segmentLeft;
        segmentLeft = 0;
      }
    } catch (AbortedFileException e) {
      // nobody wanted this data
    }
    byte[] prefix = in.readNBytes(Integer.BYTES);
    if (prefix.length == 0) {
      return null;
    }
    require(prefix.length == Integer.BYTES);
    int length = ByteBuffer.wrap(prefix).getInt();
    require(length >= 0 && length <= ENTRY_BYTES_MAX);
    byte[] bytes = new byte[length];
    in.readFully(bytes);
    entry = CopyEntry.parseFrom(bytes);
    hasEnded = !CopyStreamWriter.hasData(entry);
    position = 0;
    return entry;
  }

  List<Xattr> xattrs() {
    return entry.getXattrsList();
  }

  boolean isSparse() {
    return entry.getSparse();
  }

  /** Returns the file offset that follows the bytes last read. */
  long position() {
    return position;
  }

  private boolean hasSegment() throws IOException {
    if (hasEnded || segmentLeft > 0) {
      return !hasEnded;
    }
    long fileLength = entry.getInode().getLength();
    int length = in.readInt();
    hasEnded = length <= 0;
    if (length == CopyStreamWriter.ABORTED) {
      throw new AbortedFileException();
    }
    if (length == CopyStreamWriter.COMPLETE) {
      require(entry.getSparse() || position == fileLength);
      return false;
    }
    long offset = in.readLong();
    require(entry.getSparse() ? offset >= position : offset == position);
    require(length > 0 && length <= fileLength - offset);
    position = offset;
    segmentLeft = length;
    progress.accept(length);
    return true;
  }

  /** Reads within one segment, skipping the hole before it. */
  @Override
  public int read(byte[] into, int offset, int length) throws IOException {
    if (!hasSegment()) {
      return -1;
    }
    int count = Math.min(length, segmentLeft);
    in.readFully(into, offset, count);
    segmentLeft -= count;
    position += count;
    if (position == entry.getInode().getLength()) {
      require(!hasSegment());
    }
    return count;
  }

  @Override
  public int read() throws IOException {
    byte[] one = new byte[1];
    return read(one, 0, 1) < 0 ? -1 : one[0] & 0xFF;
  }

  private static void require(boolean isValid) throws ErrorCodeException {
    if (!isValid) {
      throw new ErrorCodeException(ErrorCode.BAD_REQUEST, "the input of the copy job is malformed");
    }
  }
}
