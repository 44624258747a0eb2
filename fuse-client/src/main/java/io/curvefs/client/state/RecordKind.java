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

  // ---- files and directories: 10 to 39; numbers in byte records are little-endian ----

  /**
   * An open file: inode, handle, the inode's generation, and 1 or 0 each for whether it is open for
   * writing, has written, and has lost data.
   */
  FILE_HANDLE(10),

  /** An open file has data that was acknowledged and is not durable: inode. */
  DIRTY_FILE(11),

  /** A file that is kept open for the retry of an open: inode. */
  HELD_FILE(12),

  /** Note of an open, create or opendir: the handle for the reply. */
  NEW_HANDLE(13),

  /** Note of an append: its offset. */
  APPEND_OFFSET(14),

  /**
   * Valid only after an upgrade: inode, and the data versions of the length and of the pages that
   * the kernel has cached, or -1 for none.
   */
  CACHED_VERSIONS(15),

  /** A file that the kernel reads from a backing file: inode, backing id. */
  BACKING_FILE(16),

  /** An open directory: inode, handle, the parent's inode. */
  DIRECTORY_HANDLE(17),

  /**
   * Bytes, for a page of a listing: handle, position of the first entry (64 bits each), number of
   * entries, 1 if it is the last page (32 bits each), and the last name.
   */
  DIRECTORY_PAGE(18),

  /**
   * Bytes: handle, position of a page's first entry, the FNV-1a hash of each name (64 bits each).
   */
  DIRECTORY_HASHES(19),

  /**
   * Bytes, for an entry that the kernel may have cached: a serial number, parent, child, a version
   * of the child with this name, the timeout in nanoseconds (64 bits each), and the name.
   */
  KERNEL_DENTRY(20),

  /** A thread that got ESTALE and may be retrying: thread id. */
  RETRYING_THREAD(21),

  /** Volumes: Raft group, and the session and number of its last grant, or 0 before the first. */
  LAST_GRANT(22),

  /**
   * Volumes: Raft group, session, the highest grant number to return, and when to do so, in
   * nanoseconds of CLOCK_BOOTTIME.
   */
  BLOCKS_TO_RETURN(23),

// ---- the session: 40 to 69 ----

;

  final int code;

  RecordKind(int code) {
    this.code = code;
  }
}
