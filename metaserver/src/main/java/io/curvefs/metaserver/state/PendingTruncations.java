package io.curvefs.metaserver.state;

import io.curvefs.proto.Chunk;
import io.curvefs.proto.Cut;
import java.util.ArrayList;
import java.util.List;

/**
 * Pure functions on pending truncations: chunks that were removed from a file but whose rows still
 * exist. See {@link io.curvefs.proto.Inode#getCutsList}.
 *
 * <p>A truncation takes effect at once, but one log entry frees a bounded number of extents. The
 * rest is recorded in the inode as a cut, a range of chunks and a log index, and counts as
 * allocated until it is freed in the background. A write to a hidden chunk first frees the old
 * extents, and numbers the new row with its own log index, so that the earlier cut neither hides
 * nor frees the new data. An operation that would exceed the number of cuts waits.
 */
public final class PendingTruncations {
  /** Maximum number of pending truncations per file. */
  public static final int MAX = 8;

  /** An entry stops freeing after the chunk that reaches this many extents. */
  public static final int EXTENTS_PER_STEP = 4000;

  private PendingTruncations() {}

  /** Returns whether a chunk's row has been truncated and no longer belongs to the file. */
  static boolean isTruncated(List<Cut> cuts, int index, Chunk chunk) {
    for (Cut cut : cuts) {
      if (cut.getFirst() <= index && index < cut.getEnd() && chunk.getNumber() < cut.getNumber()) {
        return true;
      }
    }
    return false;
  }

  /** Adds the newest truncation and drops those whose range it contains. */
  static List<Cut> with(List<Cut> cuts, Cut added) {
    List<Cut> all = new ArrayList<>();
    for (Cut cut : cuts) {
      if (cut.getFirst() < added.getFirst() || cut.getEnd() > added.getEnd()) {
        all.add(cut);
      }
    }
    all.add(added);
    return all;
  }
}
