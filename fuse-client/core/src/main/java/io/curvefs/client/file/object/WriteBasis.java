package io.curvefs.client.file.object;

/**
 * What a mount knew when it accepted a write; see {@link io.curvefs.slice.WriteOrder}.
 *
 * @param session 0 if there was none, or if an earlier process accepted the write
 * @param version the file's data version; negative if the journal has not recorded it
 */
public record WriteBasis(int session, long version) {
  static final WriteBasis UNKNOWN = new WriteBasis(0, -1);
}
