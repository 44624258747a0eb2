package io.curvefs.client.meta.table;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.LongConsumer;
import org.jspecify.annotations.Nullable;

/**
 * The size limit and eviction policy of one or more tables.
 *
 * <p>An epoch reads every file once, so evicting old records for new ones would evict each record
 * shortly before its next use. Once the tables are full, their <i>resident</i> records therefore
 * stay, and new records pass through a FIFO <i>window</i>. A record that leaves the window is
 * evicted unless there is room by then. Room is made only by evicting blocks that went unused while
 * at least the whole capacity was inserted, which happens when the working set has changed.
 *
 * <p>Thread-safe. Its lock is a leaf, and it calls the tables without holding it.
 */
public final class CacheSpace {
  /** find(1) reads 100,000 names before it requests their attributes. */
  private static final int WINDOW_FILES_MAX = 120_000;

  private static final int WINDOW_FILES_MIN = 256;

  /** Every new record is at least this large. Less growth is a counter that has become longer. */
  private static final int GROWTH_BYTES_MIN = 10;

  private final long residentMax;
  private final long windowBytesMax;
  private final int windowEntriesMax;

  /** The free space that a prefetch needs. */
  private final long prefetchBytes;

  /** The insertions between two searches for idle blocks. A search frees at most twice as much. */
  private final long sweepBytes;

  private final List<LongConsumer> tables = new CopyOnWriteArrayList<>();
  private final AtomicLong bytes = new AtomicLong();
  private final AtomicLong inserted = new AtomicLong();
  private final AtomicLong windowBytes = new AtomicLong();
  private final AtomicBoolean isSweeping = new AtomicBoolean();
  private volatile long sweptAt;

  /** Oldest first. */
  @GuardedBy("this")
  private final Deque<WindowEntry> window = new ArrayDeque<>();

  private record WindowEntry(int bytes, Runnable evict) {}

  /**
   * Creates the space for a number of resident files. The window holds a quarter more, within
   * limits.
   *
   * @param fileBytes the size of the records of a typical file
   */
  public CacheSpace(int files, int fileBytes) {
    int windowFiles = Math.max(WINDOW_FILES_MIN, Math.min(WINDOW_FILES_MAX, files / 4));
    this.residentMax = (long) files * fileBytes;
    this.windowBytesMax = (long) windowFiles * fileBytes;
    this.windowEntriesMax = 2 * windowFiles;
    this.prefetchBytes = Math.min(residentMax / 4, 400L * fileBytes);
    this.sweepBytes = Math.max(prefetchBytes, Math.min(residentMax / 16, 25_000L * fileBytes));
  }

  /**
   * Registers a table.
   *
   * @param evictIdle calls {@link PackedMap#evictIdle} with the given period
   */
  public void addTable(LongConsumer evictIdle) {
    tables.add(evictIdle);
  }

  /** Returns the number of bytes ever inserted. Idle periods are measured on this clock. */
  public long clock() {
    return inserted.get();
  }

  /** Returns the current size of all records. */
  public long bytes() {
    return bytes.get();
  }

  /** Records that a table has grown or, if negative, shrunk. May be called under a table's lock. */
  public void charge(int growth) {
    bytes.addAndGet(growth);
    if (growth > 0) {
      inserted.addAndGet(growth);
    }
  }

  private long freeBytes() {
    return residentMax - (bytes.get() - windowBytes.get());
  }

  /** Whether a batch of prefetched records would become resident. */
  public boolean hasRoom() {
    return freeBytes() > prefetchBytes;
  }

  /** Whether a search for idle blocks should continue. */
  public boolean needsEviction() {
    return freeBytes() < 2 * sweepBytes;
  }

  /**
   * Makes new or grown records resident, or adds them to the window. May evict other records, so
   * the caller must not hold the lock of a table.
   *
   * @param growth the bytes that were charged for them
   * @param evict removes them, if they still exist
   */
  public void admit(int growth, Runnable evict) {
    if (growth < GROWTH_BYTES_MIN || freeBytes() > sweepBytes) {
      return;
    }
    if (clock() - sweptAt >= sweepBytes) {
      sweep();
    }
    if (freeBytes() >= 0) {
      return;
    }
    synchronized (this) {
      window.add(new WindowEntry(growth, evict));
      windowBytes.addAndGet(growth);
    }
    for (WindowEntry oldest = overflow(); oldest != null; oldest = overflow()) {
      if (freeBytes() < 0) {
        oldest.evict.run();
      }
    }
  }

  /** Removes and returns the oldest entry if the window is too large. The newest always stays. */
  private synchronized @Nullable WindowEntry overflow() {
    if (window.size() <= 1
        || (window.size() <= windowEntriesMax && windowBytes.get() <= windowBytesMax)) {
      return null;
    }
    WindowEntry oldest = window.removeFirst();
    windowBytes.addAndGet(-oldest.bytes);
    return oldest;
  }

  private void sweep() {
    if (!isSweeping.compareAndSet(false, true)) {
      return;
    }
    try {
      sweptAt = clock();
      long period = residentMax + windowBytesMax;
      evictIdle(period);
      // Resident records can grow in steps too small for the window. This bounds the excess.
      while (period >= 0 && -freeBytes() > residentMax / 8 + 2 * windowBytesMax) {
        period = period / 4 - 1;
        evictIdle(period);
      }
    } finally {
      isSweeping.set(false);
    }
  }

  private void evictIdle(long period) {
    tables.forEach(table -> table.accept(period));
  }
}
