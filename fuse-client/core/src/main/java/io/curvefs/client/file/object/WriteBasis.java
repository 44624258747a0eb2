package io.curvefs.client.file.object;

/**
 * The session and the data version that a mount had when it accepted a write. They determine which
 * changes of other mounts count as later; see {@link io.curvefs.slice.WriteOrder}.
 *
 * @param session the session; 0 if there was none, or if an earlier process accepted the write
 * @param version the file's data version; negative if the journal has not recorded it
 */
public record WriteBasis(int session, long version) {
  static final WriteBasis UNKNOWN = new WriteBasis(0, -1);
}
