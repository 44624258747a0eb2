package io.curvefs.cli.copy;

import io.curvefs.cli.copy.CopySource.Segment;
import io.curvefs.cli.copy.CopySource.UnreadableFileException;
import io.curvefs.cli.local.NoAtimeChannel;
import io.curvefs.cli.support.NioExceptionMessages;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.proto.Inode;
import io.curvefs.proto.Timestamp;
import io.curvefs.runtime.libc.Errno;
import io.curvefs.runtime.libc.LibC;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.SeekableByteChannel;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;

/** Reads the data of a local file, skips its holes, and detects changes. Not thread-safe. */
final class LocalFileReader implements AutoCloseable {
  private static final int SEEK_DATA = 3;
  private static final int SEEK_HOLE = 4;

  private final Path path;
  private final Inode inode;
  private final SeekableByteChannel channel;

  /** Read after the open, which changes it if it makes a mount write back mapped pages. */
  private @Nullable Timestamp mtime;

  /** A second descriptor for lseek(2), which Java lacks; negative if holes are read as zeros. */
  private int seeker = -1;

  private long position;
  private long dataEnd;

  /**
   * Opens a file.
   *
   * @param inode has the length that it must still have once it is read
   */
  LocalFileReader(Path path, Inode inode) throws UnreadableFileException {
    this.path = path;
    this.inode = inode;
    this.dataEnd = inode.getLength();
    try {
      channel = NoAtimeChannel.open(path, false);
    } catch (IOException e) {
      throw new UnreadableFileException(NioExceptionMessages.reason(e));
    }
  }

  /** Returns whether the file has holes, which {@link #read} then skips. Call it first. */
  boolean skipHoles() {
    int flags = LibC.O_CLOEXEC | (channel instanceof NoAtimeChannel ? LibC.O_NOATIME : 0);
    seeker = LibC.INSTANCE.open(FileNameCodec.cString(path), flags, 0);
    long hole = seeker < 0 ? -1 : LibC.INSTANCE.lseek(seeker, 0, SEEK_HOLE);
    dataEnd = hole < 0 ? dataEnd : Math.min(hole, dataEnd);
    return dataEnd < inode.getLength();
  }

  /** See {@link CopySource#read}. */
  @Nullable Segment read(byte[] buffer) throws UnreadableFileException {
    try {
      if (mtime == null) {
        mtime = LocalInodes.read(path).getMtime();
      }
      if (position == dataEnd && position < inode.getLength()) {
        seekData();
      }
      if (position == inode.getLength()) {
        Inode now = LocalInodes.read(path);
        requireUnchanged(now.getLength() == position && now.getMtime().equals(mtime));
        return null;
      }
      Segment segment = new Segment(position, (int) Math.min(buffer.length, dataEnd - position));
      ByteBuffer into = ByteBuffer.wrap(buffer, 0, segment.length());
      while (into.hasRemaining()) {
        requireUnchanged(channel.position(position + into.position()).read(into) >= 0);
      }
      position += segment.length();
      return segment;
    } catch (IOException e) {
      throw new UnreadableFileException(NioExceptionMessages.reason(e));
    }
  }

  private void seekData() throws IOException {
    long data = LibC.INSTANCE.lseek(seeker, position, SEEK_DATA);
    if (data < 0 && Errno.last() != Errno.ENXIO) {
      throw new IOException(Errno.text(Errno.last()));
    }
    position = data < 0 ? inode.getLength() : Math.min(data, inode.getLength());
    long hole = LibC.INSTANCE.lseek(seeker, position, SEEK_HOLE);
    dataEnd = hole <= position ? inode.getLength() : Math.min(hole, inode.getLength());
  }

  private static void requireUnchanged(boolean isUnchanged) throws IOException {
    if (!isUnchanged) {
      throw new IOException("the file changed while it was read");
    }
  }

  @Override
  public void close() throws IOException {
    if (seeker >= 0) {
      LibC.INSTANCE.close(seeker);
    }
    channel.close();
  }
}
