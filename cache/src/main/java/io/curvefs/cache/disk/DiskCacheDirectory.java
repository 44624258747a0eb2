package io.curvefs.cache.disk;

import io.curvefs.cache.CacheFullException;
import io.curvefs.cache.CacheTierCounters;
import io.curvefs.cache.DiskCacheEntryId;
import io.curvefs.cache.FileContentVersionId;
import io.curvefs.cache.HeldSpace;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.TierSpace;
import io.curvefs.cache.WarmupHold;
import io.curvefs.cache.page.PagePool;
import io.curvefs.cache.page.PagedBytes;
import io.curvefs.cache.page.PagesExhaustedException;
import io.curvefs.cache.queue.AbandonableCallRunner;
import io.curvefs.cache.queue.TierWriteQueue;
import io.curvefs.runtime.flow.CircuitBreaker;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.InstantSource;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.LinkedTransferQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.LongAdder;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * One open cache directory: reads, writes and limits. Separate circuit breakers for reads and
 * writes take it out of service when its disk fails, and a hang detector does so when the disk
 * hangs. Thread-safe.
 */
final class DiskCacheDirectory implements AutoCloseable {
  private static final Duration STORE_TIMEOUT = Duration.ofSeconds(60);
  private static final Duration DELETE_ALL_TIMEOUT = Duration.ofMinutes(5);

  /**
   * One in this many accesses to plain blocks is routed through this process; otherwise a damaged
   * file or failing disk would go undetected.
   */
  static final int CHECKED_EVERY = 64;

  private static final int UNREADABLE_MAX = 1_000;

  private final CacheDirectory directory;
  private final long device;
  private final UUID namespace;
  private final PagePool pool;
  private final Duration pageWaitMax;
  private final DiskCacheIndex index;
  private final InitialListing listing = new InitialListing();

  /**
   * Its queue is lock-free, and gets one task for each batch of the bounded {@link AccessBuffer}.
   */
  private final ThreadPoolExecutor indexThread =
      AbandonableCallRunner.pool("curvefs-cache-index", 1, new LinkedTransferQueue<>());

  private final DiskHangDetector hangDetector;
  private final CircuitBreaker readBreaker;
  private final CircuitBreaker writeBreaker;
  final CacheDirectoryLimits limits;
  private final CacheFileWriter writer;
  private final TierWriteQueue queue;
  private final WriterConcurrency concurrency;
  private final LongSupplier nanoTime;
  private final PagePool.PageReclaimer reclaimer = this::dropQueued;
  private final CacheIndexRefresher monitor;

  /**
   * Blocks whose read failed with a disk error, with the number of successful reads at that time.
   */
  private final Map<SliceBlockId, Long> unreadable = new ConcurrentHashMap<>();

  private final LongAdder reads = new LongAdder();

  private final AtomicLong plainUses = new AtomicLong();
  private final CacheTierCounters counters;

  DiskCacheDirectory(
      DiskTierOptions options,
      CacheDirectory directory,
      PagePool pool,
      InstantSource clock,
      LongSupplier nanoTime,
      DiskHeadroom freeSpace,
      RemovedFiles removedFiles,
      CacheTierCounters counters)
      throws IOException {
    this.device = (long) Files.getAttribute(directory.root(), "unix:dev");
    this.counters = counters;
    this.directory = directory;
    this.namespace = options.namespace();
    this.pool = pool;
    this.pageWaitMax = options.pageWaitMax();
    indexThread.setRejectedExecutionHandler(new ThreadPoolExecutor.DiscardPolicy());
    this.index = new DiskCacheIndex(options.filesMaxEach(), indexThread, clock, removedFiles);
    this.hangDetector =
        new DiskHangDetector(
            "the disk of " + directory.root(), options.retryAfter(), nanoTime, directory::probe);
    this.readBreaker =
        new CircuitBreaker("reading " + directory.root(), options.retryAfter(), clock);
    this.writeBreaker =
        new CircuitBreaker("writing " + directory.root(), options.retryAfter(), clock);
    this.limits = new CacheDirectoryLimits(options, directory, index, hangDetector, freeSpace);
    this.writer =
        new CacheFileWriter(options, directory, index, hangDetector, limits, listing, counters);
    this.queue =
        new TierWriteQueue(
            "cache directory " + directory.root(),
            "curvefs-cache-writer",
            WriterConcurrency.THREADS_MIN,
            options.queueBytesMaxEach());
    this.nanoTime = nanoTime;
    this.concurrency =
        new WriterConcurrency(
            (int) (options.queueBytesMaxEach() / SliceBlockId.BYTES_MAX), queue::setThreadsMax);
    this.monitor =
        new CacheIndexRefresher(
            directory,
            index,
            new CacheDirectoryScanner(directory, index, hangDetector, listing, clock),
            writer,
            limits,
            hangDetector,
            counters.errors::increment);
  }

  void start() {
    monitor.start();
    pool.addReclaimer(reclaimer);
  }

  /**
   * Drops queued writes, because populating the cache must not make readers or writers wait for
   * memory.
   */
  private void dropQueued(int pages) {
    counters.drops.add(queue.dropOffers((long) pages * PagePool.PAGE_BYTES));
  }

  CacheFileWriter writer() {
    return writer;
  }

  /** For tests. */
  DiskCacheIndex index() {
    return index;
  }

  CacheIndexRefresher monitor() {
    return monitor;
  }

  /** Returns whether the disk is hung. If so, drops all queued writes to free their pages. */
  private boolean isHanging() {
    boolean hanging = hangDetector.isHanging();
    if (hanging) {
      counters.drops.add(queue.dropOffers(Long.MAX_VALUE));
    }
    return hanging;
  }

  /** Returns whether the directory is in service for reads. */
  boolean isReadable() {
    return !isHanging() && readBreaker.isAvailable();
  }

  /** Returns whether the directory is in service for writes. */
  boolean isWritable() {
    return !isHanging() && writeBreaker.isAvailable();
  }

  /** Returns whether the thread is hung in I/O on this directory's disk. */
  boolean isStuck(Thread thread) {
    return hangDetector.isStuck(thread);
  }

  /**
   * Returns whether the block may be here. Either answer can be wrong, because other processes also
   * modify the directory.
   */
  boolean mayHave(SliceBlockId id) {
    return index.contains(unitOf(id)) || !monitor.isComplete();
  }

  /**
   * Returns the block's unit of eviction: the whole-file copy that contains it, or else the block
   * itself.
   */
  private DiskCacheEntryId unitOf(SliceBlockId id) {
    WholeFileCopy copy = directory.copies().copyContaining(id);
    return copy == null ? id : copy.file();
  }

  /** Like {@link #has}, from the index, which lags behind other processes. */
  boolean remembers(SliceBlockId id) {
    return index.contains(id) && isReadable();
  }

  /** Returns whether the block's file exists and has a valid length. */
  boolean has(SliceBlockId id) {
    return isReadable() && hasFile(id);
  }

  private boolean hasFile(SliceBlockId id) {
    return directory.copies().copyContaining(id) != null
        || hangDetector.call(id, () -> directory.has(id));
  }

  private OpenCacheFile open(SliceBlockId id, boolean whole) throws IOException {
    WholeFileCopy copy = directory.copies().copyContaining(id);
    if (copy != null) {
      try {
        return whole ? directory.openWhole(id, copy) : copy.open(id);
      } catch (NoSuchFileException e) {
        writer.dropFromIndex(copy); // another process has evicted it
      }
    }
    return whole ? directory.openWhole(id) : directory.open(id);
  }

  /** Provides the memory for a read, and returns it filled. */
  @FunctionalInterface
  interface ReadDestination<T> {
    T fill(PagedBytes.PageFiller reader) throws IOException;
  }

  /** Like {@link #load(SliceBlockId, int, int, ReadDestination)}, into pages of the pool. */
  @Nullable PagedBytes load(SliceBlockId id, int from, int length) throws IOException {
    return load(id, from, length, reader -> PagedBytes.fill(pool, length, pageWaitMax, reader));
  }

  /**
   * Reads verified content starting at {@code from}, which must be aligned to a checksum unit.
   * Returns null if it is unavailable.
   */
  <T> @Nullable T load(SliceBlockId id, int from, int length, ReadDestination<T> destination)
      throws IOException {
    if (hangDetector.isHanging(id) || !readBreaker.tryAcquire()) {
      return null;
    }
    T content = null;
    try {
      OpenCacheFile file = hangDetector.call(id, () -> open(id, length == id.length()));
      try {
        // waiting for pages is not a disk hang, so only the read itself is monitored
        content =
            destination.fill(
                into ->
                    hangDetector.run(
                        id, () -> CacheFileReader.read(file, namespace, id, from, into)));
      } finally {
        hangDetector.run(id, file::close);
      }
      readBreaker.succeeded();
      reads.increment();
      if (file.plain() && length == id.length()) {
        index.recordPlainHit(id);
      } else {
        index.recordHit(unitOf(id));
      }
    } catch (NoSuchFileException e) {
      readBreaker.succeeded();
      index.recordAbsent(id);
    } catch (CorruptBlockException e) {
      readBreaker.succeeded();
      counters.errors.increment();
      deleteDamaged(id);
    } catch (PagesExhaustedException | InterruptedIOException e) {
      throw e; // not a disk fault
    } catch (IOException e) {
      counters.errors.increment();
      directory.stopDirectReads();
      readBreaker.failed(e);
      if (isPermanentlyUnreadable(id)) {
        deleteDamaged(id);
      }
    }
    return content;
  }

  /**
   * Returns whether this block failed before while other reads have since succeeded, in which case
   * the cached copy should be replaced.
   */
  private boolean isPermanentlyUnreadable(SliceBlockId id) {
    if (unreadable.size() >= UNREADABLE_MAX) {
      unreadable.clear();
    }
    long now = reads.sum();
    Long before = unreadable.putIfAbsent(id, now);
    return before != null && before < now && unreadable.remove(id, before);
  }

  private void deleteDamaged(SliceBlockId id) {
    try {
      writer.evict(id);
    } catch (IOException e) {
      counters.errors.increment();
    }
  }

  /** Records that a block assigned to this directory was not found in any directory. */
  void recordMiss(SliceBlockId id) {
    index.recordMiss(id);
  }

  /** See {@link DiskTier#wouldAdmit}. */
  boolean wouldAdmit(SliceBlockId id) {
    return expects(id)
        || (listing.hasEnded()
            && index.wouldAdmit(id, limits.lastKnownLimit(), limits.lastKnownFileLimit()));
  }

  /** Queues a block for a background write, or drops it if the queue is full. */
  void offer(SliceBlockId id, PagedBytes content) {
    long generation = writer.generation();
    if (isHanging()
        || hangDetector.isHanging(id)
        || !queue.offer(content, () -> writeAndScan(id, content, generation))) {
      counters.drops.increment();
    }
  }

  long queuedBytes() {
    return queue.queuedBytes();
  }

  private void writeAndScan(SliceBlockId id, PagedBytes content, long generation) {
    writeOffered(id, content, generation);
    scanIfDue();
  }

  private void writeOffered(SliceBlockId id, PagedBytes content, long generation) {
    if (index.contains(id) && directory.copies().copyExpecting(id) == null) {
      return;
    }
    if (hangDetector.isHanging(id) || !writeBreaker.tryAcquire()) {
      counters.drops.increment();
      return;
    }
    try {
      long began = nanoTime.getAsLong();
      if (writer.write(id, content, generation)) {
        recordWriteTime(id, began);
      } else {
        counters.drops.increment();
        requireWritable();
      }
      writeBreaker.succeeded();
    } catch (CacheFullException e) {
      counters.drops.increment();
    } catch (IOException e) {
      writeFailed(e);
    }
  }

  private void recordWriteTime(SliceBlockId id, long beganNanos) {
    if (queue.hasBacklog()) {
      concurrency.record(id.length(), nanoTime.getAsLong() - beganNanos);
    }
  }

  private void writeFailed(IOException why) {
    counters.errors.increment();
    writeBreaker.failed(why);
  }

  /**
   * Probes a disk that recently failed, because an operation that may have written nothing does not
   * prove that it works.
   */
  private void requireWritable() throws IOException {
    if (writeBreaker.hasFailed()) {
      hangDetector.run(null, directory::probe);
    }
  }

  /**
   * Rescans after heavy writing, to notice other processes' writes in time. Skipped until the
   * initial scan has finished, which may take minutes and would block the writers.
   */
  private void scanIfDue() {
    if (isScanDue()) {
      monitor.refreshUnlessHung();
    }
  }

  private boolean isScanDue() {
    return !hangDetector.isHanging() && monitor.isComplete() && limits.isScanDue();
  }

  /** Fails early if {@link #store} is certain to reject the block. */
  void requireSpace(SliceBlockId id) throws IOException {
    if (!isWritable()) {
      throw outOfService();
    }
    writer.requireSpace(id);
  }

  /**
   * Synchronously writes the block unless it is already cached, and holds it.
   *
   * @throws CacheFullException if only held blocks remain to be evicted
   * @throws IOException if the disk fails, is out of service, or times out
   */
  void store(SliceBlockId id, PagedBytes content, WarmupHold hold) throws IOException {
    if (hangDetector.isHanging(id) || !writeBreaker.tryAcquire()) {
      throw outOfService();
    }
    try {
      queue.call(
          content,
          STORE_TIMEOUT,
          () -> {
            long began = nanoTime.getAsLong();
            writer.writeHeld(id, content, hold);
            recordWriteTime(id, began);
          },
          () -> index.releaseHold(unitOf(id), hold.job()));
      writeBreaker.succeeded();
    } catch (CacheFullException | InterruptedIOException e) {
      throw e; // says nothing about the disk's health
    } catch (IOException e) {
      writeFailed(e);
      throw new IOException("cannot write to cache directory " + directory.root() + ": " + e, e);
    }
    scanIfDue();
  }

  private IOException outOfService() {
    return new IOException(
        "cache directory "
            + directory.root()
            + " is out of service: its disk has failed or is hung");
  }

  /**
   * Holds a cached block.
   *
   * @return false if it is not cached here or cannot be held
   */
  boolean hold(SliceBlockId id, WarmupHold hold) {
    try {
      return isReadable() && (index.contains(id) || hasFile(id)) && writer.hold(id, hold);
    } catch (IOException e) {
      writeFailed(e);
      return false;
    }
  }

  /**
   * Starts caching a file as one plain file, if there is space.
   *
   * @param blocks consecutive blocks of the file, starting at {@code offset}
   * @param force whether to bypass the admission policy and evict anything that is not held
   */
  boolean cacheWholeFile(
      FileContentVersionId file, long offset, List<SliceBlockId> blocks, boolean force) {
    if (!isWritable()) {
      return false;
    }
    try {
      boolean kept = writer.cacheWholeFile(file, offset, blocks, force);
      requireWritable();
      writeBreaker.succeeded();
      return kept;
    } catch (CacheFullException | InterruptedIOException e) {
      return false;
    } catch (IOException e) {
      writeFailed(e);
      return false;
    }
  }

  /** Returns whether a whole-file copy here expects the block and does not have it yet. */
  boolean copyLacks(SliceBlockId id) {
    WholeFileCopy copy = directory.copies().copyExpecting(id);
    return copy != null && !copy.has(id) && isWritable();
  }

  /** Synchronously writes the block if there is space and the admission policy accepts it. */
  void write(SliceBlockId id, PagedBytes content) {
    writeOffered(id, content, writer.generation());
    if (isScanDue()) {
      monitor.refreshInBackground(); // the caller may be a reader
    }
  }

  /** Returns whether this directory has a whole-file copy of the file. */
  boolean hasCopyOf(FileContentVersionId file) {
    return directory.copies().find(file) != null;
  }

  /** Returns whether the block belongs to a whole-file copy in this directory. */
  boolean expects(SliceBlockId id) {
    return directory.copies().copyExpecting(id) != null;
  }

  /** Returns the plain file with the unit's content, or null if it is absent or incomplete. */
  @Nullable Path plainFile(DiskCacheEntryId unit) {
    Path plain = isReadable() ? findPlainFile(unit) : null;
    if (plain != null) {
      index.recordHit(unit);
    }
    return plain;
  }

  private @Nullable Path findPlainFile(DiskCacheEntryId unit) {
    if (unit instanceof SliceBlockId id) {
      return index.isPlain(id) && plainUses.incrementAndGet() % CHECKED_EVERY != 0
          ? directory.pathOf(id)
          : null;
    }
    WholeFileCopy copy = directory.copies().find((FileContentVersionId) unit);
    return copy == null ? null : copy.plainFile();
  }

  /**
   * Returns whether the block is held or pinned here; false while the directory is out of service.
   */
  boolean isHeld(SliceBlockId id) {
    return isWritable() && index.isHeld(unitOf(id));
  }

  /**
   * Returns whether this directory has a held or pinned copy of the file. A hold on any block
   * covers the whole copy.
   */
  boolean holdsWhole(FileContentVersionId file) {
    return isWritable() && index.isHeld(file);
  }

  /** Returns whether the block is pinned here, by this or another process. */
  boolean isPinned(SliceBlockId id) throws IOException {
    return isReadable() && writer.isPinned(id);
  }

  /** Releases the job's holds on the block; returns whether it is still held or pinned. */
  boolean releaseAndCheckHeld(SliceBlockId id, int job) throws IOException {
    index.releaseAllHolds(unitOf(id), job);
    return isHeld(id) || isPinned(id);
  }

  HeldSpace heldBy(int job) {
    return isWritable() ? index.heldBy(job) : HeldSpace.NONE;
  }

  boolean mayHaveLost(int job) {
    return !index.allHeldMatch(job, this::exists);
  }

  private boolean exists(DiskCacheEntryId unit) {
    if (unit instanceof SliceBlockId id) {
      return has(id);
    }
    WholeFileCopy copy = directory.copies().find((FileContentVersionId) unit);
    try {
      return copy != null && isReadable() && writer.stillExists(copy);
    } catch (IOException e) {
      return false;
    }
  }

  void release(int job) {
    index.release(job);
  }

  /**
   * Deletes the block's file even if it is held; returns whether it existed.
   *
   * @throws IOException if the delete fails, or the directory is out of service and may have the
   *     block
   */
  boolean evict(SliceBlockId id) throws IOException {
    if (!isReadable()) {
      if (mayHave(id)) {
        throw outOfService();
      }
      return false;
    }
    return writer.evict(id);
  }

  /** Returns the current capacity and usage; zero while the directory is out of service. */
  TierSpace capacity() {
    try {
      return isWritable() ? limits.capacity() : TierSpace.NONE;
    } catch (IOException e) {
      return TierSpace.NONE;
    }
  }

  /** Returns the maximum number of blocks; 0 while the directory is out of service. */
  int filesMax() {
    return isWritable() ? limits.filesMax() : 0;
  }

  /** Returns the number of blocks that are held or pinned. */
  int heldFiles() {
    return isWritable() ? index.heldFiles() : 0;
  }

  /** Waits until the write queue is empty. */
  boolean awaitWrites(Duration waitMax) throws InterruptedException {
    return queue.awaitIdle(waitMax);
  }

  /**
   * Deletes every block of the namespace and discards queued writes.
   *
   * @throws IOException if the disk fails or hangs
   */
  void deleteAll() throws IOException {
    if (isHanging()) {
      throw outOfService();
    }
    try {
      queue.call(null, DELETE_ALL_TIMEOUT, writer::deleteAll, () -> {});
    } catch (InterruptedIOException e) {
      throw e;
    } catch (IOException e) {
      counters.errors.increment();
      throw new IOException("cannot empty " + directory.root() + ": " + e.getMessage(), e);
    }
  }

  /**
   * Removes all pins and returns the bytes that were pinned.
   *
   * @throws IOException if the disk fails or the directory is out of service
   */
  long unpinAll() throws IOException {
    if (!isWritable()) {
      throw outOfService();
    }
    return writer.unpinAll();
  }

  int files() {
    return index.blocks();
  }

  long bytes() {
    return index.bytes();
  }

  long pinnedBytes() {
    return index.pinnedBytes();
  }

  long evictableBytesOn(long disk) {
    return disk == device && isWritable() ? Math.max(0, index.bytes() - index.heldBytes()) : 0;
  }

  /** Stops background work, after a short wait for queued writes. */
  @Override
  public void close() {
    pool.removeReclaimer(reclaimer);
    queue.close();
    monitor.close();
    indexThread.shutdown();
  }
}
