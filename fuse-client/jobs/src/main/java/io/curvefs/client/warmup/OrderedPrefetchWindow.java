package io.curvefs.client.warmup;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.cache.PersistentCacheTier;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.WarmupCacheAccess;
import io.curvefs.client.job.JobReservation;
import io.curvefs.client.job.MemoryAllowance;
import io.curvefs.client.warmup.WarmupEntryFile.EntryPage;
import io.curvefs.id.InodeId;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Prefetches into the disk cache ahead of a reader that reads files in a known order. Data that is
 * prefetched but unread, plus data that is read but not yet evicted, is limited to a window of
 * bytes. Files that were read are evicted to free space, because their next use is furthest away,
 * but only if the job itself has fetched them. The reader's position is inferred from opens and
 * closes of the files that are really read. The reader may have many workers that each read a batch
 * of consecutive files, as in a PyTorch DataLoader; a single open far ahead may come from an
 * unrelated process. Thread-safe.
 */
final class OrderedPrefetchWindow {
  /**
   * This many consecutive opens cover every worker's position; files before all of them will not be
   * read any more.
   */
  static final int OPEN_HISTORY_SIZE = 1024;

  /**
   * After this many consecutive opens beyond the window, the reader is considered to have overtaken
   * the prefetcher.
   */
  static final int OVERTAKE_OPENS = 16;

  /** Maximum distance in the order between files that identify a lost reader's position. */
  private static final int NEAR_FILES = 64;

  /** Number of files beyond the window at which an overtaking reader is recognized. */
  private static final int UPCOMING_MAX = 50_000;

  /**
   * This many opens of nearby files are attributed to the reader rather than to another process.
   */
  private static final int READER_FILES = 4;

  private static final int OPENED_MAX = 10_000;

  private static final int PAGE_BYTES = 64 << 10;

  /** The heap of a position, and of a file in the window without its blocks. */
  private static final int POSITION_BYTES = 96;

  private static final int FILE_BYTES = 400;

  /** What the job's minimum includes for the window, and again for the upcoming files. */
  private static final int INCLUDED_BYTES = 512 << 10;

  /** Maximum number of files in the window, including those already read, regardless of size. */
  static final int FILES_MAX = 100_000;

  private static final long POLL_NANOS = TimeUnit.MILLISECONDS.toNanos(100);

  /** A reader that has opened no tracked file for this long may be elsewhere in the order. */
  private static final long LOST_NANOS = TimeUnit.SECONDS.toNanos(10);

  /**
   * A reader that is idle for this long is considered gone, which frees the cache space for other
   * uses.
   */
  static final Duration READER_IDLE_TIMEOUT = Duration.ofHours(3);

  private final int job;
  private final long bytesMax;
  private final WarmupCacheAccess tiers;
  private final Path manifest;
  private final MemoryAllowance windowMemory;
  private final MemoryAllowance upcomingMemory;
  private final CancellationToken cancellation;
  private final LongSupplier nanoTime;

  /** Files that are prefetched or being prefetched, by position in the order. */
  @GuardedBy("this")
  private final Map<Long, WindowEntry> ahead = new LinkedHashMap<>();

  @GuardedBy("this")
  private final Map<InodeId, TreeSet<Long>> positions = new HashMap<>();

  /** Files that were read and have no block in flight; candidates for eviction. */
  @GuardedBy("this")
  private final Deque<WindowEntry> read = new ArrayDeque<>();

  /** Number of files in the window, in any state. */
  @GuardedBy("this")
  private int files;

  /** The first position of each file that is not in the window yet. */
  @GuardedBy("this")
  private final Map<InodeId, Long> upcoming = new HashMap<>();

  @GuardedBy("this")
  private long bytes;

  @GuardedBy("this")
  private long admitted;

  @GuardedBy("this")
  private long indexedCount;

  /** The next offset to scan in the manifest; -1 at its end. */
  @GuardedBy("this")
  private long manifestOffset;

  /** Positions that were opened before they entered the window. */
  @GuardedBy("this")
  private final TreeSet<Long> opened = new TreeSet<>();

  /** Ring buffer of the most recently opened positions. */
  @GuardedBy("this")
  private final long[] lastOpened = new long[OPEN_HISTORY_SIZE];

  @GuardedBy("this")
  private long opens;

  /** Number of consecutive recent opens beyond the window. */
  @GuardedBy("this")
  private int opensAhead;

  /** Files before this position will not be read any more. */
  @GuardedBy("this")
  private long passedTo;

  /** Recently opened files that are neither in the window nor upcoming. */
  @GuardedBy("this")
  private final Set<InodeId> untrackedOpens = new LinkedHashSet<>();

  /** The time at which a tracked file was last opened or closed. */
  @GuardedBy("this")
  private long readAt;

  /** The time of the last search through the whole order. */
  @GuardedBy("this")
  private long searchedAt;

  private volatile boolean abandoned;

  /** A file in the window; its fields are guarded by the window. */
  static final class WindowEntry {
    private final InodeId inode;
    private final long length;
    private final List<SliceBlockId> blocks = new ArrayList<>();

    /** Whether no block is in flight, so that none can arrive after the file is evicted. */
    private boolean transfersDone;

    private boolean passed;

    /**
     * Whether the job did not fetch one of its blocks. The whole file then stays, because the disk
     * cache may keep it as one unit.
     */
    private boolean notFetched;

    /** Whether the job fetched the file for an earlier position in the order. */
    private boolean fetchedEarlier;

    private WindowEntry(InodeId inode, long length) {
      this.inode = inode;
      this.length = length;
    }
  }

  /**
   * @param job the job whose holds are released once a file has been read
   * @param manifest the files in read order, as an {@link WarmupEntryFile}
   */
  OrderedPrefetchWindow(
      int job,
      long bytesMax,
      WarmupCacheAccess tiers,
      Path manifest,
      JobReservation reservation,
      CancellationToken cancellation,
      LongSupplier nanoTime) {
    this.job = job;
    this.bytesMax = bytesMax;
    this.tiers = tiers;
    this.manifest = manifest;
    this.windowMemory = reservation.allowance(INCLUDED_BYTES);
    this.upcomingMemory = reservation.allowance(INCLUDED_BYTES);
    this.cancellation = cancellation;
    this.nanoTime = nanoTime;
    this.readAt = nanoTime.getAsLong();
    this.searchedAt = readAt;
  }

  /**
   * Waits until the next file fits in the window, evicting files that were read. A file larger than
   * the window is admitted alone.
   *
   * @return the entry to pass to {@link #addBlocks} and {@link #markTransfersDone}, or null if the
   *     reader has already passed the file
   */
  @Nullable WindowEntry admit(BlockListFetcher.TargetFile target) throws InterruptedException {
    long position;
    synchronized (this) {
      position = admitted++;
    }
    while (indexUpcoming()) {
      cancellation.throwIfCancelled();
    }
    synchronized (this) {
      if (position == upcoming.getOrDefault(target.inode(), -1L)) {
        upcoming.remove(target.inode());
      }
    }
    while (true) {
      WindowEntry evict;
      Set<InodeId> sought = Set.of();
      synchronized (this) {
        if (position < passedTo || opened.remove(position)) {
          return null;
        }
        boolean fits = bytes + target.length() <= bytesMax && files < FILES_MAX;
        if ((fits || files == 0) && windowMemory.tryAdd(heapOf(target.length()))) {
          WindowEntry next = new WindowEntry(target.inode(), target.length());
          ahead.put(position, next);
          positions.computeIfAbsent(target.inode(), inode -> new TreeSet<>()).add(position);
          bytes += next.length;
          files++;
          return next;
        }
        evict = read.poll();
        if (evict == null) {
          cancelIfAbandoned();
          cancellation.throwIfCancelled();
          if (opensAhead >= READER_FILES && nanoTime.getAsLong() - readAt >= LOST_NANOS) {
            // the reader went idle beyond the window
            passBefore(lowestRecentPosition(Math.min(opensAhead, OVERTAKE_OPENS)));
          }
          TimeUnit.NANOSECONDS.timedWait(this, POLL_NANOS);
          sought = filesToLocateReader();
        }
      }
      if (evict != null) {
        evict(evict);
      } else if (!sought.isEmpty()) {
        locateReader(sought);
      }
    }
  }

  /** Assumes 64 bytes for each block of 4 MiB. A single file always fits. */
  private static long heapOf(long length) {
    return Math.min(INCLUDED_BYTES, FILE_BYTES + (length >> 16));
  }

  @GuardedBy("this")
  private void cancelIfAbandoned() {
    if (nanoTime.getAsLong() - readAt > READER_IDLE_TIMEOUT.toNanos()) {
      abandoned = true;
      cancellation.cancel();
    }
  }

  /** Whether the job was cancelled because there is no reader. */
  boolean isAbandoned() {
    return abandoned;
  }

  /**
   * Returns the files with which to locate a lost reader; empty if it is not lost or was searched
   * for recently.
   */
  @GuardedBy("this")
  private Set<InodeId> filesToLocateReader() {
    long now = nanoTime.getAsLong();
    if (untrackedOpens.size() < READER_FILES || now - Math.max(readAt, searchedAt) < LOST_NANOS) {
      return Set.of();
    }
    searchedAt = now;
    Set<InodeId> sought = Set.copyOf(untrackedOpens);
    untrackedOpens.clear();
    return sought;
  }

  /**
   * Searches the whole order for the given files, and assumes the reader is where several of them
   * are close together.
   */
  private void locateReader(Set<InodeId> sought) {
    List<Long> found = new ArrayList<>();
    long position = 0;
    long at = 0;
    try {
      do {
        EntryPage page = WarmupEntryFile.page(manifest, at, PAGE_BYTES);
        for (WarmupEntry entry : page.entries()) {
          if (entry.kind() == WarmupEntry.Kind.FILE) {
            if (sought.contains(new InodeId(entry.inode()))) {
              found.add(position);
            }
            position++;
          }
        }
        at = page.next();
      } while (at != 0);
    } catch (IOException e) {
      return; // the reader may still be found within the window
    }
    synchronized (this) {
      int together = 0;
      for (int i = 0; i < found.size(); i++) {
        boolean isNear = i > 0 && found.get(i) - found.get(i - 1) <= NEAR_FILES;
        together = isNear ? together + 1 : 1;
        boolean isLast = i == found.size() - 1 || found.get(i + 1) - found.get(i) > NEAR_FILES;
        if (isLast && together >= READER_FILES && found.get(i) >= admitted) {
          passBefore(found.get(i) + 1);
          readAt = nanoTime.getAsLong();
          return;
        }
      }
    }
  }

  /**
   * Indexes the positions of upcoming files. Reads the disk outside the lock, because opens wait
   * for that lock.
   *
   * @return whether it has read a page
   */
  private boolean indexUpcoming() {
    long from;
    synchronized (this) {
      long afterPage = (long) (upcoming.size() + opened.size()) * POSITION_BYTES + 4 * PAGE_BYTES;
      if (manifestOffset < 0
          || indexedCount - admitted >= UPCOMING_MAX
          || !upcomingMemory.tryResize(afterPage)) {
        return false;
      }
      from = manifestOffset;
    }
    EntryPage page;
    try {
      page = WarmupEntryFile.page(manifest, from, PAGE_BYTES);
    } catch (IOException e) {
      // an overtaking reader is still recognized within the window
      page = new EntryPage(List.of(), 0);
    }
    indexPage(from, page);
    return true;
  }

  private synchronized void indexPage(long from, EntryPage page) {
    if (manifestOffset != from) {
      return; // another thread was faster
    }
    for (WarmupEntry entry : page.entries()) {
      if (entry.kind() == WarmupEntry.Kind.FILE) {
        if (indexedCount >= admitted) {
          upcoming.putIfAbsent(new InodeId(entry.inode()), indexedCount);
        }
        indexedCount++;
      }
    }
    manifestOffset = page.next() == 0 ? -1 : page.next();
  }

  /** Records a file's blocks before they are transferred. */
  synchronized void addBlocks(WindowEntry file, List<SliceBlockId> blocks) {
    file.blocks.addAll(blocks);
  }

  /** Records that one of the file's blocks was already cached, or has failed. */
  synchronized void markNotFetched(WindowEntry file) {
    file.notFetched = true;
  }

  /** Records that no block of the file is, or will be, in flight. */
  synchronized void markTransfersDone(WindowEntry file) {
    file.transfersDone = true;
    if (file.passed) {
      read.add(file);
      notifyAll();
    }
  }

  /** Records that a file was opened. */
  synchronized void opened(InodeId inode) {
    TreeSet<Long> of = positions.get(inode);
    Long position = of == null ? upcoming.get(inode) : of.first();
    if (position == null) {
      untrackedOpens.add(inode);
      if (untrackedOpens.size() > NEAR_FILES) {
        untrackedOpens.remove(untrackedOpens.iterator().next());
      }
      return;
    }
    readAt = nanoTime.getAsLong();
    lastOpened[(int) (opens++ % OPEN_HISTORY_SIZE)] = position;
    if (of != null) {
      opensAhead = 0;
    } else {
      opensAhead++;
      opened.add(position);
      if (opened.size() > OPENED_MAX) {
        opened.pollFirst();
      }
    }
    if (opensAhead >= OVERTAKE_OPENS) {
      passBefore(lowestRecentPosition(OVERTAKE_OPENS));
    } else if (opens >= OPEN_HISTORY_SIZE && opens % OVERTAKE_OPENS == 0) {
      passBefore(lowestRecentPosition(OPEN_HISTORY_SIZE));
    }
    notifyAll();
  }

  /** Returns the lowest position among the last {@code count} opens. */
  @GuardedBy("this")
  private long lowestRecentPosition(int count) {
    long first = Long.MAX_VALUE;
    for (long i = opens - count; i < opens; i++) {
      first = Math.min(first, lastOpened[(int) (i % OPEN_HISTORY_SIZE)]);
    }
    return first;
  }

  /** Records that a file's last handle was closed. */
  synchronized void closed(InodeId inode) {
    TreeSet<Long> of = positions.get(inode);
    if (of != null) {
      readAt = nanoTime.getAsLong();
      pass(of.first());
    }
    notifyAll();
  }

  @GuardedBy("this")
  private void passBefore(long position) {
    passedTo = Math.max(passedTo, position);
    ahead.keySet().stream().takeWhile(next -> next < position).toList().forEach(this::pass);
  }

  @GuardedBy("this")
  private void pass(long position) {
    WindowEntry file = ahead.remove(position);
    if (file != null) {
      TreeSet<Long> of = positions.get(file.inode);
      if (of != null) {
        of.remove(position);
        if (of.isEmpty()) {
          positions.remove(file.inode);
        }
      }
      file.passed = true;
      if (file.transfersDone) {
        read.add(file);
      }
    }
  }

  private void evict(WindowEntry file) {
    Set<SliceBlockId> needed = Set.of();
    boolean fetched;
    synchronized (this) {
      fetched = !file.notFetched || file.fetchedEarlier;
      TreeSet<Long> of = positions.get(file.inode);
      @Nullable WindowEntry again = of == null ? null : ahead.get(of.first());
      if (again != null) { // its next occurrence is already in the window
        needed = Set.copyOf(again.blocks);
        again.fetchedEarlier = fetched && file.blocks.equals(again.blocks);
      }
    }
    for (SliceBlockId block : file.blocks) {
      try {
        if (needed.contains(block)) {
          continue;
        }
        if (fetched) {
          tiers.releaseAndEvict(block, PersistentCacheTier.DISK, job);
        } else {
          tiers.releaseHold(block, job);
        }
      } catch (IOException e) {
        break; // the tier evicts the block when it needs the space
      }
    }
    synchronized (this) {
      windowMemory.remove(heapOf(file.length));
      bytes -= file.length;
      files--;
    }
  }

  /**
   * Returns the number of files in the window: ahead of the reader, or read and not yet evicted.
   */
  synchronized int files() {
    return files;
  }

  /** Returns a human-readable description of the window's state. */
  synchronized String describe() {
    return ahead.size() + " files ahead of the reader, " + admitted + " admitted";
  }
}
