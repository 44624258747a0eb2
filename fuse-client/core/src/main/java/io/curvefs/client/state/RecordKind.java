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

  /**
   * Bytes: a copy of a request in flight. After a handover, only blocking lock requests have one.
   */
  WAITING_REQUEST(3),

  /** Bytes, with the option idmap: the first worker's pid namespace, as in /proc/self/ns/pid. */
  PID_NAMESPACE(4),

  /**
   * Bytes, written by the kernel: the start of the last request that a thread has read, which may
   * have been answered.
   */
  RECEIVED_REQUEST(5),

  // ---- files and directories: 10 to 39; numbers in byte records are little-endian ----

  /**
   * An open file: inode, handle, the inode's generation, its access mode (0 for reading, and
   * otherwise see {@link FileHandleRecord#setAccess}), and 1 or 0 each for whether it has written
   * and has lost data. Then the length that the kernel may have because of lost data, or 0; 1 if
   * its writes bypass the write-back journal; and the threads that opened it for writing and that
   * first wrote to it, or 0. The next word is reserved: release 0.9 sets it to 1 for a removed file
   * whose close did not flush. The last is {@link FileHandleRecord#pagesVersion}.
   */
  FILE_HANDLE(10),

  /**
   * An open file has data that was acknowledged and is not durable: inode, the highest end offset
   * of a write.
   */
  DIRTY_FILE(11),

  /** A file that is kept open for the retry of an open: inode. */
  HELD_FILE(12),

  /** Note of an open, create or opendir: the handle for the reply. */
  NEW_HANDLE(13),

  /**
   * Note of an append: its offset, 1 if its data has been accepted, and the bytes that did not fit.
   */
  APPEND_OFFSET(14),

  /**
   * Valid only after an upgrade: inode, and the data versions of the length and of the pages that
   * the kernel has cached, or -1 for none.
   */
  CACHED_VERSIONS(15),

  /** A file that the kernel reads from a backing file: inode, backing id. */
  BACKING_FILE(16),

  /** Like {@link #LISTING_HANDLE}; a worker of 0.9 writes it until the directory's first read. */
  DIRECTORY_HANDLE(17),

  /**
   * Retired, like the codes 19 and 20: a page of a listing that began before release 0.9, and that
   * no worker can continue any more. See {@link MountState#requireNoRetiredRecords}.
   */
  RETIRED_PAGE(18),

  /** A thread that got ESTALE and may be retrying: thread id. */
  RETRYING_THREAD(21),

  /** Volumes: Raft group, and the session and number of its last grant, or 0 before the first. */
  LAST_GRANT(22),

  /** Volumes: Raft group, session, the highest grant number to return. */
  BLOCKS_TO_RETURN(23),

  /** A directory in the kernel: node id, the parent's node id, the FNV-1a hash of its name or 0. */
  DIRECTORY_NODE(24),
  /**
   * Volumes: a Raft group that may have write intents of a worker, and that worker's id in them.
   */
  INTENT_WRITER(25),
  /**
   * Volumes, a write or discard without a reply: Raft group, address, number of blocks, and 1 if
   * the device has given it up.
   */
  VOLUME_WRITE(26),

  /** An open directory: inode, handle, the parent's inode. */
  LISTING_HANDLE(27),

  /**
   * Bytes, for a page of a handle's last read: handle, inode, position of the first entry (64 bits
   * each), the preceding and the last name (each after its length in 32 bits), and the FNV-1a hash
   * of each name (64 bits each).
   */
  LISTING_PAGE(28),

  /** Bytes: like {@link #LISTING_PAGE}, with a serial number in place of the handle. */
  RECENT_PAGE(29),

  // ---- the session: 40 to 69 ----

  /** The first worker's first sequence number, and the id of the last session, or 0 before it. */
  SESSION(40),

  /** A Raft group that may have admitted the session: group. */
  USED_GROUP(41),

  /**
   * A request slot: session, Raft group, slot, the sequence number of a mutation that has no
   * response or else 0, and the inode if that mutation changes locks or else 0.
   */
  REQUEST_SLOT(42),

  /**
   * Note of a mutation that must not be applied twice: session, Raft group, slot, sequence number,
   * the field number of its kind in {@code MutateRequest}, and the inode that it was routed by.
   */
  MUTATION(43),

  /** The counter of slice ids: its initial value, and the number of ids issued. */
  SLICE_COUNTER(44),

  /**
   * The sessions of this mount's locks on a file: inode, the session that took the first lock, the
   * one that last held them for certain, 1 if they are lost, and up to 11 sessions in which a
   * reclaim was sent.
   */
  LOCK_CLAIM(45),

  /**
   * Bytes: inode, a serial number (64 bits each), the number of locks held (32 bits), those locks,
   * and one more if its request is in flight. A lock is its owner, first byte, last byte, the
   * handle or 0 if the owner has closed the file (64 bits each), and the first session of its
   * claim, pid, type, and 1 for flock(2) (32 bits each).
   */
  FILE_LOCKS(46),

  /** A lock delegation that the session may hold: inode, the delegation's id. */
  LOCK_DELEGATION(47),
  /** The file system's {@code restored_millis}, and 1 if the metaservers have lost a seen state. */
  ERA(48),
  /** The latest state seen in a Raft group in that era: group, index or 0, tenure. */
  SEEN_POSITION(49),

  // ---- the host: 70 to 79 ----

  /** Bytes: a name, a NUL, and the content that a worker last read from a file of the host. */
  RETAINED_FILE(70);

  final int code;

  RecordKind(int code) {
    this.code = code;
  }
}
