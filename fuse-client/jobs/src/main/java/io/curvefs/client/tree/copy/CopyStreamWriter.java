package io.curvefs.client.tree.copy;

import io.curvefs.proto.CopyEntry;
import io.curvefs.proto.FileType;
import java.io.DataOutputStream;
import java.io.IOException;
import java.io.OutputStream;

/**
 * Writes the input of a copy job. Each entry is a 32-bit length and a {@link CopyEntry}. If it
 * {@link #hasData}, segments follow in ascending order: a 32-bit length, a 64-bit file offset and
 * the bytes. In place of a length, {@link #COMPLETE} or {@link #ABORTED} ends the file. Not
 * thread-safe.
 */
public final class CopyStreamWriter {
  /** The maximum length of a segment. */
  public static final int SEGMENT_BYTES_MAX = 1 << 20;

  static final int COMPLETE = 0;
  static final int ABORTED = -1;

  private final DataOutputStream out;

  public CopyStreamWriter(OutputStream out) {
    this.out = new DataOutputStream(out);
  }

  public static boolean hasData(CopyEntry entry) {
    return entry.getInode().getType() == FileType.REGULAR
        && entry.getInode().getLength() > 0
        && !entry.getUnchanged()
        && !entry.hasHardLink()
        && entry.getProblem().isEmpty();
  }

  public void entry(CopyEntry entry) throws IOException {
    byte[] bytes = entry.toByteArray();
    out.writeInt(bytes.length);
    out.write(bytes);
  }

  public void segment(long offset, byte[] data, int length) throws IOException {
    out.writeInt(length);
    out.writeLong(offset);
    out.write(data, 0, length);
  }

  /** Ends a file's data. The mount discards a file that is not complete. */
  public void endData(boolean isComplete) throws IOException {
    out.writeInt(isComplete ? COMPLETE : ABORTED);
  }
}
