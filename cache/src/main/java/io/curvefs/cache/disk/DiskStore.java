package io.curvefs.cache.disk;

import io.curvefs.cache.BlockId;
import io.curvefs.cache.CacheFullException;
import io.curvefs.cache.CacheUnit;
import io.curvefs.cache.Hold;
import io.curvefs.cache.TierCounters;
import io.curvefs.cache.TierRoom;
import io.curvefs.cache.WholeFile;
import io.curvefs.cache.page.PagePool;
import io.curvefs.cache.page.PagedBytes;
import io.curvefs.cache.page.PagesExhaustedException;
import io.curvefs.cache.queue.WorkQueue;
import io.curvefs.flow.CircuitBreaker;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.channels.ClosedByInterruptException;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.InstantSource;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.LongAdder;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * One open cache directory: reads, writes and limits. Separate circuit breakers for reads and
 * writes take it out of service when its disk fails, and a hang detector does so when the disk
 * hangs. Thread-safe.
 */
final class DiskStore implements AutoCloseable {
  private static final int WRITERS = 4;
  private static final Duration STORE_MAX = Duration.ofSeconds(60);
  private static final Duration DELETE_ALL_MAX = Duration.ofMinutes(5);

  /**
   * One in this many accesses to plain blocks is routed through this process; otherwise a damaged
   * file or failing disk would go undetected.
   */
  static final int CHECKED_EVERY = 64;

  private static final int UNREADABLE_MAX = 1_000;

  private final CacheDirectory directory;
  private final UUID namespace;
  private final PagePool pool;
  private final Duration pageWaitMax;
  private final DiskIndex index;
  private final HangWatch hangs;
  private final CircuitBreaker reading;
  private final CircuitBreaker writing;
  private final DirectoryRoom room;
  private final BlockWriter writer;
  private final WorkQueue queue;
  private final PagePool.Reclaimer reclaimer = this::dropQueued;
  private final DirectoryWatch watch;

  /**
   * Blocks whose read failed with a disk error, with the number of successful reads at that time.
   */
  private final Map<BlockId, Long> unreadable = new ConcurrentHashMap<>();

  private final LongAdder reads = new LongAdder();

  private final AtomicLong plainUses = new AtomicLong();
  private final TierCounters counters;

  DiskStore(
      DiskTierOptions options,
      CacheDirectory directory,
      PagePool pool,
      InstantSource clock,
      LongSupplier nanoTime,
      SpareRoom freeSpace,
      TierCounters counters) {
    this.counters = counters;
    this.directory = directory;
    this.namespace = options.namespace();
    this.pool = pool;
    this.pageWaitMax = options.pageWaitMax();
    this.index = new DiskIndex(options.filesMaxEach());
    this.hangs =
        new HangWatch(
            "the disk of " + directory.root(), options.retryAfter(), nanoTime, directory::probe);
    this.reading = new CircuitBreaker("reading " + directory.root(), options.retryAfter(), clock);
    this.writing = new CircuitBreaker("writing " + directory.root(), options.retryAfter(), clock);
    this.room = new DirectoryRoom(options, directory, index, hangs, freeSpace);
    this.writer = new BlockWriter(options, directory, index, hangs, room, counters);
    this.queue =
        new WorkQueue(
            "cache directory " + directory.root(),
            "curvefs-cache-writer",
            WRITERS,
            options.queueBytesMaxEach());
    this.watch =
        new DirectoryWatch(
            directory,
            new DirectoryScan(directory, index, hangs, clock),
            writer,
            room,
            hangs,
            counters.errors::increment);
  }

  void start() {
    watch.start();
    pool.onShortage(reclaimer);
  }

  /**
   * Drops queued writes, because populating the cache must not make readers or writers wait for
   * memory.
   */
  private void dropQueued(int pages) {
    counters.drops.add(queue.dropOffers((long) pages * PagePool.PAGE_BYTES));
  }

  BlockWriter writer() {
    return writer;
  }

  DirectoryWatch watch() {
    return watch;
  }

  /** Returns whether the disk is hung. If so, drops all queued writes to free their pages. */
  private boolean isHanging() {
    boolean hanging = hangs.isHanging();
    if (hanging) {
      counters.drops.add(queue.dropOffers(Long.MAX_VALUE));
    }
    return hanging;
  }

  /** Returns whether the directory is in service for reads. */
  boolean isReadable() {
    return !isHanging() && reading.isAvailable();
  }

  /** Returns whether the directory is in service for writes. */
  boolean isWritable() {
    return !isHanging() && writing.isAvailable();
  }

  /** Returns whether the thread is hung in I/O on this directory's disk. */
  boolean isStuck(Thread thread) {
    return hangs.isStuck(thread);
  }

  /**
   * Returns whether the block may be here. Either answer can be wrong, because other processes also
   * modify the directory.
   */
  boolean mayHave(BlockId id) {
    return index.contains(unitOf(id)) || !watch.isComplete();
  }

  /**
   * Returns the block's unit of eviction: the whole-file copy that contains it, or else the block
   * itself.
   */
  private CacheUnit unitOf(BlockId id) {
    FileCopy copy = directory.copies().having(id);
    return copy == null ? id : copy.file();
  }

  /** Returns whether the block's file exists and has a valid length. */
  boolean has(BlockId id) {
    return isReadable() && hasFile(id);
  }

  private boolean hasFile(BlockId id) {
    return directory.copies().having(id) != null || hangs.call(id, () -> directory.has(id));
  }

  private BlockFile open(BlockId id, boolean whole) throws IOException {
    FileCopy copy = directory.copies().having(id);
    if (copy != null) {
      try {
        return copy.open(id);
      } catch (NoSuchFileException e) {
        writer.forget(copy); // another process has evicted it
      }
    }
    return whole ? directory.openWhole(id) : directory.open(id);
  }

  /**
   * Reads verified content starting at {@code from}, which must be aligned to a checksum unit.
   * Returns null if it is unavailable.
   */
  @Nullable PagedBytes load(BlockId id, int from, int length) throws IOException {
    if (hangs.isHanging(id) || !reading.tryAcquire()) {
      return null;
    }
    PagedBytes content = null; // set even when closing the file fails
    try {
      BlockFile file = hangs.call(id, () -> open(id, length == id.length()));
      try {
        content =
            // waiting for pages is not a disk hang, so only the read itself is monitored
            PagedBytes.fill(
                pool,
                length,
                pageWaitMax,
                into -> hangs.run(id, () -> BlockReader.read(file, namespace, id, from, into)));
      } finally {
        hangs.run(id, file::close);
      }
      reading.succeeded();
      reads.increment();
      index.used(unitOf(id));
      if (file.plain() && length == id.length()) {
        index.plain(id);
      }
    } catch (NoSuchFileException e) {
      reading.succeeded();
      index.gone(id);
    } catch (CorruptBlockException e) {
      reading.succeeded();
      counters.errors.increment();
      deleteDamaged(id);
    } catch (PagesExhaustedException | InterruptedIOException e) {
      throw e; // not a disk fault
    } catch (ClosedByInterruptException e) {
      return content; // not a disk fault either
    } catch (IOException e) {
      counters.errors.increment();
      directory.stopDirectReads();
      reading.failed(e);
      if (isLost(id)) {
        deleteDamaged(id);
      }
    }
    return content;
  }

  /**
   * Returns whether this block failed before while other reads have since succeeded, in which case
   * the cached copy should be replaced.
   */
  private boolean isLost(BlockId id) {
    if (unreadable.size() >= UNREADABLE_MAX) {
      unreadable.clear();
    }
    long now = reads.sum();
    Long before = unreadable.putIfAbsent(id, now);
    return before != null && before < now && unreadable.remove(id, before);
  }

  private void deleteDamaged(BlockId id) {
    try {
      writer.evict(id);
    } catch (IOException e) {
      counters.errors.increment();
    }
  }

  /** Records that a block assigned to this directory was not found in any directory. */
  void missed(BlockId id) {
    index.missed(id);
  }

  /** Queues a block for a background write, or drops it if the queue is full. */
  void offer(BlockId id, PagedBytes content) {
    long generation = writer.generation();
    if (isHanging()
        || hangs.isHanging(id)
        || !queue.offer(content, () -> writeOffered(id, content, generation))) {
      counters.drops.increment();
    }
  }

  private void writeOffered(BlockId id, PagedBytes content, long generation) {
    if (index.contains(id) && directory.copies().expecting(id) == null) {
      return;
    }
    if (hangs.isHanging(id) || !writing.tryAcquire()) {
      counters.drops.increment();
      return;
    }
    try {
      if (!writer.write(id, content, generation)) {
        counters.drops.increment();
        requireWritable();
      }
      writing.succeeded();
    } catch (CacheFullException e) {
      counters.drops.increment();
    } catch (IOException e) {
      writeFailed(e);
    }
    lookIfDue();
  }

  private void writeFailed(IOException why) {
    counters.errors.increment();
    writing.failed(why);
  }

  /**
   * Probes a disk that recently failed, because an operation that may have written nothing does not
   * prove that it works.
   */
  private void requireWritable() throws IOException {
    if (writing.hasFailed()) {
      hangs.run(null, directory::probe);
    }
  }

  /**
   * Rescans after heavy writing, to notice other processes' writes in time. Skipped until the
   * initial scan has finished, which may take minutes and would block the writers.
   */
  private void lookIfDue() {
    if (!hangs.isHanging() && watch.isComplete() && room.isLookDue()) {
      watch.lookUnlessStuck();
    }
  }

  /** Fails early if {@link #store} is certain to reject the block. */
  void requireRoom(BlockId id) throws IOException {
    if (!isWritable()) {
      throw outOfService();
    }
    writer.requireRoom(id);
  }

  /**
   * Synchronously writes the block unless it is already cached, and holds it.
   *
   * @throws CacheFullException if only held blocks remain to be evicted
   * @throws IOException if the disk fails, is out of service, or times out
   */
  void store(BlockId id, PagedBytes content, Hold hold) throws IOException {
    if (hangs.isHanging(id) || !writing.tryAcquire()) {
      throw outOfService();
    }
    try {
      queue.call(
          content,
          STORE_MAX,
          () -> writer.writeHeld(id, content, hold),
          () -> index.letGo(unitOf(id), hold.job()));
      writing.succeeded();
    } catch (CacheFullException | InterruptedIOException e) {
      throw e; // says nothing about the disk's health
    } catch (IOException e) {
      writeFailed(e);
      throw new IOException("cannot write to cache directory " + directory.root() + ": " + e, e);
    }
    lookIfDue();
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
  boolean hold(BlockId id, Hold hold) {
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
   * @param must whether to bypass the admission policy and evict anything that is not held
   */
  boolean keepWhole(WholeFile file, long offset, List<BlockId> blocks, boolean must) {
    if (!isWritable()) {
      return false;
    }
    try {
      boolean kept = writer.keepWhole(file, offset, blocks, must);
      requireWritable();
      writing.succeeded();
      return kept;
    } catch (InterruptedIOException e) {
      return false;
    } catch (IOException e) {
      writeFailed(e);
      return false;
    }
  }

  /** Returns whether a whole-file copy here expects the block and does not have it yet. */
  boolean misses(BlockId id) {
    FileCopy copy = directory.copies().expecting(id);
    return copy != null && !copy.has(id) && isWritable();
  }

  /** Synchronously writes the block if there is space and the admission policy accepts it. */
  void write(BlockId id, PagedBytes content) {
    writeOffered(id, content, writer.generation());
  }

  /** Returns whether this directory has a whole-file copy of the file. */
  boolean keeps(WholeFile file) {
    return directory.copies().find(file) != null;
  }

  /** Returns whether the block belongs to a whole-file copy in this directory. */
  boolean expects(BlockId id) {
    return directory.copies().expecting(id) != null;
  }

  /** Returns the plain file with the unit's content, or null if it is absent or incomplete. */
  @Nullable Path plain(CacheUnit unit) {
    Path plain = isReadable() ? known(unit) : null;
    if (plain != null) {
      index.used(unit);
    }
    return plain;
  }

  private @Nullable Path known(CacheUnit unit) {
    if (unit instanceof BlockId id) {
      return index.isPlain(id) && plainUses.incrementAndGet() % CHECKED_EVERY != 0
          ? directory.pathOf(id)
          : null;
    }
    FileCopy copy = directory.copies().find((WholeFile) unit);
    return copy == null ? null : copy.plain();
  }

  /**
   * Returns whether the block is held or pinned here; false while the directory is out of service.
   */
  boolean isHeld(BlockId id) {
    return isWritable() && index.isHeld(unitOf(id));
  }

  /**
   * Returns whether this directory has a held or pinned copy of the file. A hold on any block
   * covers the whole copy.
   */
  boolean holdsWhole(WholeFile file) {
    return isWritable() && index.isHeld(file);
  }

  /** Returns whether the block is pinned here, by this or another process. */
  boolean isPinned(BlockId id) throws IOException {
    return isReadable() && writer.isPinned(id);
  }

  /** Releases the job's holds on the block; returns whether it is still held or pinned. */
  boolean keepsWithout(BlockId id, int job) throws IOException {
    index.letGoWholly(unitOf(id), job);
    return isHeld(id) || isPinned(id);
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
  boolean evict(BlockId id) throws IOException {
    if (!isReadable()) {
      if (mayHave(id)) {
        throw outOfService();
      }
      return false;
    }
    return writer.evict(id);
  }

  /** Returns the current capacity and usage; zero while the directory is out of service. */
  TierRoom room() {
    try {
      return isWritable() ? room.room() : TierRoom.NONE;
    } catch (IOException e) {
      return TierRoom.NONE;
    }
  }

  /** Returns the maximum number of blocks; 0 while the directory is out of service. */
  int filesMax() {
    return isWritable() ? room.filesMax() : 0;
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
      queue.call(null, DELETE_ALL_MAX, writer::deleteAll, () -> {});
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

  /** Stops background work, after a short wait for queued writes. */
  @Override
  public void close() {
    pool.forget(reclaimer);
    queue.close();
    watch.close();
  }
}
