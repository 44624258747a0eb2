package io.curvefs.client.file;

import io.curvefs.proto.ReadReply;

/** What the leader knows of other mounts' writes to some ranges since a data version. */
public enum OtherWrites {
  NONE,

  /** It has recorded a change that overlaps them, perhaps as wider than it was. */
  RECORDED,

  /** It has recorded none, but lacks some versions. This mount may have made all of them. */
  UNKNOWN;

  /** Reads the response to {@code GetInodes.compared}. */
  public static OtherWrites of(ReadReply reply) {
    if (reply.getInodesCount() == 0 || reply.getUntouched()) {
      return NONE; // the commit reports that a file is gone
    }
    return reply.getTouched() ? RECORDED : UNKNOWN;
  }

  /**
   * Whether a mapped page without a base must fail, unless its checksum shows that it is unchanged.
   *
   * @param hasEvidence whether the page has a checksum, or another mount has written to the file
   */
  public boolean mayBeUndone(boolean hasEvidence) {
    return this == RECORDED || (this == UNKNOWN && hasEvidence);
  }
}
