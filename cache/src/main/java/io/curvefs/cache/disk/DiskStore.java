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
 * One cache directory in service: reading, writing, limits, the gates that take it out of service
 * when its disk fails, for reading and for writing separately, and the watch that does when its
 * disk hangs. Thread-safe.
 */
final class DiskStore implements AutoCloseable {
  private static final int WRITERS = 4;
  private static final Duration STORE_MAX = Duration.ofSeconds(60);
  private static final Duration DELETE_ALL_MAX = Duration.ofMinutes(5);

  /**
   * Of so many uses of plain blocks, one goes through this process: else nobody would notice that a
   * file is damaged or its disk fails.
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

  /** Blocks at which the disk has failed, and how many reads had succeeded then. */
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

  /** Filling the cache must not make a reader or a writer wait for memory. */
  private void dropQueued(int pages) {
    counters.drops.add(queue.dropOffers((long) pages * PagePool.PAGE_BYTES));
  }

  BlockWriter writer() {
    return writer;
  }

  DirectoryWatch watch() {
    return watch;
  }

  /**
   * Whether everybody keeps away from the disk. Then nothing waits behind writers that hang: its
   * pages are needed.
   */
  private boolean isHanging() {
    boolean hanging = hangs.isHanging();
    if (hanging) {
      counters.drops.add(queue.dropOffers(Long.MAX_VALUE));
    }
    return hanging;
  }

  /** Whether a block may be looked for here. */
  boolean isReadable() {
    return !isHanging() && reading.isAvailable();
  }

  /** Whether a block may be written here. */
  boolean isWritable() {
    return !isHanging() && writing.isAvailable();
  }

  /** Whether the thread does not come back from this directory's disk. */
  boolean isStuck(Thread thread) {
    return hangs.isStuck(thread);
  }

  /** Whether the block may be here; certain neither way, for other processes come and go. */
  boolean mayHave(BlockId id) {
    return index.contains(unitOf(id)) || !watch.isComplete();
  }

  /** What is kept or evicted with the block: itself, or the file that is kept whole and has it. */
  private CacheUnit unitOf(BlockId id) {
    FileCopy copy = directory.copies().having(id);
    return copy == null ? id : copy.file();
  }

  /** Whether the block's file is here, whole as far as its length tells. */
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

  /** Checked content from {@code from}, which is at a piece; null if it cannot be had. */
  @Nullable PagedBytes load(BlockId id, int from, int length) throws IOException {
    if (hangs.isHanging(id) || !reading.tryAcquire()) {
      return null;
    }
    PagedBytes content = null; // set even when closing the file fails
    try {
      BlockFile file = hangs.call(id, () -> open(id, length == id.length()));
      try {
        content =
            PagedBytes.fill( // waiting for pages is no fault of the disk, so the rest is watched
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
      throw e; // no fault of the disk
    } catch (ClosedByInterruptException e) {
      return content; // nor is this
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
   * Whether the disk has failed at this block before, and has read others since: then a copy from
   * elsewhere is to take its place.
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

  /** Notes that the block, whose place is here, was asked for and not found anywhere. */
  void missed(BlockId id) {
    index.missed(id);
  }

  /** Takes a block to be written in the background, unless too much waits already. */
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

  /** Where perhaps nothing was written, it is not shown that a disk works which has just failed. */
  private void requireWritable() throws IOException {
    if (writing.hasFailed()) {
      hangs.run(null, directory::probe);
    }
  }

  /**
   * Those who write much see in time what others write. Not before the first look has ended, which
   * may take minutes and would keep the writers waiting.
   */
  private void lookIfDue() {
    if (!hangs.isHanging() && watch.isComplete() && room.isLookDue()) {
      watch.lookUnlessStuck();
    }
  }

  /** Refuses a block that {@link #store} would refuse, as far as can be told before. */
  void requireRoom(BlockId id) throws IOException {
    if (!isWritable()) {
      throw outOfService();
    }
    writer.requireRoom(id);
  }

  /**
   * Writes the block unless it is there, and holds it; returns when that is done.
   *
   * @throws CacheFullException if only blocks that are held could make room
   * @throws IOException if the disk fails, is out of service, or takes too long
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
      throw e; // this tells nothing of the disk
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
   * Holds a block that is here.
   *
   * @return false if it is not, or cannot be held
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
   * Keeps a file whole from now on, if there is room: its blocks go into one plain file.
   *
   * @param blocks that follow each other in it from an offset on
   * @param must whether all that is not held has to make room for it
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

  /** Whether the block belongs into a file that is kept whole here, and is not there yet. */
  boolean misses(BlockId id) {
    FileCopy copy = directory.copies().expecting(id);
    return copy != null && !copy.has(id) && isWritable();
  }

  /**
   * Writes the block, if there is room and others are not worth more; returns when that is done.
   */
  void write(BlockId id, PagedBytes content) {
    writeOffered(id, content, writer.generation());
  }

  /** Whether the file is kept whole here. */
  boolean keeps(WholeFile file) {
    return directory.copies().find(file) != null;
  }

  /** Whether the block belongs into a file that is kept whole here. */
  boolean expects(BlockId id) {
    return directory.copies().expecting(id) != null;
  }

  /** The plain file with the content; null: not here, or not yet. */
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

  /** Whether the block is held or pinned here; not while the directory is out of service. */
  boolean isHeld(BlockId id) {
    return isWritable() && index.isHeld(unitOf(id));
  }

  /**
   * Whether a file is kept whole here, and held or pinned: all of it is, from its first block on.
   */
  boolean holdsWhole(WholeFile file) {
    return isWritable() && index.isHeld(file);
  }

  /** Whether the block is pinned here, be it by another process. */
  boolean isPinned(BlockId id) throws IOException {
    return isReadable() && writer.isPinned(id);
  }

  /** Ends the holds of a job; whether others hold the block, or have it pinned. */
  boolean keepsWithout(BlockId id, int job) throws IOException {
    index.letGoWholly(unitOf(id), job);
    return isHeld(id) || isPinned(id);
  }

  void release(int job) {
    index.release(job);
  }

  /**
   * Deletes the block's file, held or not; whether there was one.
   *
   * @throws IOException also if the directory is out of service and may have the block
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

  /** What can be taken now; none while the directory is out of service. */
  TierRoom room() {
    try {
      return isWritable() ? room.room() : TierRoom.NONE;
    } catch (IOException e) {
      return TierRoom.NONE;
    }
  }

  /** Most blocks; none while the directory is out of service. */
  int filesMax() {
    return isWritable() ? room.filesMax() : 0;
  }

  /** Of these, blocks that are held or pinned. */
  int heldFiles() {
    return isWritable() ? index.heldFiles() : 0;
  }

  /** Waits until nothing waits to be written. */
  boolean awaitWrites(Duration waitMax) throws InterruptedException {
    return queue.awaitIdle(waitMax);
  }

  /**
   * Deletes every block of the namespace, and forgets what waits to be written.
   *
   * @throws IOException also if the disk hangs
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
   * Ends all pins; returns the bytes that were pinned.
   *
   * @throws IOException also if the directory is out of service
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

  /** Stops the background work; what waits to be written is written if that is quickly done. */
  @Override
  public void close() {
    pool.forget(reclaimer);
    queue.close();
    watch.close();
  }
}
