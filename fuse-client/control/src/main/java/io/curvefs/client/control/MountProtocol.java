package io.curvefs.client.control;

import static io.curvefs.client.vfs.ControlXattrs.PREFIX;
import static io.curvefs.client.vfs.ControlXattrs.TREE_PREFIX;

/** The extended attributes through which commands query and control a mount. */
public final class MountProtocol {
  public static final String PID = PREFIX + "pid";
  public static final String STATS = PREFIX + "stats";
  public static final String BUCKET = PREFIX + "bucket";
  public static final String ACCESS_LOG = PREFIX + "access_log";
  public static final String DROP_CACHES = PREFIX + "drop_caches";

  /**
   * The getxattr variant of {@link #DROP_CACHES}, for read-only mounts. The rest of the attribute
   * name selects what to drop.
   */
  public static final String DROP_CACHES_VIA_GET = DROP_CACHES + ".";

  /**
   * Reports the write-back backlog. Setting it to {@link #LEAVE} leaves the backlog in the journal
   * at unmount.
   */
  public static final String WRITEBACK = PREFIX + "writeback";

  public static final String LEAVE = "leave";

  /** Asks for a handover to a new worker. The rest of the name identifies that worker's socket. */
  public static final String HANDOVER = PREFIX + "handover.";

  /**
   * The value of {@link #DROP_CACHES} that drops only the memory tier. Any other value drops all
   * caches.
   */
  public static final String MEMORY_ONLY = "memory";

  private static final String JOBS = TREE_PREFIX + "jobs.";

  /** Followed by the last id of the previous page, if any. Returns a {@code MountJobPage}. */
  public static final String LIST_JOBS = JOBS + "list.";

  /** Followed by the id of a tree job. Reading it cancels the job, or fails with ENOENT. */
  public static final String CANCEL_JOB = JOBS + "cancel.";

  /**
   * The metric in {@link #STATS} that counts dirty files. An unmount also waits for this to reach
   * 0.
   */
  public static final String DIRTY_FILES = "curvefs.write.files.dirty";

  private MountProtocol() {}
}
