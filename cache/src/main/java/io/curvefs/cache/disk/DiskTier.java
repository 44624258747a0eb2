package io.curvefs.cache.disk;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.cache.CacheFullException;
import io.curvefs.cache.CacheTierCounters;
import io.curvefs.cache.DiskCacheEntryId;
import io.curvefs.cache.FileContentVersionId;
import io.curvefs.cache.HeldSpace;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.TierSpace;
import io.curvefs.cache.TierStatistics;
import io.curvefs.cache.WarmupHold;
import io.curvefs.cache.page.PagePool;
import io.curvefs.cache.page.PagedBytes;
import io.curvefs.runtime.metrics.ServiceTier;
import io.curvefs.runtime.metrics.TierTrace;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.atomic.LongAdder;
import java.util.function.LongPredicate;
import java.util.function.LongSupplier;
import java.util.function.ToLongFunction;
import org.jspecify.annotations.Nullable;

/**
 * The disk cache: stores blocks as checksummed files in one or more directories, which may be
 * shared with other processes and survive restarts. Thread-safe. All data served is verified
 * against its checksum; a damaged file is deleted and counts as a miss. Blocks are not fsynced,
 * because files torn by a crash are detected.
 *
 * <p>Disk errors never reach the reader. After several consecutive errors a directory is taken out
 * of service, separately for reads and writes, and retried later; meanwhile its share of the blocks
 * goes to the other directories. The same applies to a hung disk: threads already blocked on it
 * stay blocked, and all others bypass it. Processes that use a directory for the same file system
 * share its blocks and enforce its limits jointly.
 */
public final class DiskTier implements AutoCloseable {
  /** How long after startup {@link #capacity} waits for the initial scan. */
  static final Duration INITIAL_SCAN_TIMEOUT = Duration.ofSeconds(30);

  /** Long enough for a directory that failed to open at startup to have been retried. */
  private static final Duration REOPEN_GRACE_PERIOD = Duration.ofSeconds(45);

  private final CacheDirectorySet stores;
  private final InstantSource clock;
  private final Instant openedAt;

  private final CacheTierCounters counters;
  private final LongAdder readNanos = new LongAdder();

  /** Provides the free space of the disk that holds a directory. */
  @FunctionalInterface
  interface FreeSpaceProvider {
    DiskHeadroom of(Path directory) throws IOException;
  }

  private DiskTier(CacheDirectorySet stores, CacheTierCounters counters, InstantSource clock) {
    this.stores = stores;
    this.counters = counters;
    this.clock = clock;
    this.openedAt = clock.instant();
  }

  /**
   * Opens the tier. Blocks from earlier runs are served immediately, and are accounted for as the
   * background scan finds them.
   *
   * @param pool supplies the pages for reads
   * @param clock clock for the age of blocks, retrying failed disks, and the wait for the initial
   *     scan
   * @throws IOException with a user-facing message, if a directory is a symbolic link, or belongs
   *     to or is writable by another user; not if its disk fails
   */
  public static DiskTier open(
      DiskTierOptions options, PagePool pool, InstantSource clock, RemovedFiles removedFiles)
      throws IOException {
    return open(
        options, pool, clock, removedFiles, System::nanoTime, StatvfsHeadroom.provider(options));
  }

  /** Opens a tier that does not learn of removed files. */
  public static DiskTier open(DiskTierOptions options, PagePool pool, InstantSource clock)
      throws IOException {
    return open(options, pool, clock, RemovedFiles.NONE);
  }

  /**
   * Opens the tier with injectable dependencies.
   *
   * @param nanoTime clock for timing disk operations
   */
  static DiskTier open(
      DiskTierOptions options,
      PagePool pool,
      InstantSource clock,
      LongSupplier nanoTime,
      FreeSpaceProvider freeSpaces)
      throws IOException {
    return open(options, pool, clock, RemovedFiles.NONE, nanoTime, freeSpaces);
  }

  private static DiskTier open(
      DiskTierOptions options,
      PagePool pool,
      InstantSource clock,
      RemovedFiles removedFiles,
      LongSupplier nanoTime,
      FreeSpaceProvider freeSpaces)
      throws IOException {
    CacheTierCounters counters = new CacheTierCounters();
    CacheDirectorySet stores =
        CacheDirectorySet.open(
            options.directories(),
            options.retryAfter(),
            nanoTime,
            counters.errors::increment,
            path -> {
              CacheDirectory directory = CacheDirectory.open(path, options.namespace());
              DiskHeadroom freeSpace = freeSpaces.of(directory.root());
              return new DiskCacheDirectory(
                  options, directory, pool, clock, nanoTime, freeSpace, removedFiles, counters);
            });
    return new DiskTier(stores, counters, clock);
  }

  /**
   * Returns the directories that are currently unusable and being retried, each with the reason.
   */
  public Map<Path, String> unavailableDirectories() {
    return stores.unavailableDirectories();
  }

  /**
   * Returns whether the thread is hung in disk I/O, so that other threads should not wait for it.
   * The directory is then out of service.
   */
  public boolean isStuck(Thread thread) {
    return stores.all().stream().anyMatch(store -> store.isStuck(thread));
  }

  /**
   * Returns the directories in order of preference for the block: first the one with a whole-file
   * copy that expects it, then {@link RendezvousHash} order.
   */
  private List<DiskCacheDirectory> ranked(SliceBlockId id) {
    List<DiskCacheDirectory> ranked = stores.ranked(id);
    for (DiskCacheDirectory store : stores.all()) {
      if (ranked.size() > 1 && store.expects(id)) {
        ranked = new ArrayList<>(ranked);
        ranked.remove(store);
        ranked.add(0, store);
      }
    }
    return ranked;
  }

  /**
   * Starts caching a file as one plain file, if it qualifies and there is space. Its blocks are
   * added as they arrive. Idempotent; may be called again with more of the file's blocks.
   *
   * @param blocks consecutive blocks of the file, starting at {@code offset}
   * @param force whether to bypass the admission policy and evict anything that is not held
   * @return whether the file is cached whole
   */
  @CanIgnoreReturnValue
  public boolean cacheWholeFile(
      FileContentVersionId file, long offset, List<SliceBlockId> blocks, boolean force) {
    if (file.length() < FileContentVersionId.BYTES_MIN || blocks.isEmpty()) {
      return false;
    }
    List<DiskCacheDirectory> ranked =
        new ArrayList<>(stores.all().stream().filter(s -> s.hasCopyOf(file)).toList());
    ranked.addAll(stores.ranked(new SliceBlockId(file.id(), 0, 1)));
    for (DiskCacheDirectory store : ranked) {
      if (store.cacheWholeFile(file, offset, blocks, force)) {
        return true;
      }
    }
    return false;
  }

  /**
   * Moves those of the blocks that are already cached into the whole-file copies that lack them. A
   * copy that receives a pinned block becomes pinned.
   *
   * @throws IOException on failure; the remaining blocks stay where they are
   */
  public void moveIntoCopies(List<SliceBlockId> blocks) throws IOException {
    for (SliceBlockId id : blocks) {
      DiskCacheDirectory keeper = storeLacking(id);
      if (keeper != null) {
        moveInto(keeper, id, content -> keeper.write(id, content));
      }
    }
  }

  /** Returns the directory whose whole-file copy lacks the block, or null. */
  private @Nullable DiskCacheDirectory storeLacking(SliceBlockId id) {
    for (DiskCacheDirectory store : stores.all()) {
      if (store.copyLacks(id)) {
        return store;
      }
    }
    return null;
  }

  @FunctionalInterface
  private interface BlockStoreAction {
    void store(PagedBytes content) throws IOException;
  }

  /** Moves the block into a whole-file copy; returns false if it was not cached. */
  private boolean moveInto(DiskCacheDirectory keeper, SliceBlockId id, BlockStoreAction storing)
      throws IOException {
    PagedBytes content = contains(id) ? load(id, 0, id.length()) : null;
    if (content == null) {
      return false;
    }
    try {
      storing.store(content);
    } finally {
      content.release();
    }
    if (keeper.has(id)) { // otherwise the write was dropped
      for (DiskCacheDirectory store : stores.all()) {
        if (store != keeper && (!store.isPinned(id) || keeper.writer().pin(id))) {
          store.evict(id);
        }
      }
    }
    return true;
  }

  /**
   * Returns the plain file of a complete whole-file copy, or of a short block that this process has
   * written or read; null if there is none. The file may be deleted at any time; open descriptors
   * remain readable.
   */
  public @Nullable Path plainFile(DiskCacheEntryId unit) {
    for (DiskCacheDirectory store : stores.all()) {
      Path plain = store.plainFile(unit);
      if (plain != null) {
        return plain;
      }
    }
    return null;
  }

  /**
   * Returns the content with a reference for the caller, or null on a miss.
   *
   * @throws IOException only if pages are exhausted, or the wait for them is interrupted
   */
  public @Nullable PagedBytes read(SliceBlockId id) throws IOException {
    PagedBytes content = load(id, 0, id.length());
    counters.recordRead(content != null, id.length());
    return content;
  }

  /**
   * Fills {@code dst} with the block's data at {@code offset}, or leaves its position unchanged and
   * returns false. Reads little more from disk than the requested range, and copies nothing if the
   * range and a direct buffer are aligned.
   *
   * @throws IOException only if pages are exhausted, or the wait for them is interrupted
   */
  public boolean readRange(SliceBlockId id, int offset, ByteBuffer dst) throws IOException {
    int length = dst.remaining();
    Objects.checkFromIndexSize(offset, length, id.length());
    int unit = CachedBlockFileFormat.CHECKSUM_UNIT_BYTES;
    int from = offset / unit * unit;
    int to = Math.min(id.length(), (offset + length + unit - 1) / unit * unit);
    if (length > 0 && to - from == length && CacheFileReader.canFill(dst)) {
      return readInPlace(id, offset, dst);
    }
    PagedBytes content = load(id, from, to - from);
    counters.recordRead(content != null, length);
    if (content == null) {
      return false;
    }
    content.copyTo(offset - from, dst, length);
    content.traceRead(length, true);
    content.release();
    return true;
  }

  private boolean readInPlace(SliceBlockId id, int offset, ByteBuffer dst) throws IOException {
    int length = dst.remaining();
    DiskCacheDirectory.ReadDestination<ByteBuffer> destination =
        reader -> {
          reader.fill(List.of(dst.slice()));
          return dst.position(dst.limit());
        };
    boolean found = search(id, store -> store.load(id, offset, length, destination)) != null;
    counters.recordRead(found, length);
    if (found) {
      TierTrace.current().served(ServiceTier.DISK, length);
    }
    return found;
  }

  private @Nullable PagedBytes load(SliceBlockId id, int from, int length) throws IOException {
    PagedBytes content = search(id, store -> store.load(id, from, length));
    if (content != null) {
      content.setOrigin(ServiceTier.DISK);
    }
    return content;
  }

  @FunctionalInterface
  private interface DirectoryRead<T> {
    @Nullable T from(DiskCacheDirectory store) throws IOException;
  }

  /**
   * Tries the first directory in service, where other processes would also put the block, then any
   * that may have received it while others were out of service.
   */
  private <T> @Nullable T search(SliceBlockId id, DirectoryRead<T> read) throws IOException {
    boolean first = true;
    List<DiskCacheDirectory> ranked = ranked(id);
    for (DiskCacheDirectory store : ranked) {
      if (store.isReadable() && (first || store.mayHave(id))) {
        first = false;
        long began = System.nanoTime();
        T content = read.from(store);
        if (content != null) {
          readNanos.add(System.nanoTime() - began);
          return content;
        }
      }
    }
    if (!ranked.isEmpty()) {
      ranked.get(0).recordMiss(id);
    }
    return null;
  }

  /**
   * Queues a block for a background write. It is dropped if the queue is full or the admission
   * policy rejects it. Never blocks.
   */
  public void offer(SliceBlockId id, PagedBytes content) {
    offer(id, content, queuedBytes -> true);
  }

  /**
   * Offers the block only if {@code admits} accepts the bytes that its disk has queued. A skipped
   * block does not count as a drop, which would suggest that the cache is too small.
   */
  public void offer(SliceBlockId id, PagedBytes content, LongPredicate admits) {
    List<DiskCacheDirectory> ranked = ranked(id);
    ranked.stream()
        .filter(DiskCacheDirectory::isWritable)
        .findFirst()
        .or(() -> ranked.stream().findFirst()) // so that the drop is counted
        .filter(store -> admits.test(store.queuedBytes()))
        .ifPresent(store -> store.offer(id, content));
  }

  /**
   * Returns whether the block is worth loading for this cache: it is cached, fits, or could replace
   * an unused one. Performs no I/O and records no access, but briefly locks an index.
   */
  public boolean wouldAdmit(SliceBlockId id) {
    return ranked(id).stream()
        .filter(DiskCacheDirectory::isWritable)
        .findFirst()
        .map(store -> store.wouldAdmit(id))
        .orElse(false);
  }

  /** Like {@link #offer}, but on the calling thread. Returns whether the block is on disk now. */
  public boolean write(SliceBlockId id, PagedBytes content) {
    ranked(id).stream()
        .filter(DiskCacheDirectory::isWritable)
        .findFirst()
        .ifPresent(store -> store.write(id, content));
    return contains(id);
  }

  /**
   * Synchronously writes the block unless it is already cached, and holds it. The caller keeps its
   * own reference. If a directory is full or fails, the next one is tried.
   *
   * @throws CacheFullException if only held blocks remain to be evicted
   * @throws IOException if no directory accepts the block
   */
  public void store(SliceBlockId id, PagedBytes content, WarmupHold hold) throws IOException {
    tryStoresInOrder(id, store -> store.store(id, content, hold));
  }

  /** Fails early if {@link #store} would reject the block, to avoid loading it needlessly. */
  public void requireSpace(SliceBlockId id) throws IOException {
    tryStoresInOrder(id, store -> store.requireSpace(id));
  }

  @FunctionalInterface
  private interface DirectoryOperation {
    void applyTo(DiskCacheDirectory store) throws IOException;
  }

  /** Applies the operation to every directory, continuing after failures. */
  private void forEachStore(DirectoryOperation attempt) throws IOException {
    IOException failure = null;
    for (DiskCacheDirectory store : stores.all()) {
      try {
        attempt.applyTo(store);
      } catch (IOException e) {
        failure = e;
      }
    }
    if (failure != null) {
      throw failure;
    }
  }

  private void tryStoresInOrder(SliceBlockId id, DirectoryOperation attempt) throws IOException {
    IOException failure = null;
    for (DiskCacheDirectory store : ranked(id)) {
      try {
        attempt.applyTo(store);
        return;
      } catch (CacheFullException e) {
        failure = e; // preferred, because its message names the fix
      } catch (IOException e) {
        failure = failure instanceof CacheFullException ? failure : e;
      }
    }
    throw failure != null ? failure : new IOException("no cache directory can be used");
  }

  /**
   * Holds a cached block.
   *
   * @return whether the block is cached and now held
   */
  public boolean hold(SliceBlockId id, WarmupHold hold) {
    DiskCacheDirectory keeper = storeLacking(id);
    if (keeper != null) {
      try {
        return moveInto(keeper, id, content -> keeper.store(id, content, hold));
      } catch (IOException e) {
        return false; // the caller's subsequent store reports the reason
      }
    }
    return ranked(id).stream().anyMatch(store -> store.hold(id, hold));
  }

  /** Returns whether the block is held or pinned in a directory included in {@link #capacity}. */
  public boolean isHeld(SliceBlockId id) {
    return stores.all().stream().anyMatch(store -> store.isHeld(id));
  }

  /**
   * Releases a warmup job's holds on the block, or on the whole-file copy that contains it.
   *
   * @return whether the block is still held or pinned
   */
  @CanIgnoreReturnValue
  public boolean releaseAndCheckHeld(SliceBlockId id, int job) throws IOException {
    boolean kept = false;
    for (DiskCacheDirectory store : stores.all()) {
      kept |= store.releaseAndCheckHeld(id, job);
    }
    return kept;
  }

  /** Returns the space that a warmup job holds in the directories in service. */
  public HeldSpace heldBy(int job) {
    return stores.all().stream()
        .map(store -> store.heldBy(job))
        .reduce(HeldSpace.NONE, HeldSpace::plus);
  }

  /** Returns false if all blocks that a warmup job holds still exist, in directories in service. */
  public boolean mayHaveLost(int job) {
    return stores.all().stream().anyMatch(store -> store.mayHaveLost(job));
  }

  /** Releases all holds of a warmup job, but not its pins. */
  public void release(int job) {
    stores.all().forEach(store -> store.release(job));
  }

  /**
   * Deletes the block from every directory, even if it is held.
   *
   * @return whether it was cached
   * @throws IOException if a directory could not delete it or is out of service
   */
  public boolean evict(SliceBlockId id) throws IOException {
    List<Boolean> were = new ArrayList<>();
    forEachStore(store -> were.add(store.evict(id)));
    return were.contains(true);
  }

  /**
   * Returns the total capacity and usage of the directories in service. Waits for their initial
   * scans, but only until {@link #INITIAL_SCAN_TIMEOUT} after startup, however often it is called.
   */
  public TierSpace capacity() {
    TierSpace sum = TierSpace.NONE;
    try {
      for (DiskCacheDirectory store : stores.all()) {
        store.monitor().awaitComplete(remainingScanWait());
        sum = sum.plus(store.capacity());
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
    return sum;
  }

  /** Returns the size limit of the directories in service as last computed, without any I/O. */
  public long lastKnownBytesMax() {
    return sum(store -> store.isWritable() ? store.limits.lastKnownLimit() : 0);
  }

  /** Like {@link #lastKnownBytesMax}, if only the disks' free space limited the size. */
  public long lastKnownRoomBytes() {
    return sum(store -> store.isWritable() ? store.limits.lastKnownRoom() : 0);
  }

  /** Returns the size of the pinned data that this process knows of, without any I/O. */
  public long pinnedBytes() {
    return sum(DiskCacheDirectory::pinnedBytes);
  }

  /** Returns the bytes on a device that are neither held nor pinned, without any I/O. */
  public long evictableBytesOn(long device) {
    return sum(store -> store.evictableBytesOn(device));
  }

  /** Returns the total duration of the hits. */
  public double readSeconds() {
    return readNanos.doubleValue() / 1e9;
  }

  /** Returns the maximum number of blocks in the directories in service. */
  public long blocksMax() {
    return sum(DiskCacheDirectory::filesMax);
  }

  /**
   * Returns whether the space of a whole-file copy, including its missing blocks, is held or
   * pinned.
   */
  public boolean holdsWhole(FileContentVersionId file) {
    return stores.all().stream().anyMatch(store -> store.holdsWhole(file));
  }

  /** Returns the number of blocks that are held or pinned. */
  public long blocksHeld() {
    return sum(DiskCacheDirectory::heldFiles);
  }

  /**
   * Returns whether all directories have completed their initial scan. A directory that failed to
   * open counts as incomplete until it has been retried.
   */
  public boolean isIndexed() {
    boolean mayBeMissing =
        Duration.between(openedAt, clock.instant()).abs().compareTo(REOPEN_GRACE_PERIOD) < 0;
    return (stores.areAllOpen() || !mayBeMissing)
        && stores.all().stream().allMatch(store -> store.monitor().isComplete());
  }

  private Duration remainingScanWait() {
    Duration left = INITIAL_SCAN_TIMEOUT.minus(Duration.between(openedAt, clock.instant()));
    boolean clockWentBack = left.compareTo(INITIAL_SCAN_TIMEOUT) > 0;
    return left.isNegative() || clockWentBack ? Duration.ZERO : left;
  }

  /** Returns whether the block's file exists and appears complete, without reading it. */
  public boolean contains(SliceBlockId id) {
    return ranked(id).stream().anyMatch(store -> store.has(id));
  }

  /**
   * Returns whether the block had a file of its own when this process last looked. Costs no system
   * call.
   */
  public boolean remembers(SliceBlockId id) {
    for (DiskCacheDirectory store : stores.all()) {
      if (store.remembers(id)) {
        return true;
      }
    }
    return false;
  }

  /**
   * Waits until all previously offered blocks are written or dropped.
   *
   * @return false if that took longer than {@code waitMax}
   */
  public boolean awaitWrites(Duration waitMax) throws InterruptedException {
    boolean done = true;
    for (DiskCacheDirectory store : stores.all()) {
      done &= store.awaitWrites(waitMax);
    }
    return done;
  }

  /**
   * Deletes every block of the namespace, even pinned ones, and discards queued writes.
   *
   * @throws IOException if some blocks could not be deleted
   */
  public void dropAll() throws IOException {
    forEachStore(DiskCacheDirectory::deleteAll);
  }

  /**
   * Removes all pins, including those of other processes. The unpinned blocks are next in line for
   * eviction.
   *
   * @return bytes that were pinned
   * @throws IOException if some blocks may still be pinned
   */
  public long unpinAll() throws IOException {
    LongAdder bytes = new LongAdder();
    forEachStore(store -> bytes.add(store.unpinAll()));
    return bytes.sum();
  }

  /** Returns a snapshot of the statistics; block and byte counts are from this process's index. */
  public TierStatistics statistics() {
    return counters.snapshot(sum(DiskCacheDirectory::files), sum(DiskCacheDirectory::bytes));
  }

  private long sum(ToLongFunction<DiskCacheDirectory> figure) {
    return stores.all().stream().mapToLong(figure).sum();
  }

  /** Stops background work, after a short wait for queued writes. */
  @Override
  public void close() {
    stores.close();
  }

  /** Returns the directories. For tests. */
  CacheDirectorySet stores() {
    return stores;
  }
}
