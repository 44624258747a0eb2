package io.curvefs.client.file.object;

import io.curvefs.client.meta.Attributes;
import io.curvefs.proto.PendingWrite;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/** Which of a file's journaled blocks its pending marks cover. Guarded by the file's lock. */
final class SentMarks {
  /** The last sequence number that each writer has marked. */
  private final Map<Long, Long> sequences = new HashMap<>();

  /** The inode version from which all those marks are set. */
  private long version;

  void add(long writer, long sequence, Attributes after) {
    sequences.put(writer, sequence);
    version = Math.max(version, after.version());
  }

  /** Forgets all marks, and adopts those that the file has. */
  void reset(Attributes file) {
    sequences.clear();
    adopt(file);
  }

  /** Adds the marks that the file has. Those that have ended stay, for {@link #haveEnded}. */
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
