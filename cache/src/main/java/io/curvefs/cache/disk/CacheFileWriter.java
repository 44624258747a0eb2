package io.curvefs.cache.disk;

import io.curvefs.cache.CacheFullException;
import io.curvefs.cache.CacheTierCounters;
import io.curvefs.cache.DiskCacheEntryId;
import io.curvefs.cache.FileContentVersionId;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.WarmupHold;
import io.curvefs.cache.disk.DiskCacheIndex.SpaceClaimResult;
import io.curvefs.cache.page.PagedBytes;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.ByteBuffer;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.ReadWriteLock;
import java.util.concurrent.locks.ReentrantReadWriteLock;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Writes, evicts and pins the files of one cache directory, within its limits. Thread-safe: each
 * concurrent writer first reserves the space it needs.
 */
final class CacheFileWriter {
  /**
   * Number of attempts to take the exclusive lock. Writes and deletes can proceed between attempts.
   */
  private static final int LOCK_ATTEMPTS = 24;

  private final CacheDirectory directory;
  private final DiskCacheIndex index;
  private final DiskHangDetector hangDetector;
  private final CacheDirectoryLimits limits;
  private final InitialListing listing;
  private final UUID namespace;
  private final CacheTierCounters counters;

  /**
   * Held shared while a file is written or deleted, and exclusively while all files are deleted.
   */
  private final ReadWriteLock deleteAllLock = new ReentrantReadWriteLock();

  /** Incremented when all files are deleted, so that blocks offered earlier are discarded. */
  private volatile long generation;

  CacheFileWriter(
      DiskTierOptions options,
      CacheDirectory directory,
      DiskCacheIndex index,
      DiskHangDetector hangDetector,
      CacheDirectoryLimits limits,
      InitialListing listing,
      CacheTierCounters counters) {
    this.counters = counters;
    this.directory = directory;
    this.index = index;
    this.hangDetector = hangDetector;
    this.limits = limits;
    this.listing = listing;
    this.namespace = options.namespace();
  }

  /**
   * Rejects a block for which no space can be freed.
   *
   * @throws CacheFullException if no space is reserved for the block and only held blocks remain to
   *     be evicted
   */
  void requireSpace(SliceBlockId id) throws IOException {
    if (directory.copies().copyExpecting(id) == null
        && !index.canFit(id, limits.limit(), limits.fileLimit())) {
      throw new CacheFullException(limits.fullMessage(id));
    }
  }

  /** Runs a write or delete under the shared lock, which excludes {@link #deleteAll}. */
  private boolean withSharedLock(DiskHangDetector.DiskCall<Boolean, IOException> change)
      throws IOException {
    deleteAllLock.readLock().lock();
    try {
      return change.call();
    } finally {
      deleteAllLock.readLock().unlock();
    }
  }

  /** Returns the current generation, to be passed to {@link #write}. */
  long generation() {
    return generation;
  }

  /**
   * Writes the block unless it is already cached or the admission policy rejects it.
   *
   * @param offeredIn the generation in which the block was offered
   * @return whether the block is now cached
   */
  boolean write(SliceBlockId id, PagedBytes content, long offeredIn) throws IOException {
    return withSharedLock(() -> offeredIn == generation && put(id, content, null));
  }

  /**
   * Writes the block unless it is already cached, and holds it.
   *
   * @throws CacheFullException if only held blocks remain to be evicted
   */
  void writeHeld(SliceBlockId id, PagedBytes content, WarmupHold hold) throws IOException {
    if (!withSharedLock(() -> put(id, content, hold))) {
      throw new CacheFullException(limits.fullMessage(id));
    }
  }

  private boolean put(SliceBlockId id, PagedBytes content, @Nullable WarmupHold hold)
      throws IOException {
    WholeFileCopy copy = directory.copies().copyExpecting(id);
    if (copy != null && putInto(copy, id, content, hold)) {
      return true;
    }
    return switch (reserveSpace(id, hold != null)) {
      case REFUSED, EVICT_FIRST -> false;
      case KNOWN -> hold == null || holdKnown(id, hold) || put(id, content, hold);
      case GRANTED -> {
        writeClaimed(id, content, hold);
        yield true;
      }
    };
  }

  /**
   * Adds the block to a whole-file copy, whose space is already reserved.
   *
   * @return false if the copy is gone, is about to be deleted, or must be rebuilt
   */
  private boolean putInto(
      WholeFileCopy copy, SliceBlockId id, PagedBytes content, @Nullable WarmupHold hold)
      throws IOException {
    if (hold != null && !holdCopy(copy, hold)) {
      return false;
    }
    try {
      if (!copy.has(id)) {
        List<ByteBuffer> bytes = content.buffers();
        ByteBuffer tail = CachedBlockFileFormat.tail(namespace, id, bytes);
        hangDetector.run(id, () -> copy.write(id, bytes, tail));
      }
      if (copy.isReadyToComplete() && copy.isVerified()) {
        copy.complete(); // no hang detection: syncing the whole file may take long
      }
    } catch (NoSuchFileException e) {
      if (!stillExists(copy)) {
        return false;
      } // otherwise another process has just completed it
    } catch (IOException e) {
      throw limits.translateWriteFailure(id, e);
    }
    if (!copy.has(id)) {
      return false;
    }
    if (index.contains(id)) {
      if (hangDetector.call(id, () -> directory.isPinned(id))) {
        pin(copy);
      }
      delete(id);
    }
    return true;
  }

  private boolean holdCopy(WholeFileCopy copy, WarmupHold hold) throws IOException {
    if (!index.hold(copy.file(), hold.job()) || !stillExists(copy)) {
      return false;
    }
    if (hold.pinned()) {
      pin(copy);
    }
    return true;
  }

  private void pin(WholeFileCopy copy) throws IOException {
    hangDetector.run(null, copy::pin);
    index.markPinned(copy.file());
  }

  /** Returns whether the block is cached and pinned, by this or another process. */
  boolean isPinned(SliceBlockId id) throws IOException {
    WholeFileCopy copy = directory.copies().copyContaining(id);
    return hangDetector.call(id, () -> copy == null ? directory.isPinned(id) : copy.isPinned());
  }

  /** Pins a block that is believed to be cached; returns false if it is not. */
  boolean pin(SliceBlockId id) throws IOException {
    WholeFileCopy copy = directory.copies().copyContaining(id);
    if (copy != null) {
      pin(copy);
      return true;
    }
    boolean there = hangDetector.call(id, () -> directory.pin(id));
    if (there) {
      index.markPinned(id);
    }
    return there;
  }

  /** Returns whether a whole-file copy still exists, and removes it from the index if not. */
  boolean stillExists(WholeFileCopy copy) throws IOException {
    boolean there = hangDetector.call(copy::exists);
    if (!there) {
      dropFromIndex(copy);
    }
    return there;
  }

  /** Removes a whole-file copy that no longer exists from the index. */
  void dropFromIndex(WholeFileCopy copy) {
    directory.copies().unregister(copy);
    index.remove(copy.file());
  }

  /**
   * Reserves space for a whole-file copy and registers the offsets of its blocks.
   *
   * @param blocks consecutive blocks, starting at {@code offset}
   * @param force whether to bypass the admission policy and evict anything that is not held
   * @return whether the file is cached whole
   */
  boolean cacheWholeFile(
      FileContentVersionId file, long offset, List<SliceBlockId> blocks, boolean force)
      throws IOException {
    return withSharedLock(
        () -> {
          WholeFileCopy copy = findOrCreate(file, force);
          if (copy != null) {
            expect(copy, offset, blocks);
          }
          return copy != null;
        });
  }

  /** Returns the file's copy, creating it if needed, or null if there is no space. */
  private @Nullable WholeFileCopy findOrCreate(FileContentVersionId file, boolean force)
      throws IOException {
    WholeFileCopy known = directory.copies().find(file);
    if (known != null && stillExists(known)) {
      return known;
    }
    return switch (reserveSpace(file, force)) {
      case REFUSED, EVICT_FIRST -> null;
      case KNOWN -> directory.copies().find(file); // another thread created it first
      case GRANTED -> createClaimed(file);
    };
  }

  private WholeFileCopy createClaimed(FileContentVersionId file) throws IOException {
    WholeFileCopy copy;
    try {
      copy = hangDetector.call(() -> directory.copies().create(file));
    } catch (Throwable e) {
      index.unclaim(file);
      throw e;
    }
    index.recordWritten(file, null);
    limits.recordWrite(file);
    return copy;
  }

  private void expect(WholeFileCopy copy, long offset, List<SliceBlockId> blocks)
      throws IOException {
    for (SliceBlockId id : copy.replacedBy(offset, blocks)) {
      hangDetector.run(id, () -> copy.remove(id));
    }
    directory.copies().expect(copy, offset, blocks);
  }

  /**
   * Finalizes fully written copies to which other processes, including earlier ones, contributed.
   */
  void completeCopies() throws IOException {
    for (WholeFileCopy copy : directory.copies().all()) {
      if (copy.isReadyToComplete()) {
        copy.complete();
      }
    }
  }

  private void writeClaimed(SliceBlockId id, PagedBytes content, @Nullable WarmupHold hold)
      throws IOException {
    CacheDirectory.BlockWriteResult written = null;
    try {
      List<ByteBuffer> bytes = content.buffers();
      ByteBuffer tail = CachedBlockFileFormat.tail(namespace, id, bytes);
      boolean toBePinned = hold != null && hold.pinned();
      written = hangDetector.call(id, () -> directory.write(id, bytes, tail, toBePinned));
    } catch (IOException e) {
      throw limits.translateWriteFailure(id, e);
    } finally {
      if (written == null) {
        index.unclaim(id);
      }
    }
    counters.bytesStored.add(id.length());
    index.recordWritten(id, hold);
    if (written.pinned()) { // perhaps by another process
      index.markPinned(id);
    }
    if (written.plain()) {
      index.markPlain(id);
    }
    limits.recordWrite(id);
  }

  /**
   * Reserves space, evicting as needed. The limit is computed only once, so that a disk that frees
   * space lazily does not cause the whole cache to be evicted.
   */
  private SpaceClaimResult reserveSpace(DiskCacheEntryId id, boolean force) throws IOException {
    if (!listing.await(force)) {
      throw new CacheFullException(
          directory.root()
              + " is still being listed, so its free space is unknown: try again later");
    }
    long limit = limits.limit();
    int fileLimit = limits.fileLimit();
    boolean evicted = false;
    SpaceClaimResult claim = index.claim(id, limit, fileLimit, force);
    while (claim == SpaceClaimResult.EVICT_FIRST && evictNext()) {
      evicted = true;
      claim = index.claim(id, limit, fileLimit, force);
    }
    if (claim == SpaceClaimResult.GRANTED && evicted && limits.isFull(id)) {
      index.unclaim(id);
      return SpaceClaimResult.REFUSED;
    }
    return claim;
  }

  /** Evicts the next victim; returns false if there is none. */
  private boolean evictNext() throws IOException {
    DiskCacheEntryId next = index.takeVictim();
    if (next == null) {
      return false;
    }
    boolean stays = true;
    try {
      switch (hangDetector.call(() -> directory.deleteUnpinned(next))) {
        case KEPT -> index.markPinned(next); // pinned by another process
        case DELETED -> {
          stays = false;
          counters.evictions.increment();
        }
        case ABSENT -> stays = false;
      }
    } finally {
      index.deletionEnded(next, stays);
    }
    return true;
  }

  /**
   * Evicts until the directory is within its limits, which an earlier run or other users of the
   * disk may have caused it to exceed.
   */
  void trim() throws IOException {
    deleteAllLock.readLock().lock();
    try {
      long limit = limits.limit();
      int fileLimit = limits.fileLimit();
      boolean more = true;
      while (more && (index.bytes() > limit || index.files() > fileLimit)) {
        more = evictNext();
      }
    } finally {
      deleteAllLock.readLock().unlock();
    }
  }

  /** Deletes the block even if it is held; returns whether it was cached. */
  boolean evict(SliceBlockId id) throws IOException {
    return withSharedLock(
        () -> {
          WholeFileCopy copy = directory.copies().copyContaining(id);
          boolean wasInFile = copy != null && removeFromCopy(copy, id);
          return delete(id) || wasInFile;
        });
  }

  /** Deletes a block's own file; returns whether it existed. */
  private boolean delete(SliceBlockId id) throws IOException {
    index.beginDeletion(id);
    boolean stays = true;
    try {
      boolean was = hangDetector.call(id, () -> directory.delete(id));
      stays = false;
      return was;
    } finally {
      index.deletionEnded(id, stays);
    }
  }

  /** Removes a block from a whole-file copy, and deletes the copy with its last block. */
  private boolean removeFromCopy(WholeFileCopy copy, SliceBlockId id) throws IOException {
    index.beginDeletion(copy.file());
    boolean stays = true;
    try {
      hangDetector.run(id, () -> copy.remove(id));
      if (copy.isEmpty()) {
        hangDetector.call(() -> directory.copies().delete(copy.file()));
        stays = false;
      }
      return true;
    } catch (NoSuchFileException e) {
      directory.copies().unregister(copy);
      stays = false;
      return false;
    } finally {
      index.deletionEnded(copy.file(), stays);
    }
  }

  /**
   * Holds a block that is believed to be cached.
   *
   * @return false if it is not cached or is about to be deleted
   */
  boolean hold(SliceBlockId id, WarmupHold hold) throws IOException {
    if (!deleteAllLock.readLock().tryLock()) {
      return false;
    }
    try {
      return holdKnown(id, hold);
    } finally {
      deleteAllLock.readLock().unlock();
    }
  }

  private boolean holdKnown(SliceBlockId id, WarmupHold hold) throws IOException {
    WholeFileCopy copy = directory.copies().copyContaining(id);
    if (copy != null && holdCopy(copy, hold) && copy.has(id)) {
      return true;
    }
    // hold first, so that it is not evicted after the check below
    if (!index.hold(id, hold.job())) {
      return false;
    }
    boolean there =
        hangDetector.call(id, () -> hold.pinned() ? directory.pin(id) : directory.has(id));
    if (!there) {
      index.remove(id);
      return false;
    }
    if (hold.pinned()) {
      index.markPinned(id);
    }
    return true;
  }

  /** Deletes every block of the namespace, those of other processes included. */
  @SuppressWarnings("NonAtomicVolatileUpdate") // written under the lock
  void deleteAll() throws IOException {
    lockAll();
    try {
      generation++;
      index.clear();
      for (int shard = 0; shard < CacheDirectoryScanner.SHARDS; shard++) {
        for (SliceBlockId id : listIds(directory.pathOf(shard), CacheDirectory::parseBlockName)) {
          hangDetector.call(id, () -> directory.delete(id));
        }
      }
      for (FileContentVersionId file :
          listIds(directory.copies().root(), WholeFileCopyRegistry::parseName)) {
        hangDetector.call(() -> directory.copies().delete(file));
      }
    } finally {
      deleteAllLock.writeLock().unlock();
    }
  }

  /**
   * Takes the exclusive lock in short attempts, because a waiting thread blocks all shared lockers
   * and a current holder may be hung.
   */
  private void lockAll() throws IOException {
    try {
      for (int attempt = 0; attempt < LOCK_ATTEMPTS; attempt++) {
        if (deleteAllLock
            .writeLock()
            .tryLock(DiskHangDetector.OPERATION_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS)) {
          return;
        }
      }
      throw new IOException("a thread that writes or deletes cache files does not stop");
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new InterruptedIOException("interrupted while waiting for the cache writer");
    }
  }

  /**
   * Returns the ids parsed from the file names in a subdirectory, regardless of which process wrote
   * the files.
   */
  private <U> List<U> listIds(Path in, Function<String, @Nullable U> parse) throws IOException {
    return CacheDirectoryScanner.namesIn(in, hangDetector).stream()
        .map(name -> parse.apply(name))
        .filter(Objects::nonNull)
        .toList();
  }

  /**
   * Removes all pins, including those of other processes. The unpinned files are next in line for
   * eviction.
   *
   * @return bytes that were pinned
   */
  long unpinAll() throws IOException {
    long bytes = 0;
    for (int shard = 0; shard < CacheDirectoryScanner.SHARDS; shard++) {
      for (SliceBlockId id : listIds(directory.pathOf(shard), CacheDirectory::parseBlockName)) {
        boolean was = hangDetector.call(id, () -> CacheDirectory.unpin(directory.pathOf(id)));
        bytes += index.markUnpinned(id) || was ? id.length() : 0;
      }
    }
    for (FileContentVersionId file :
        listIds(directory.copies().root(), WholeFileCopyRegistry::parseName)) {
      boolean was = hangDetector.call(() -> directory.copies().unpin(file));
      bytes += index.markUnpinned(file) || was ? file.length() : 0;
    }
    return bytes;
  }
}
