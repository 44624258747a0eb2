package io.curvefs.cache.memory;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.page.PagedBytes;
import java.nio.ByteBuffer;
import java.util.ArrayDeque;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Queue;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import org.jspecify.annotations.Nullable;

/**
 * Ranges of blocks that were fetched for a shorter read. The next reads follow at once or never, so
 * eviction is FIFO. Thread-safe; reads take no lock.
 */
final class RecentRanges {
  private record Range(SliceBlockId id, int start, PagedBytes content) {}

  private final long bytesMax;

  /** Changed only under the lock. Has the same ranges as the queue, in the same order. */
  private final Map<SliceBlockId, List<Range>> byBlock = new ConcurrentHashMap<>();

  @GuardedBy("this")
  private final Queue<Range> queue = new ArrayDeque<>();

  @GuardedBy("this")
  private long bytes;

  RecentRanges(long bytesMax) {
    this.bytesMax = bytesMax;
  }

  /** Fills {@code dst} if one range has all of its data. */
  boolean read(SliceBlockId id, int offset, ByteBuffer dst) {
    int length = dst.remaining();
    for (Range range : byBlock.getOrDefault(id, List.of())) {
      PagedBytes content = range.content;
      int within = offset - range.start;
      if (within >= 0 && within + length <= content.length() && content.tryRetain()) {
        try {
          content.copyTo(within, dst, length);
          content.traceRead(length, false);
          return true;
        } finally {
          content.release();
        }
      }
    }
    return false;
  }

  boolean contains(SliceBlockId id) {
    return byBlock.containsKey(id);
  }

  /** Takes its own reference. */
  void add(SliceBlockId id, int start, PagedBytes content) {
    Range range = new Range(id, start, content.retain());
    synchronized (this) {
      byBlock.computeIfAbsent(id, key -> new CopyOnWriteArrayList<>()).add(range);
      queue.add(range);
      bytes += content.heldBytes();
    }
    shrinkTo(bytesMax);
  }

  /** Evicts the oldest ranges, and returns the bytes of pages that this has freed. */
  @CanIgnoreReturnValue
  long shrinkTo(long bytesLeft) {
    long freed = 0;
    PagedBytes content;
    while ((content = removeOldestAbove(bytesLeft)) != null) {
      freed += content.release() ? content.heldBytes() : 0;
    }
    return freed;
  }

  private synchronized @Nullable PagedBytes removeOldestAbove(long bytesLeft) {
    if (bytes <= bytesLeft) {
      return null;
    }
    Range oldest = queue.remove();
    List<Range> ranges = Objects.requireNonNull(byBlock.get(oldest.id));
    ranges.remove(0);
    if (ranges.isEmpty()) {
      byBlock.remove(oldest.id);
    }
    bytes -= oldest.content.heldBytes();
    return oldest.content;
  }
}
