package io.curvefs.metaserver.backup;

import io.curvefs.proto.BackupEnd;
import io.curvefs.proto.BackupHeader;
import io.curvefs.proto.BackupRecord;
import io.curvefs.proto.BackupRow;
import io.curvefs.proto.BackupRows;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.util.List;

/** Writes a backup. Not thread-safe. The caller closes the stream. */
public final class BackupWriter {
  private final OutputStream out;
  private long rows;
  private long bytes;

  public BackupWriter(OutputStream out, BackupHeader header) throws IOException {
    this.out = out;
    put(BackupFormat.fileHeader(BackupFormat.versionFor(header)));
    write(BackupRecord.newBuilder().setHeader(header));
  }

  /** Adds rows of a group, which must be in key order. */
  public void add(int group, List<BackupRow> some) throws IOException {
    rows += some.size();
    write(
        BackupRecord.newBuilder()
            .setRows(BackupRows.newBuilder().setGroup(group).addAllRows(some)));
  }

  /** Writes the end record and flushes the stream. */
  public void end() throws IOException {
    write(BackupRecord.newBuilder().setEnd(BackupEnd.newBuilder().setRows(rows)));
    out.flush();
  }

  public long rows() {
    return rows;
  }

  public long bytes() {
    return bytes;
  }

  private void write(BackupRecord.Builder record) throws IOException {
    byte[] message = record.build().toByteArray();
    put(
        ByteBuffer.allocate(BackupFormat.FRAME_HEADER_BYTES)
            .putInt(message.length)
            .putInt(BackupFormat.checksum(message))
            .array());
    put(message);
  }

  private void put(byte[] some) throws IOException {
    out.write(some);
    bytes += some.length;
  }
}
