package io.curvefs.metaserver.backup;

import com.google.protobuf.InvalidProtocolBufferException;
import io.curvefs.proto.BackupHeader;
import io.curvefs.proto.BackupRecord;
import io.curvefs.proto.BackupRows;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import org.jspecify.annotations.Nullable;

/** Reads and verifies a backup. Not thread-safe. The caller closes the stream. */
public final class BackupReader {
  private final InputStream in;
  private final String name;
  private final BackupHeader header;
  private long rows;
  private long position;

  /**
   * Reads the backup's header.
   *
   * @param name the file name, for error messages
   * @throws IOException if the stream is not a backup, or has a format that this version cannot
   *     read
   */
  public BackupReader(InputStream in, String name) throws IOException {
    this.in = in;
    this.name = name;
    byte[] start = in.readNBytes(BackupFormat.FILE_HEADER_BYTES);
    position = start.length;
    if (start.length < BackupFormat.FILE_HEADER_BYTES || !BackupFormat.hasMagic(start)) {
      throw new IOException(name + " is not a backup written by 'curvefs backup'");
    }
    int version = BackupFormat.versionOf(start);
    if (version < BackupFormat.VERSION_MIN || version > BackupFormat.VERSION_MAX) {
      throw new IOException(
          ("%s is a backup in format %d, but this curvefs reads formats up to %d: use the version"
                  + " that wrote it, or a newer one")
              .formatted(name, version, BackupFormat.VERSION_MAX));
    }
    BackupRecord first = read();
    if (!first.hasHeader()) {
      throw corruptionError();
    }
    header = first.getHeader();
  }

  public BackupHeader header() {
    return header;
  }

  /** Bytes read so far. */
  public long position() {
    return position;
  }

  public long rows() {
    return rows;
  }

  /**
   * Returns the next batch of rows, or null after the last one if the backup is complete.
   *
   * @throws IOException if the file is corrupt or truncated; the rows read earlier are valid
   */
  public @Nullable BackupRows next() throws IOException {
    BackupRecord record = read();
    return switch (record.getKindCase()) {
      case ROWS -> {
        if (!header.getGroupsList().contains(record.getRows().getGroup())) {
          throw corruptionError();
        }
        rows += record.getRows().getRowsCount();
        yield record.getRows();
      }
      case END -> {
        if (record.getEnd().getRows() != rows || in.read() != -1) {
          throw corruptionError();
        }
        yield null;
      }
      case HEADER, KIND_NOT_SET -> throw corruptionError();
    };
  }

  private BackupRecord read() throws IOException {
    ByteBuffer frame = ByteBuffer.wrap(bytes(BackupFormat.FRAME_HEADER_BYTES));
    int length = frame.getInt();
    if (length < 0 || length > BackupFormat.FRAME_BYTES_MAX) {
      throw corruptionError();
    }
    byte[] message = bytes(length);
    if (BackupFormat.checksum(message) != frame.getInt()) {
      throw corruptionError();
    }
    try {
      return BackupRecord.parseFrom(message);
    } catch (InvalidProtocolBufferException e) {
      throw corruptionError();
    }
  }

  private byte[] bytes(int count) throws IOException {
    byte[] found = in.readNBytes(count);
    position += found.length;
    if (found.length < count) {
      throw new IOException(
          name
              + " is truncated after "
              + position
              + " bytes: use another backup, or copy it again");
    }
    return found;
  }

  private IOException corruptionError() {
    return new IOException(
        name + " is damaged before byte " + position + ": use another backup, or copy it again");
  }
}
