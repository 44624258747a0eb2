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
 * Writes, evicts and pins the files of one directory, within its limits. Any number of threads may
 * write at once: each first claims the room it needs. Thread-safe.
 */
final class BlockWriter {
  /** Those who write or delete get through in between. */
  private static final int LOCK_ATTEMPTS = 24;

  private final CacheDirectory directory;
  private final DiskIndex index;
  private final HangWatch hangs;
  private final DirectoryRoom room;
  private final UUID namespace;
  private final TierCounters counters;

  /** Taken for reading while a file is written or deleted, for writing while all are deleted. */
  private final ReadWriteLock deletingAll = new ReentrantReadWriteLock();

  /** Grows when all is deleted: what was offered before is not written any more. */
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
   * Refuses a block that could not be held here.
   *
   * @throws CacheFullException if only blocks that are held could make room, and none is set aside
   */
  void requireRoom(BlockId id) throws IOException {
    if (directory.copies().expecting(id) == null
        && !index.canHaveRoom(id, room.limit(), room.filesMax())) {
      throw new CacheFullException(room.whyFull(id));
    }
  }

  /** Writes or deletes files, but not while all are deleted. */
  private boolean changing(HangWatch.Question<Boolean, IOException> change) throws IOException {
    deletingAll.readLock().lock();
    try {
      return change.ask();
    } finally {
      deletingAll.readLock().unlock();
    }
  }

  /** To be handed to {@link #write}. */
  long generation() {
    return generation;
  }

  /**
   * Writes the block unless it is there, or others are worth more.
   *
   * @param offeredIn the generation in which the block was offered
   * @return whether the block is there now
   */
  boolean write(BlockId id, PagedBytes content, long offeredIn) throws IOException {
    return changing(() -> offeredIn == generation && put(id, content, null));
  }

  /**
   * Writes the block unless it is there, and holds it.
   *
   * @throws CacheFullException if only blocks that are held could make room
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
   * Adds the block to a file that is kept whole, for which there is room already.
   *
   * @return false if that is gone, or may be in a moment, or has to begin anew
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
        copy.complete(); // not watched: to bring all to the device may take long
      }
    } catch (NoSuchFileException e) {
      if (!isThere(copy)) {
        return false;
      } // else another process has just completed it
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

  /** Whether the block is here and pinned, be it by another process. */
  boolean isPinned(BlockId id) throws IOException {
    FileCopy copy = directory.copies().having(id);
    return hangs.call(id, () -> copy == null ? directory.isPinned(id) : copy.isPinned());
  }

  /** Pins a block that is believed to be there; false: it is not. */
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

  /** Whether a file that was kept whole still is; that it is not is noted. */
  private boolean isThere(FileCopy copy) throws IOException {
    boolean there = hangs.call(copy::isThere);
    if (!there) {
      forget(copy);
    }
    return there;
  }

  /** Notes that a file that was kept whole is gone. */
  void forget(FileCopy copy) {
    directory.copies().forget(copy);
    index.gone(copy.file());
  }

  /**
   * Makes room for a file that is to be kept whole, and says which blocks come where.
   *
   * @param blocks that follow each other from an offset on
   * @param must whether all that is not held has to make room for it
   * @return whether it is kept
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

  /** Null: there is no room for it. */
  private @Nullable FileCopy findOrCreate(WholeFile file, boolean must) throws IOException {
    FileCopy known = directory.copies().find(file);
    if (known != null && isThere(known)) {
      return known;
    }
    return switch (makeRoom(file, must)) {
      case REFUSED, EVICT_FIRST -> null;
      case KNOWN -> directory.copies().find(file); // another thread was faster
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

  /** Completes files of which other processes, earlier ones too, have written a part. */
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
   * Claims room, evicting what is needed for it. That is reckoned once: a disk that does not give
   * space back at once must not cost everything that is cached.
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

  /** Whether there was something to evict. */
  private boolean evictNext() throws IOException {
    CacheUnit next = index.takeVictim();
    if (next == null) {
      return false;
    }
    boolean stays = true;
    try {
      switch (hangs.call(() -> directory.deleteUnpinned(next))) {
        case KEPT -> index.pinned(next); // by another process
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

  /** Evicts what exceeds the limits: of an earlier run, or because others use the disk. */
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

  /** Deletes the block, held or not; whether it was there. */
  boolean evict(BlockId id) throws IOException {
    return changing(
        () -> {
          FileCopy copy = directory.copies().having(id);
          boolean wasInFile = copy != null && takeFrom(copy, id);
          return delete(id) || wasInFile;
        });
  }

  /** Deletes the file that a block has of its own; whether there was one. */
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

  /** The file that was kept whole goes with its last block. */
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
   * Holds a block that is believed to be there.
   *
   * @return false if it is not, or may be gone in a moment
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
    if (!index.hold(id, hold.job())) { // first, so that it is not evicted between the two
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

  /** Who waits for this lock keeps all others waiting: not long at once, for one may be stuck. */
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

  /** What the files of a sub-directory are named after, whoever has written them. */
  private <U> List<U> named(Path in, Function<String, @Nullable U> parse) throws IOException {
    return hangs.call(() -> CacheDirectory.filesOf(in)).stream()
        .map(path -> parse.apply(path.getFileName().toString()))
        .filter(Objects::nonNull)
        .toList();
  }

  /**
   * Ends all pins, those of other processes included; what was pinned is the next to go.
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
