package io.curvefs.client.control;

import static io.curvefs.client.vfs.ControlXattrs.TREE_PREFIX;

import io.curvefs.client.vfs.ControlXattrs;
import io.curvefs.error.ErrorCode;
import io.curvefs.proto.TreeRequest;

/**
 * The extended attributes that control tree jobs. The command chooses a random job id and appends
 * it to each name.
 */
public final class TreeProtocol {
  /** Set on a directory, to a {@code TreeRequest}. */
  public static final String START = TREE_PREFIX + "start.";

  /**
   * Like {@link #START}, for a job that changes nothing on a read-only mount, where attributes can
   * only be read. The id is followed by a dot and the request in Base64.
   */
  public static final String START_READING = TREE_PREFIX + "read.";

  /**
   * Set to the job's next input, or to nothing at its end. Fails with EBUSY while it is full. On a
   * read-only mount it is read instead, with a dot and the input in Base64 after the id.
   */
  public static final String INPUT = TREE_PREFIX + "input.";

  /** Set to anything, or read on a read-only mount. */
  public static final String CANCEL = TREE_PREFIX + "cancel.";

  /** Returns a {@code TreeStatus}. The job is forgotten once that says it is done. */
  public static final String STATUS = TREE_PREFIX + "status.";

  /**
   * Returns a ticket for the inode, with which a request can name it. An inode number would not
   * prove that the caller may search the directories above it.
   *
   * <p>A ticket from {@link ControlXattrs#TREE_ADMIN_TICKET} can also be used as a job id. It then
   * proves the privileges of a caller whose process the mount cannot see.
   */
  public static final String TICKET = TREE_PREFIX + "ticket";

  /** Like {@link #TICKET}, but also for a caller whose groups and capabilities are unknown. */
  public static final String BASIC_TICKET = TICKET + ".basic";

  /** Followed by a query for {@link VisibleSources#overlapping}, whose result it returns. */
  public static final String LOCATIONS = TREE_PREFIX + "locations.";

  /**
   * Returns the inode's {@code SnapshotInfo}, which is empty unless it is the top of a snapshot.
   */
  public static final String SNAPSHOT = TREE_PREFIX + "snapshot";

  /** Followed by a {@code WarmupQuery} in Base64. Returns a {@code WarmupReply}. */
  public static final String WARMUPS = TREE_PREFIX + "warmups.";

  /** The count in which a {@code SubmitWarmup} job returns the warmup's number. */
  public static final String WARMUP_NUMBER = "warmup";

  public static final int THREADS_MAX = 256;

  /** The error of a tree request whose caller is unknown. No such request has it otherwise. */
  public static final ErrorCode UNKNOWN_CALLER = ErrorCode.ENXIO;

  private TreeProtocol() {}

  /** Whether a job changes nothing. Its request must be shorter than 128 bytes. */
  public static boolean isReadOnly(TreeRequest request) {
    return request.hasDiffSnapshot()
        || request.hasCompare()
        || request.hasSearchSnapshots()
        || request.hasListTrash()
        || request.hasFindTrashRetention()
        || request.hasSummarizeTrash()
        || request.getMaterialize().getDryRun()
        || request.hasSummarize()
        || request.hasSummarizeUnread()
        || request.hasMeasureSnapshot()
        || request.hasDescribeInode()
        || request.hasFindUploads()
        || request.hasFindOwnLosses()
        || request.hasPreviewResume()
        || request.hasSubmitWarmup()
        || request.hasFindQuota();
  }
}
