package io.curvefs.client.file.object;

import io.curvefs.client.meta.Attributes;
import io.curvefs.proto.PendingWrite;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/**
 * Tracks which of a file's journaled blocks are covered by the pending marks that were set. The
 * caller must hold the file's lock.
 */
final class SentMarks {
  /** The last sequence number that each writer has marked. */
  private final Map<Long, Long> sequences = new HashMap<>();

  /**
   * The inode version by which all these marks had been set. Older attributes may lack a mark that
   * has not ended.
   */
  private long version;

  void add(long writer, long sequence, Attributes after) {
    sequences.put(writer, sequence);
    version = Math.max(version, after.version());
  }

  /** Replaces all recorded marks with those in the given attributes. */
  void reset(Attributes file) {
    sequences.clear();
    adopt(file);
  }

  /**
   * Adds the marks in the given attributes. Recorded marks that have ended are kept, so that {@link
   * #haveEnded} can detect them.
   */
  void adopt(Attributes file) {
    file.pending().forEach(mark -> add(mark.getWriter(), mark.getSequence(), file));
  }

  boolean cover(PendingBlock block) {
    JournalPosition at = block.position();
    return !block.isWriteThrough() && at.sequence() <= sequences.getOrDefault(at.writer(), 0L);
  }

  /** Returns the last block of each writer, oldest first, unless a mark covers it. */
  List<PendingBlock> due(List<PendingBlock> journaled) {
    Map<Long, PendingBlock> last = new LinkedHashMap<>();
    journaled.forEach(block -> last.put(block.position().writer(), block));
    return last.values().stream().filter(block -> !cover(block)).toList();
  }

  /** Returns whether a mark covered the block, and these attributes show that it has ended. */
  boolean haveEnded(PendingBlock block, Attributes file) {
    return cover(block)
        && file.version() >= version
        && file.pending().stream()
            .map(PendingWrite::getWriter)
            .noneMatch(writer -> writer == block.position().writer());
  }
}
