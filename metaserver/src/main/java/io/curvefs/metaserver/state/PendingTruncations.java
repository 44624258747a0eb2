package io.curvefs.metaserver.state;

import io.curvefs.proto.Chunk;
import io.curvefs.proto.PendingTruncation;
import java.util.ArrayList;
import java.util.List;

/**
 * Pure functions on pending truncations: chunks that were removed from a file but whose rows still
 * exist. See {@link io.curvefs.proto.Inode#getPendingTruncationsList}.
 *
 * <p>A truncation takes effect at once, but one log entry frees a bounded number of extents. The
 * rest is recorded in the inode as a pending truncation, a range of chunks and a log index, and
 * counts as allocated until it is freed in the background. A write to a hidden chunk first frees
 * the old extents, and numbers the new row with its own log index, so that the earlier truncation
 * neither hides nor frees the new data. An operation that would exceed the number of pending
 * truncations waits.
 */
public final class PendingTruncations {
  /** Maximum number of pending truncations per file. */
  public static final int MAX = 8;

  /** An entry stops freeing after the chunk that reaches this many extents. */
  public static final int EXTENTS_PER_STEP = 4000;

  private PendingTruncations() {}

  /** Returns whether a chunk's row has been truncated and no longer belongs to the file. */
  static boolean isTruncated(List<PendingTruncation> truncations, int index, Chunk chunk) {
    for (PendingTruncation truncation : truncations) {
      if (truncation.getFirst() <= index
          && index < truncation.getEnd()
          && chunk.getNumber() < truncation.getNumber()) {
        return true;
      }
    }
    return false;
  }

  /** Adds the newest truncation and drops those whose range it contains. */
  static List<PendingTruncation> with(
      List<PendingTruncation> truncations, PendingTruncation added) {
    List<PendingTruncation> all = new ArrayList<>();
    for (PendingTruncation truncation : truncations) {
      if (truncation.getFirst() < added.getFirst() || truncation.getEnd() > added.getEnd()) {
        all.add(truncation);
      }
    }
    all.add(added);
    return all;
  }
}
