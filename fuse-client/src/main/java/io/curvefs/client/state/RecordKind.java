package io.curvefs.client.state;

/**
 * The kinds of {@link StateRecord}, each with the meaning of its words. Codes are stored and never
 * reused. A worker ignores kinds that it does not know, and a word that a later version adds must
 * default to 0.
 */
public enum RecordKind {
  // ---- the FUSE connection: 1 to 9 ----

  /** Bytes: the kernel's INIT request. */
  FUSE_INIT(1),

  /** Bytes: the settings that a successor cannot change, as "name=value", each ended by a NUL. */
  FIXED_SETTINGS(2),

  /** Bytes: a blocking lock request that has no reply, for kernels that cannot resend it. */
  WAITING_REQUEST(3),

// ---- files and directories: 10 to 39 ----

// ---- the session: 40 to 69 ----

;

  final int code;

  RecordKind(int code) {
    this.code = code;
  }
}
