package io.curvefs.client.file.volume;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.cache.page.BufferPage;
import io.curvefs.cache.page.PagePool;
import io.curvefs.cache.readahead.FileRange;
import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.function.LongSupplier;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Caches committed data prefetched for sequential readers that bypass the block cache, for all
 * files of a mount, in segments of the maximum transfer size. A segment is evicted once it has been
 * read, when its file changes, when it stays unused, or under memory pressure. Thread-safe.
 */
final class VolumeReadAheadCache implements AutoCloseable {
  private static final int SEGMENT_BYTES = BounceBuffer.BYTES_MAX;
  private static final int SEGMENT_PAGES = SEGMENT_BYTES / PagePool.PAGE_BYTES;

  /** Read-ahead may use one part in this many of the pool's memory. */
  private static final int SHARE = 4;

  private final PagePool pool;
  private final Executor threads;
  private final Scheduler scheduler;
  private final LongSupplier nanoTime;
  private final int segmentsMax;
  private final PagePool.PageReclaimer reclaimer = this::reclaim;

  /** Least recently used first. */
  @GuardedBy("this")
  private final Map<SegmentKey, PrefetchedSegment> segments = new LinkedHashMap<>(16, 0.75f, true);

  /**
   * A file's data between two changes made by this mount.
   *
   * @param reader the file's reader
   * @param stamp the number of changes made by this mount
   */
  record ReadSource(VolumeReader reader, long stamp) {}

  private record SegmentKey(VolumeReader reader, long number) {}

  private final class PrefetchedSegment implements VolumeReader.ReadTarget {
    final ReadSource source;
    final int bytes;
    final List<BufferPage> pages;

    /** The file version that the data belongs to; negative if the fetch failed. */
    final CompletableFuture<Long> version = new CompletableFuture<>();

    // The remaining fields are guarded by the enclosing instance's monitor.

    int users = 1;
    boolean dropped;
    int served;
    long usedAt = nanoTime.getAsLong();

    PrefetchedSegment(ReadSource source, int bytes, List<BufferPage> pages) {
      this.source = source;
      this.bytes = bytes;
      this.pages = pages;
    }

    @Override
    public void put(int at, ByteBuffer from) {
      int begin = from.position();
      for (int done = 0; done < from.remaining(); ) {
        int within = (at + done) % PagePool.PAGE_BYTES;
        int count = Math.min(PagePool.PAGE_BYTES - within, from.remaining() - done);
        page(at + done).put(within, from, begin + done, count);
        done += count;
      }
    }

    @Override
    public void zeros(int at, int count) {
      for (int i = at; i < at + count; i++) {
        page(i).put(i % PagePool.PAGE_BYTES, (byte) 0);
      }
    }

    void get(int at, ByteBuffer dst, int length) {
      for (int done = 0; done < length; ) {
        int within = (at + done) % PagePool.PAGE_BYTES;
        int count = Math.min(PagePool.PAGE_BYTES - within, length - done);
        dst.put(page(at + done).limit(within + count).position(within));
        done += count;
      }
    }

    private ByteBuffer page(int at) {
      return pages.get(at / PagePool.PAGE_BYTES).buffer();
    }
  }

  /**
   * @param pool the page pool, of which a quarter may be used
   * @param threads the executor for fetches
   */
  VolumeReadAheadCache(
      PagePool pool, Executor threads, Scheduler scheduler, LongSupplier nanoTime) {
    this.pool = pool;
    this.threads = threads;
    this.scheduler = scheduler;
    this.nanoTime = nanoTime;
    this.segmentsMax = pool.capacity() / SEGMENT_PAGES / SHARE;
    pool.addReclaimer(reclaimer);
  }

  /** Starts fetching the uncached parts of a range, as far as free memory allows. */
  void fetch(ReadSource source, FileRange range, long fileLength) {
    long end = Math.min(fileLength, range.offset() + range.length());
    for (long at = range.offset() / SEGMENT_BYTES * SEGMENT_BYTES; at < end; at += SEGMENT_BYTES) {
      PrefetchedSegment segment = begin(source, at, (int) Math.min(SEGMENT_BYTES, fileLength - at));
      if (segment != null) {
        long offset = at;
        threads.execute(() -> load(segment, offset));
      }
    }
  }

  private synchronized @Nullable PrefetchedSegment begin(
      ReadSource source, long offset, int bytes) {
    SegmentKey key = new SegmentKey(source.reader, offset / SEGMENT_BYTES);
    PrefetchedSegment known = segments.get(key);
    if (known != null && known.source.stamp == source.stamp) {
      return null;
    }
    drop(key);
    while (segments.size() >= segmentsMax) {
      if (!dropOldest()) {
        return null;
      }
    }
    List<BufferPage> pages = new ArrayList<>(SEGMENT_PAGES);
    for (int i = 0; i < PagePool.pagesFor(bytes); i++) {
      BufferPage page = pool.tryAcquire();
      if (page == null) {
        pages.forEach(pool::release);
        return null;
      }
      pages.add(page);
    }
    PrefetchedSegment segment = new PrefetchedSegment(source, bytes, pages);
    segments.put(key, segment);
    return segment;
  }

  private void load(PrefetchedSegment segment, long offset) {
    long version = -1;
    try {
      version = segment.source.reader.readCommitted(offset, segment.bytes, segment).dataVersion();
    } catch (IOException | RuntimeException e) {
      // A later read of this range reports the error.
    } finally {
      segment.version.complete(version);
      release(segment);
    }
  }

  /**
   * Reads prefetched data from the start of a range.
   *
   * @param version the minimum file version of the data
   * @return the number of bytes put into dst; 0 if nothing was prefetched at this offset
   */
  int read(ReadSource source, long version, long offset, ByteBuffer dst, int length) {
    int done = 0;
    while (done < length) {
      int count = readSegment(source, version, offset + done, dst, length - done);
      if (count == 0) {
        break;
      }
      done += count;
    }
    return done;
  }

  private int readSegment(
      ReadSource source, long version, long offset, ByteBuffer dst, int wanted) {
    SegmentKey key = new SegmentKey(source.reader, offset / SEGMENT_BYTES);
    int at = (int) (offset % SEGMENT_BYTES);
    PrefetchedSegment segment;
    synchronized (this) {
      segment = segments.get(key);
      if (segment == null || at >= segment.bytes) {
        return 0;
      }
      if (segment.source.stamp != source.stamp) {
        drop(key);
        return 0;
      }
      segment.users++;
    }
    try {
      if (scheduler.join(segment.version) < version) {
        synchronized (this) {
          drop(key, segment);
        }
        return 0;
      }
      int count = Math.min(wanted, segment.bytes - at);
      segment.get(at, dst, count);
      synchronized (this) {
        segment.served += count;
        segment.usedAt = nanoTime.getAsLong();
        if (segment.served >= segment.bytes) {
          drop(key, segment);
        }
      }
      return count;
    } finally {
      release(segment);
    }
  }

  private synchronized void release(PrefetchedSegment segment) {
    segment.users--;
    freeIfUnused(segment);
  }

  @GuardedBy("this")
  private void freeIfUnused(PrefetchedSegment segment) {
    if (segment.dropped && segment.users == 0) {
      segment.pages.forEach(pool::release);
    }
  }

  @GuardedBy("this")
  private void drop(SegmentKey key) {
    PrefetchedSegment segment = segments.remove(key);
    if (segment != null) {
      segment.dropped = true;
      freeIfUnused(segment);
    }
  }

  @GuardedBy("this")
  private void drop(SegmentKey key, PrefetchedSegment segment) {
    if (segments.get(key) == segment) {
      drop(key);
    }
  }

  @GuardedBy("this")
  private boolean dropOldest() {
    for (Map.Entry<SegmentKey, PrefetchedSegment> entry : segments.entrySet()) {
      if (entry.getValue().users == 0) {
        drop(entry.getKey());
        return true;
      }
    }
    return false;
  }

  /** Evicts all segments of one file. */
  synchronized void drop(VolumeReader reader) {
    dropIf(segment -> segment.source.reader == reader);
  }

  /** Evicts segments that have been unused for the given time. */
  synchronized void dropUnusedFor(long nanos) {
    long now = nanoTime.getAsLong();
    dropIf(segment -> now - segment.usedAt > nanos);
  }

  @GuardedBy("this")
  private void dropIf(Predicate<PrefetchedSegment> unwanted) {
    segments.entrySet().stream()
        .filter(one -> unwanted.test(one.getValue()))
        .map(Map.Entry::getKey)
        .toList()
        .forEach(this::drop);
  }

  private synchronized void reclaim(int pages) {
    int freed = 0;
    Iterator<Map.Entry<SegmentKey, PrefetchedSegment>> oldest = segments.entrySet().iterator();
    while (freed < pages && oldest.hasNext()) {
      PrefetchedSegment segment = oldest.next().getValue();
      oldest.remove();
      segment.dropped = true;
      freed += segment.users == 0 ? segment.pages.size() : 0;
      freeIfUnused(segment);
    }
  }

  /** Evicts all segments. Those being read are freed when the read finishes. */
  @Override
  public synchronized void close() {
    pool.removeReclaimer(reclaimer);
    dropIf(segment -> true);
  }
}
