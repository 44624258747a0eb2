package io.curvefs.client.file.cached;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.cache.BlockCache;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.readahead.FileRange;
import io.curvefs.cache.readahead.ReadAheadPlanner;
import io.curvefs.client.file.ReadPatternTracker;
import io.curvefs.slice.ChunkLayout;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.jspecify.annotations.Nullable;

/**
 * The blocks that one open file holds in the cache's read-ahead buffer. Each file that is being
 * streamed gets an equal share of the buffer. Thread-safe.
 */
final class FileReadAhead {
  /** A file that has not been read for this long gives up its blocks and its share. */
  private static final long IDLE_NANOS = TimeUnit.MINUTES.toNanos(1);

  /** The block that a stream is reading, and one more because its window is not aligned. */
  private static final long STREAM_BYTES = 2L * ChunkLayout.BLOCK_BYTES;

  private final BlockCache cache;
  private final AtomicInteger streamedFiles;

  /** The held blocks, each with the file range that it covers. */
  @GuardedBy("this")
  private final Map<SliceBlockId, FileRange> held = new HashMap<>();

  @GuardedBy("this")
  private boolean isStreamed;

  @GuardedBy("this")
  private long lastReadNanos;

  @GuardedBy("this")
  private @Nullable SliceBlockId lastStall;

  /** Blocks that were added since the last {@link #releaseUnneeded}. */
  @GuardedBy("this")
  private int added;

  /**
   * @param streamedFiles the mount-wide count of files that have a share
   */
  FileReadAhead(BlockCache cache, AtomicInteger streamedFiles) {
    this.cache = cache;
    this.streamedFiles = streamedFiles;
  }

  ReadAheadPlanner.ReadAheadLimits limits(ReadPatternTracker stream) {
    long share = cache.readAheadCapacity() / Math.max(1, streamedFiles.get());
    long window = Math.min(stream.readAheadBytesMax(), cache.usefulReadAheadBytes());
    return new ReadAheadPlanner.ReadAheadLimits(
        window, share, STREAM_BYTES, stream.readAheadBytesMax());
  }

  /**
   * The size up to which a stall may grow the window. While prefetches queue, more than an equal
   * share would only take memory and delay other files.
   */
  long grownWindowBytesMax() {
    int files = cache.hasPrefetchBacklog() ? Math.max(1, streamedFiles.get()) : 1;
    return cache.usefulReadAheadBytes() / files;
  }

  /** Holds a block that a stream is about to read or prefetch. */
  synchronized void hold(SliceBlockId id, FileRange range, ReadPatternTracker stream) {
    lastReadNanos = System.nanoTime();
    if (!isStreamed) {
      isStreamed = true;
      streamedFiles.incrementAndGet();
    }
    if (!held.containsKey(id) && ++added > held.size() / 8) {
      releaseUnneeded(stream);
    }
    held.put(id, range);
  }

  @GuardedBy("this")
  private void releaseUnneeded(ReadPatternTracker stream) {
    added = 0;
    for (SliceBlockId id : stream.unneeded(held)) {
      held.remove(id);
      cache.release(id);
    }
  }

  synchronized boolean holds(SliceBlockId id) {
    return held.containsKey(id);
  }

  /** Whether this is the first wait for the block; concurrent requests all wait for the same. */
  synchronized boolean isNewStall(SliceBlockId id) {
    boolean isNew = !id.equals(lastStall);
    lastStall = id;
    return isNew;
  }

  /** Renews the held blocks, or releases them if the file is idle. Must be called every second. */
  synchronized void renew() {
    if (isStreamed && System.nanoTime() - lastReadNanos > IDLE_NANOS) {
      releaseAll();
    } else if (isStreamed) {
      cache.renew(held.keySet());
    }
  }

  synchronized void releaseAll() {
    held.keySet().forEach(cache::release);
    held.clear();
    if (isStreamed) {
      isStreamed = false;
      streamedFiles.decrementAndGet();
    }
  }
}
