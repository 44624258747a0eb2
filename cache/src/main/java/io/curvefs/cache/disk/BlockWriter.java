package io.curvefs.cache.disk;

import io.curvefs.cache.BlockId;
import io.curvefs.cache.CacheFullException;
import io.curvefs.cache.CacheUnit;
import io.curvefs.cache.Hold;
import io.curvefs.cache.TierCounters;
import io.curvefs.cache.WholeFile;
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
final class BlockWriter {
  /**
   * Number of attempts to take the exclusive lock. Writes and deletes can proceed between attempts.
   */
  private static final int LOCK_ATTEMPTS = 24;

  private final CacheDirectory directory;
  private final DiskIndex index;
  private final HangWatch hangs;
  private final DirectoryRoom room;
  private final UUID namespace;
  private final TierCounters counters;

  /**
   * Held shared while a file is written or deleted, and exclusively while all files are deleted.
   */
  private final ReadWriteLock deletingAll = new ReentrantReadWriteLock();

  /** Incremented when all files are deleted, so that blocks offered earlier are discarded. */
  private volatile long generation;

  BlockWriter(
      DiskTierOptions options,
      CacheDirectory directory,
      DiskIndex index,
      HangWatch hangs,
      DirectoryRoom room,
      TierCounters counters) {
    this.counters = counters;
    this.directory = directory;
    this.index = index;
    this.hangs = hangs;
    this.room = room;
    this.namespace = options.namespace();
  }

  /**
   * Rejects a block for which no space can be freed.
   *
   * @throws CacheFullException if no space is reserved for the block and only held blocks remain to
   *     be evicted
   */
  void requireRoom(BlockId id) throws IOException {
    if (directory.copies().expecting(id) == null
        && !index.canHaveRoom(id, room.limit(), room.filesMax())) {
      throw new CacheFullException(room.whyFull(id));
    }
  }

  /** Runs a write or delete under the shared lock, which excludes {@link #deleteAll}. */
  private boolean changing(HangWatch.Question<Boolean, IOException> change) throws IOException {
    deletingAll.readLock().lock();
    try {
      return change.ask();
    } finally {
      deletingAll.readLock().unlock();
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
  boolean write(BlockId id, PagedBytes content, long offeredIn) throws IOException {
    return changing(() -> offeredIn == generation && put(id, content, null));
  }

  /**
   * Writes the block unless it is already cached, and holds it.
   *
   * @throws CacheFullException if only held blocks remain to be evicted
   */
  void writeHeld(BlockId id, PagedBytes content, Hold hold) throws IOException {
    if (!changing(() -> put(id, content, hold))) {
      throw new CacheFullException(room.whyFull(id));
    }
  }

  private boolean put(BlockId id, PagedBytes content, @Nullable Hold hold) throws IOException {
    FileCopy copy = directory.copies().expecting(id);
    if (copy != null && putInto(copy, id, content, hold)) {
      return true;
    }
    return switch (makeRoom(id, hold != null)) {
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
  private boolean putInto(FileCopy copy, BlockId id, PagedBytes content, @Nullable Hold hold)
      throws IOException {
    if (hold != null && !holdCopy(copy, hold)) {
      return false;
    }
    try {
      if (!copy.has(id)) {
        List<ByteBuffer> bytes = content.buffers();
        ByteBuffer tail = BlockFormat.tail(namespace, id, bytes);
        hangs.run(id, () -> copy.write(id, bytes, tail));
      }
      if (copy.isAllThere() && copy.isOwn()) {
        copy.complete(); // no hang detection: syncing the whole file may take long
      }
    } catch (NoSuchFileException e) {
      if (!isThere(copy)) {
        return false;
      } // otherwise another process has just completed it
    } catch (IOException e) {
      throw room.explain(id, e);
    }
    if (!copy.has(id)) {
      return false;
    }
    if (index.contains(id)) {
      if (hangs.call(id, () -> directory.isPinned(id))) {
        pin(copy);
      }
      delete(id);
    }
    return true;
  }

  private boolean holdCopy(FileCopy copy, Hold hold) throws IOException {
    if (!index.hold(copy.file(), hold.job()) || !isThere(copy)) {
      return false;
    }
    if (hold.pinned()) {
      pin(copy);
    }
    return true;
  }

  private void pin(FileCopy copy) throws IOException {
    hangs.run(null, copy::pin);
    index.pinned(copy.file());
  }

  /** Returns whether the block is cached and pinned, by this or another process. */
  boolean isPinned(BlockId id) throws IOException {
    FileCopy copy = directory.copies().having(id);
    return hangs.call(id, () -> copy == null ? directory.isPinned(id) : copy.isPinned());
  }

  /** Pins a block that is believed to be cached; returns false if it is not. */
  boolean pin(BlockId id) throws IOException {
    FileCopy copy = directory.copies().having(id);
    if (copy != null) {
      pin(copy);
      return true;
    }
    boolean there = hangs.call(id, () -> directory.pin(id));
    if (there) {
      index.pinned(id);
    }
    return there;
  }

  /** Returns whether a whole-file copy still exists, and removes it from the index if not. */
  private boolean isThere(FileCopy copy) throws IOException {
    boolean there = hangs.call(copy::isThere);
    if (!there) {
      forget(copy);
    }
    return there;
  }

  /** Removes a whole-file copy that no longer exists from the index. */
  void forget(FileCopy copy) {
    directory.copies().forget(copy);
    index.gone(copy.file());
  }

  /**
   * Reserves space for a whole-file copy and registers the offsets of its blocks.
   *
   * @param blocks consecutive blocks, starting at {@code offset}
   * @param must whether to bypass the admission policy and evict anything that is not held
   * @return whether the file is cached whole
   */
  boolean keepWhole(WholeFile file, long offset, List<BlockId> blocks, boolean must)
      throws IOException {
    return changing(
        () -> {
          FileCopy copy = findOrCreate(file, must);
          if (copy != null) {
            expect(copy, offset, blocks);
          }
          return copy != null;
        });
  }

  /** Returns the file's copy, creating it if needed, or null if there is no space. */
  private @Nullable FileCopy findOrCreate(WholeFile file, boolean must) throws IOException {
    FileCopy known = directory.copies().find(file);
    if (known != null && isThere(known)) {
      return known;
    }
    return switch (makeRoom(file, must)) {
      case REFUSED, EVICT_FIRST -> null;
      case KNOWN -> directory.copies().find(file); // another thread created it first
      case GRANTED -> createClaimed(file);
    };
  }

  private FileCopy createClaimed(WholeFile file) throws IOException {
    FileCopy copy;
    try {
      copy = hangs.call(() -> directory.copies().create(file));
    } catch (Throwable e) {
      index.unclaim(file);
      throw e;
    }
    index.written(file, null);
    room.noteWritten(file);
    return copy;
  }

  private void expect(FileCopy copy, long offset, List<BlockId> blocks) throws IOException {
    for (BlockId id : copy.replacedBy(offset, blocks)) {
      hangs.run(id, () -> copy.remove(id));
    }
    directory.copies().expect(copy, offset, blocks);
  }

  /**
   * Finalizes fully written copies to which other processes, including earlier ones, contributed.
   */
  void completeCopies() throws IOException {
    for (FileCopy copy : directory.copies().all()) {
      if (copy.isAllThere()) {
        copy.complete();
      }
    }
  }

  private void writeClaimed(BlockId id, PagedBytes content, @Nullable Hold hold)
      throws IOException {
    CacheDirectory.Written written = null;
    try {
      List<ByteBuffer> bytes = content.buffers();
      ByteBuffer tail = BlockFormat.tail(namespace, id, bytes);
      boolean toBePinned = hold != null && hold.pinned();
      written = hangs.call(id, () -> directory.write(id, bytes, tail, toBePinned));
    } catch (IOException e) {
      throw room.explain(id, e);
    } finally {
      if (written == null) {
        index.unclaim(id);
      }
    }
    counters.bytesStored.add(id.length());
    index.written(id, hold);
    if (written.pinned()) { // perhaps by another process
      index.pinned(id);
    }
    if (written.plain()) {
      index.plain(id);
    }
    room.noteWritten(id);
  }

  /**
   * Reserves space, evicting as needed. The limit is computed only once, so that a disk that frees
   * space lazily does not cause the whole cache to be evicted.
   */
  private DiskIndex.Claim makeRoom(CacheUnit id, boolean must) throws IOException {
    long limit = room.limit();
    boolean evicted = false;
    DiskIndex.Claim claim = index.claim(id, limit, room.filesMax(), must);
    while (claim == DiskIndex.Claim.EVICT_FIRST && evictNext()) {
      evicted = true;
      claim = index.claim(id, limit, room.filesMax(), must);
    }
    if (claim == DiskIndex.Claim.GRANTED && evicted && room.isFull(id)) {
      index.unclaim(id);
      return DiskIndex.Claim.REFUSED;
    }
    return claim;
  }

  /** Evicts the next victim; returns false if there is none. */
  private boolean evictNext() throws IOException {
    CacheUnit next = index.takeVictim();
    if (next == null) {
      return false;
    }
    boolean stays = true;
    try {
      switch (hangs.call(() -> directory.deleteUnpinned(next))) {
        case KEPT -> index.pinned(next); // pinned by another process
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
    deletingAll.readLock().lock();
    try {
      long limit = room.limit();
      boolean more = true;
      while (more && (index.bytes() > limit || index.files() > room.filesMax())) {
        more = evictNext();
      }
    } finally {
      deletingAll.readLock().unlock();
    }
  }

  /** Deletes the block even if it is held; returns whether it was cached. */
  boolean evict(BlockId id) throws IOException {
    return changing(
        () -> {
          FileCopy copy = directory.copies().having(id);
          boolean wasInFile = copy != null && takeFrom(copy, id);
          return delete(id) || wasInFile;
        });
  }

  /** Deletes a block's own file; returns whether it existed. */
  private boolean delete(BlockId id) throws IOException {
    index.takeOut(id);
    boolean stays = true;
    try {
      boolean was = hangs.call(id, () -> directory.delete(id));
      stays = false;
      return was;
    } finally {
      index.deletionEnded(id, stays);
    }
  }

  /** Removes a block from a whole-file copy, and deletes the copy with its last block. */
  private boolean takeFrom(FileCopy copy, BlockId id) throws IOException {
    index.takeOut(copy.file());
    boolean stays = true;
    try {
      hangs.run(id, () -> copy.remove(id));
      if (copy.isEmpty()) {
        hangs.call(() -> directory.copies().delete(copy.file()));
        stays = false;
      }
      return true;
    } catch (NoSuchFileException e) {
      directory.copies().forget(copy);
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
  boolean hold(BlockId id, Hold hold) throws IOException {
    if (!deletingAll.readLock().tryLock()) {
      return false;
    }
    try {
      return holdKnown(id, hold);
    } finally {
      deletingAll.readLock().unlock();
    }
  }

  private boolean holdKnown(BlockId id, Hold hold) throws IOException {
    FileCopy copy = directory.copies().having(id);
    if (copy != null && holdCopy(copy, hold) && copy.has(id)) {
      return true;
    }
    // hold first, so that it is not evicted after the check below
    if (!index.hold(id, hold.job())) {
      return false;
    }
    boolean there = hangs.call(id, () -> hold.pinned() ? directory.pin(id) : directory.has(id));
    if (!there) {
      index.gone(id);
      return false;
    }
    if (hold.pinned()) {
      index.pinned(id);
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
      for (int shard = 0; shard < DirectoryScan.SHARDS; shard++) {
        for (BlockId id : named(directory.pathOf(shard), CacheDirectory::blockNamed)) {
          hangs.call(id, () -> directory.delete(id));
        }
      }
      for (WholeFile file : named(directory.copies().root(), FileCopies::named)) {
        hangs.call(() -> directory.copies().delete(file));
      }
    } finally {
      deletingAll.writeLock().unlock();
    }
  }

  /**
   * Takes the exclusive lock in short attempts, because a waiting thread blocks all shared lockers
   * and a current holder may be hung.
   */
  private void lockAll() throws IOException {
    try {
      for (int attempt = 0; attempt < LOCK_ATTEMPTS; attempt++) {
        if (deletingAll
            .writeLock()
            .tryLock(HangWatch.OPERATION_MAX.toMillis(), TimeUnit.MILLISECONDS)) {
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
  private <U> List<U> named(Path in, Function<String, @Nullable U> parse) throws IOException {
    return hangs.call(() -> CacheDirectory.filesOf(in)).stream()
        .map(path -> parse.apply(path.getFileName().toString()))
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
    for (int shard = 0; shard < DirectoryScan.SHARDS; shard++) {
      for (BlockId id : named(directory.pathOf(shard), CacheDirectory::blockNamed)) {
        boolean was = hangs.call(id, () -> CacheDirectory.unpin(directory.pathOf(id)));
        bytes += index.unpinned(id) || was ? id.length() : 0;
      }
    }
    for (WholeFile file : named(directory.copies().root(), FileCopies::named)) {
      boolean was = hangs.call(() -> directory.copies().unpin(file));
      bytes += index.unpinned(file) || was ? file.length() : 0;
    }
    return bytes;
  }
}
