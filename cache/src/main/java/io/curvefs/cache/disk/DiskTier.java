package io.curvefs.cache.disk;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.cache.BlockId;
import io.curvefs.cache.CacheFullException;
import io.curvefs.cache.CacheUnit;
import io.curvefs.cache.Hold;
import io.curvefs.cache.TierCounters;
import io.curvefs.cache.TierRoom;
import io.curvefs.cache.TierStatistics;
import io.curvefs.cache.WholeFile;
import io.curvefs.cache.page.PagePool;
import io.curvefs.cache.page.PagedBytes;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.atomic.LongAdder;
import java.util.function.LongSupplier;
import java.util.function.ToLongFunction;
import org.jspecify.annotations.Nullable;

/**
 * Blocks as checksummed files in one or more directories, which may be shared with other processes
 * and survive a restart. Thread-safe. Every byte served was checked against its checksum; a damaged
 * file is deleted and counts as a miss. Nothing is synced to disk, for what a crash tears is found
 * out.
 *
 * <p>Errors of a disk never reach the reader. After several in a row its directory is out of
 * service, for reading and for writing separately, and tried again after a while; its share of the
 * blocks goes to the others meanwhile. So is a directory whose disk does not answer: the threads
 * that are waiting for it then wait on, all others go past it. Processes that use a directory for
 * the same file system share its blocks and keep its limits together.
 */
public final class DiskTier implements AutoCloseable {
  /** How long after the start {@link #room} waits to know what earlier processes left behind. */
  static final Duration COMPLETE_MAX = Duration.ofSeconds(30);

  /** By then a directory that could not be opened at the start was tried again. */
  private static final Duration MISSING_MAX = Duration.ofSeconds(45);

  private final DiskStores stores;
  private final InstantSource clock;
  private final Instant opened;

  private final TierCounters counters;

  /** The spare room of the disk that a directory is on. */
  @FunctionalInterface
  interface FreeSpaces {
    SpareRoom of(Path directory) throws IOException;
  }

  private DiskTier(DiskStores stores, TierCounters counters, InstantSource clock) {
    this.stores = stores;
    this.counters = counters;
    this.clock = clock;
    this.opened = clock.instant();
  }

  /**
   * Opens the tier; blocks of earlier runs are served at once and counted as a look through the
   * directories, in the background, finds them.
   *
   * @param pool where the pages of what is read come from
   * @param clock when to try a failed disk again, and to go on without a look that does not end
   * @throws IOException with a message for the user, if a directory is a symbolic link, or belongs
   *     to or is writable by another user; not if its disk fails
   */
  public static DiskTier open(DiskTierOptions options, PagePool pool, InstantSource clock)
      throws IOException {
    return open(
        options,
        pool,
        clock,
        System::nanoTime,
        directory ->
            SpareRoom.of(
                Files.getFileStore(directory), options.freeRatioMin(), options.freeBytesMin()));
  }

  /**
   * @param nanoTime what tells how long the disk takes
   */
  static DiskTier open(
      DiskTierOptions options,
      PagePool pool,
      InstantSource clock,
      LongSupplier nanoTime,
      FreeSpaces freeSpaces)
      throws IOException {
    TierCounters counters = new TierCounters();
    DiskStores stores =
        DiskStores.open(
            options.directories(),
            options.retryAfter(),
            nanoTime,
            counters.errors::increment,
            path -> {
              CacheDirectory directory = CacheDirectory.open(path, options.namespace());
              SpareRoom freeSpace = freeSpaces.of(directory.root());
              return new DiskStore(options, directory, pool, clock, nanoTime, freeSpace, counters);
            });
    return new DiskTier(stores, counters, clock);
  }

  /** Directories that cannot be used now, each with the reason; they are tried again. */
  public Map<Path, String> leftOut() {
    return stores.leftOut();
  }

  /**
   * Whether the thread has been waiting for a disk for so long that nobody should wait for it: the
   * directory is out of service then.
   */
  public boolean isStuck(Thread thread) {
    return stores.all().stream().anyMatch(store -> store.isStuck(thread));
  }

  /**
   * The directories, the block's first choice first: the one that keeps its file whole, or else
   * that of {@link Rendezvous}.
   */
  private List<DiskStore> ranked(BlockId id) {
    List<DiskStore> ranked = stores.ranked(id);
    for (DiskStore store : stores.all()) {
      if (ranked.size() > 1 && store.expects(id)) {
        ranked = new ArrayList<>(ranked);
        ranked.remove(store);
        ranked.add(0, store);
      }
    }
    return ranked;
  }

  /**
   * Keeps a file whole from now on, if it is worth that and there is room: what comes of its blocks
   * goes into one plain file. Repeatable, also with more of its blocks.
   *
   * @param blocks that follow each other in the file from an offset on
   * @param must whether all that is not held has to make room for it
   * @return whether it is kept
   */
  @CanIgnoreReturnValue
  public boolean keepWhole(WholeFile file, long offset, List<BlockId> blocks, boolean must) {
    if (file.length() < WholeFile.BYTES_MIN || blocks.isEmpty()) {
      return false;
    }
    List<DiskStore> ranked =
        new ArrayList<>(stores.all().stream().filter(s -> s.keeps(file)).toList());
    ranked.addAll(stores.ranked(new BlockId(file.id(), 0, 1)));
    for (DiskStore store : ranked) {
      if (store.keepWhole(file, offset, blocks, must)) {
        return true;
      }
    }
    return false;
  }

  /**
   * Moves what is there of these blocks into the files that are kept whole and miss them. A file
   * that gets a pinned block is pinned.
   *
   * @throws IOException if that fails; what is left stays where it is
   */
  public void moveIn(List<BlockId> blocks) throws IOException {
    for (BlockId id : blocks) {
      DiskStore keeper = missing(id);
      if (keeper != null) {
        moveInto(keeper, id, content -> keeper.write(id, content));
      }
    }
  }

  /** The directory that keeps the block's file whole and does not have the block there yet. */
  private @Nullable DiskStore missing(BlockId id) {
    for (DiskStore store : stores.all()) {
      if (store.misses(id)) {
        return store;
      }
    }
    return null;
  }

  @FunctionalInterface
  private interface Storing {
    void store(PagedBytes content) throws IOException;
  }

  /** Whether the block was there, and so was moved. */
  private boolean moveInto(DiskStore keeper, BlockId id, Storing storing) throws IOException {
    PagedBytes content = contains(id) ? load(id, 0, id.length()) : null;
    if (content == null) {
      return false;
    }
    try {
      storing.store(content);
    } finally {
      content.release();
    }
    if (keeper.has(id)) { // else it was dropped
      for (DiskStore store : stores.all()) {
        if (store != keeper && (!store.isPinned(id) || keeper.writer().pin(id))) {
          store.evict(id);
        }
      }
    }
    return true;
  }

  /**
   * The plain file with the content of a file that is kept whole, once all of it is there, or of a
   * block shorter than such files, once it was written or read here; null: there is none. It may be
   * deleted at any moment; who has opened it reads on.
   */
  public @Nullable Path plain(CacheUnit unit) {
    for (DiskStore store : stores.all()) {
      Path plain = store.plain(unit);
      if (plain != null) {
        return plain;
      }
    }
    return null;
  }

  /**
   * The content with a reference for the caller, or null.
   *
   * @throws IOException only for want of pages, or when interrupted while waiting for them
   */
  public @Nullable PagedBytes read(BlockId id) throws IOException {
    PagedBytes content = load(id, 0, id.length());
    counters.read(content != null, id.length());
    return content;
  }

  /**
   * Fills {@code dst} with the bytes at {@code offset} of the block, or leaves it as it is and
   * returns false. Reads little more from disk than these bytes.
   *
   * @throws IOException only for want of pages, or when interrupted while waiting for them
   */
  public boolean readRange(BlockId id, int offset, ByteBuffer dst) throws IOException {
    int length = dst.remaining();
    Objects.checkFromIndexSize(offset, length, id.length());
    int from = offset / BlockFormat.PIECE_BYTES * BlockFormat.PIECE_BYTES;
    int pieces = (offset + length - from + BlockFormat.PIECE_BYTES - 1) / BlockFormat.PIECE_BYTES;
    int to = Math.min(id.length(), from + pieces * BlockFormat.PIECE_BYTES);
    PagedBytes content = load(id, from, to - from);
    counters.read(content != null, length);
    if (content == null) {
      return false;
    }
    content.copyTo(offset - from, dst, length);
    content.release();
    return true;
  }

  /**
   * Asks the first directory in service, where other processes would put the block too, and those
   * that have got it while others were out of service.
   */
  private @Nullable PagedBytes load(BlockId id, int from, int length) throws IOException {
    boolean first = true;
    List<DiskStore> ranked = ranked(id);
    for (DiskStore store : ranked) {
      if (store.isReadable() && (first || store.mayHave(id))) {
        first = false;
        PagedBytes content = store.load(id, from, length);
        if (content != null) {
          return content;
        }
      }
    }
    if (!ranked.isEmpty()) {
      ranked.get(0).missed(id);
    }
    return null;
  }

  /**
   * Takes a block to be written in the background, unless too much waits already, or the tier is
   * full of blocks that are worth more. Never blocks.
   */
  public void offer(BlockId id, PagedBytes content) {
    List<DiskStore> ranked = ranked(id);
    ranked.stream()
        .filter(DiskStore::isWritable)
        .findFirst()
        .or(() -> ranked.stream().findFirst()) // it counts what it drops
        .ifPresent(store -> store.offer(id, content));
  }

  /** Like {@link #offer}, but on the calling thread. Returns whether the block is on disk now. */
  public boolean write(BlockId id, PagedBytes content) {
    ranked(id).stream()
        .filter(DiskStore::isWritable)
        .findFirst()
        .ifPresent(store -> store.write(id, content));
    return contains(id);
  }

  /**
   * Writes the block unless it is there, and holds it; returns when that is done. The caller keeps
   * its own reference. A directory that is full or fails passes the block on to the next one.
   *
   * @throws CacheFullException if only blocks that are held could make room
   * @throws IOException if no disk takes it
   */
  public void store(BlockId id, PagedBytes content, Hold hold) throws IOException {
    atFirstThatTakes(id, store -> store.store(id, content, hold));
  }

  /** Refuses a block that {@link #store} would refuse, before it is loaded in vain. */
  public void requireRoom(BlockId id) throws IOException {
    atFirstThatTakes(id, store -> store.requireRoom(id));
  }

  @FunctionalInterface
  private interface Attempt {
    void at(DiskStore store) throws IOException;
  }

  /** A directory that fails keeps none of the others from its turn. */
  private void atEach(Attempt attempt) throws IOException {
    IOException failure = null;
    for (DiskStore store : stores.all()) {
      try {
        attempt.at(store);
      } catch (IOException e) {
        failure = e;
      }
    }
    if (failure != null) {
      throw failure;
    }
  }

  private void atFirstThatTakes(BlockId id, Attempt attempt) throws IOException {
    IOException failure = null;
    for (DiskStore store : ranked(id)) {
      try {
        attempt.at(store);
        return;
      } catch (CacheFullException e) {
        failure = e; // the one that names the remedy
      } catch (IOException e) {
        failure = failure instanceof CacheFullException ? failure : e;
      }
    }
    throw failure != null ? failure : new IOException("no cache directory can be used");
  }

  /**
   * Holds a block that is there.
   *
   * @return whether it is, and so is held now
   */
  public boolean hold(BlockId id, Hold hold) {
    DiskStore keeper = missing(id);
    if (keeper != null) {
      try {
        return moveInto(keeper, id, content -> keeper.store(id, content, hold));
      } catch (IOException e) {
        return false; // who then stores it is told why
      }
    }
    return ranked(id).stream().anyMatch(store -> store.hold(id, hold));
  }

  /** Whether the block is held or pinned in a directory that {@link #room} counts. */
  public boolean isHeld(BlockId id) {
    return stores.all().stream().anyMatch(store -> store.isHeld(id));
  }

  /**
   * Ends what a warmup job holds of the block, or of the file that is kept whole and has it.
   *
   * @return whether others hold the block, or have it pinned
   */
  public boolean keepsWithout(BlockId id, int job) throws IOException {
    boolean kept = false;
    for (DiskStore store : stores.all()) {
      kept |= store.keepsWithout(id, job);
    }
    return kept;
  }

  /** Ends the holds of a warmup job, but not its pins. */
  public void release(int job) {
    stores.all().forEach(store -> store.release(job));
  }

  /**
   * Deletes the block's file, held or not, from every directory that has it.
   *
   * @return whether there was one
   * @throws IOException if one of them could not delete it or is out of service
   */
  public boolean evict(BlockId id) throws IOException {
    List<Boolean> were = new ArrayList<>();
    atEach(store -> were.add(store.evict(id)));
    return were.contains(true);
  }

  /**
   * What the directories in service can take now. Waits until their blocks are known, but not
   * longer than until {@link #COMPLETE_MAX} after the start, however often it is asked.
   */
  public TierRoom room() {
    TierRoom sum = TierRoom.NONE;
    try {
      for (DiskStore store : stores.all()) {
        store.watch().awaitComplete(completeWait());
        TierRoom room = store.room();
        sum =
            new TierRoom(
                sum.bytesMax() + room.bytesMax(),
                sum.bytesUsed() + room.bytesUsed(),
                sum.bytesHeld() + room.bytesHeld());
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
    return sum;
  }

  /** Most blocks that the directories in service hold. */
  public long blocksMax() {
    return sum(DiskStore::filesMax);
  }

  /** Whether the room of a file that is kept whole is held or pinned, also for blocks to come. */
  public boolean holdsWhole(WholeFile file) {
    return stores.all().stream().anyMatch(store -> store.holdsWhole(file));
  }

  /** Of these, blocks that are held or pinned. */
  public long blocksHeld() {
    return sum(DiskStore::heldFiles);
  }

  /**
   * Whether all directories were looked through since the start. One that could not be opened then
   * is waited for until it was tried again.
   */
  public boolean isKnown() {
    boolean mayBeMissing = Duration.between(opened, clock.instant()).compareTo(MISSING_MAX) < 0;
    return (stores.areAllOpen() || !mayBeMissing)
        && stores.all().stream().allMatch(store -> store.watch().isComplete());
  }

  private Duration completeWait() {
    Duration left = COMPLETE_MAX.minus(Duration.between(opened, clock.instant()));
    boolean clockWentBack = left.compareTo(COMPLETE_MAX) > 0;
    return left.isNegative() || clockWentBack ? Duration.ZERO : left;
  }

  /** Whether the block's file is there and whole, as far as can be told without reading it. */
  public boolean contains(BlockId id) {
    return ranked(id).stream().anyMatch(store -> store.has(id));
  }

  /**
   * Waits until all blocks offered before are written or dropped.
   *
   * @return false if that took longer than {@code waitMax}
   */
  public boolean awaitWrites(Duration waitMax) throws InterruptedException {
    boolean done = true;
    for (DiskStore store : stores.all()) {
      done &= store.awaitWrites(waitMax);
    }
    return done;
  }

  /**
   * Deletes every block of the namespace, pinned or not, and forgets what waits to be written.
   *
   * @throws IOException if some could not be deleted
   */
  public void dropAll() throws IOException {
    atEach(DiskStore::deleteAll);
  }

  /**
   * Ends all pins, those of other processes included: what was pinned is the next to make room.
   *
   * @return bytes that were pinned
   * @throws IOException if some may still be pinned
   */
  public long unpinAll() throws IOException {
    LongAdder bytes = new LongAdder();
    atEach(store -> bytes.add(store.unpinAll()));
    return bytes.sum();
  }

  /** A snapshot; blocks and bytes are what this process knows of. */
  public TierStatistics statistics() {
    return counters.snapshot(sum(DiskStore::files), sum(DiskStore::bytes));
  }

  private long sum(ToLongFunction<DiskStore> figure) {
    return stores.all().stream().mapToLong(figure).sum();
  }

  /** Stops the background work; what waits to be written is written if that is quickly done. */
  @Override
  public void close() {
    stores.close();
  }

  /** Its directories, for tests. */
  DiskStores stores() {
    return stores;
  }
}
