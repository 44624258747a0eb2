package io.curvefs.client.file.volume;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.client.file.FileIo;
import io.curvefs.client.meta.Attributes;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.BlockExtent;
import io.curvefs.proto.FileChunks;
import io.curvefs.proto.IndexedChunk;
import io.curvefs.proto.Inode;
import io.curvefs.proto.ReadReply;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.slice.ChunkLayout;
import io.curvefs.space.BlockRange;
import io.curvefs.space.VolumeLayout;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.function.LongPredicate;
import java.util.function.LongSupplier;

/**
 * Caches the committed block map and length of one file, all at one data version, with the time
 * each chunk was requested. Blocks freed after a request are quarantined, so a caller must finish
 * using a mapping before the quarantine period has passed. Thread-safe.
 */
final class BlockMapCache {
  private static final int CHUNKS_PER_REQUEST = 16;

  /** Keeps a write intent below 4 KiB. */
  private static final int NEAR_RUNS_MAX = 128;

  /** Maximum consecutive fetches that concurrent changes may invalidate. */
  private static final int FETCH_ATTEMPTS_MAX = 20;

  /** Number of blocks in a chunk. */
  static final int CHUNK_BLOCKS = ChunkLayout.CHUNK_BYTES / VolumeLayout.BLOCK_BYTES;

  private final VolumeMetadataClient meta;
  private final InodeId inode;
  private final BlockMapTtl freshness;
  private final Scheduler scheduler;
  private final LongSupplier nanoTime;

  /** The requests in flight, by their first chunk. */
  private final Map<Integer, CompletableFuture<Boolean>> fetches = new ConcurrentHashMap<>();

  /** Negative if nothing is cached. */
  @GuardedBy("this")
  private long dataVersion = -1;

  /** See {@link VolumeMetadataClient#history}. */
  @GuardedBy("this")
  private long history;

  /** The file's length at that version. */
  @GuardedBy("this")
  private long length;

  /**
   * The file's length when this mount overwrote its entire last block, while that write is
   * uncommitted; otherwise negative.
   */
  @GuardedBy("this")
  private long lengthWrittenOver = -1;

  @GuardedBy("this")
  private final BlockRunMap runs = new BlockRunMap();

  /** The time at which each cached chunk was requested, on the monotonic clock. */
  @GuardedBy("this")
  private final Map<Integer, Long> requestedAt = new HashMap<>();

  /** The first version that was cached, or that of this mount's latest change. */
  @GuardedBy("this")
  private long ownVersion = -1;

  /** Incremented by each {@link #invalidate}, so that responses to earlier requests are ignored. */
  @GuardedBy("this")
  private long invalidations;

  @GuardedBy("this")
  private long invalidatedAt;

  /** The version for which the cache was invalidated, until it is filled again; otherwise -1. */
  @GuardedBy("this")
  private long awaitedVersion = -1;

  BlockMapCache(
      VolumeMetadataClient meta,
      InodeId inode,
      BlockMapTtl freshness,
      Scheduler scheduler,
      LongSupplier nanoTime) {
    this.scheduler = scheduler;
    this.meta = meta;
    this.inode = inode;
    this.freshness = freshness;
    this.nanoTime = nanoTime;
    this.invalidatedAt = nanoTime.getAsLong();
    this.history = meta.history();
  }

  /**
   * A data version of the file and its length.
   *
   * @param length the file's length; bytes past it on the device are invalid
   */
  record FileVersion(long dataVersion, long length) {}

  /**
   * The volume locations of a range of file blocks.
   *
   * @param requestedAt the earliest request time of the mappings used
   * @param validBytes the number of valid file bytes in the blocks; bytes past the end of the file
   *     are stale, unless this mount has since written the last block
   */
  record BlockMapping(
      List<BlockRun> runs, long requestedAt, FileVersion version, long validBytes) {}

  /**
   * Maps a whole range, including holes. Fetches mappings that are missing or too old for a read.
   */
  BlockMapping locate(long from, long to) throws ErrorCodeException {
    return locate(from, to, freshness::isFresh);
  }

  /** Maps one block; the result may be a hole. */
  BlockRun at(long block) throws ErrorCodeException {
    return locate(block, block + 1).runs().get(0);
  }

  /** Like {@link #locate}, with mappings fresh enough to start a write now. */
  BlockMapping locateToWrite(long from, long to) throws ErrorCodeException {
    return locate(from, to, freshness::mayChange);
  }

  /**
   * Like {@link #locate}, for a caller that checks the file's version after it has read the blocks.
   */
  BlockMapping locateAtAnyAge(long from, long to) throws ErrorCodeException {
    return locate(from, to, at -> true);
  }

  private BlockMapping locate(long from, long to, LongPredicate isFresh) throws ErrorCodeException {
    for (int tries = 0; tries < FETCH_ATTEMPTS_MAX; tries++) {
      int missing;
      synchronized (this) {
        missing = firstMissing(from, to, isFresh);
        if (missing < 0) {
          long oldest = Long.MAX_VALUE;
          for (int chunk = chunkOf(from); chunk <= chunkOf(to - 1); chunk++) {
            oldest = Math.min(oldest, Objects.requireNonNull(requestedAt.get(chunk)));
          }
          return new BlockMapping(
              runs.within(from, to), oldest, new FileVersion(dataVersion, length), validBytes());
        }
      }
      fetch(missing, Math.max(CHUNKS_PER_REQUEST, chunkOf(to - 1) - missing + 1));
    }
    throw FileIo.keepsChanging(inode);
  }

  @GuardedBy("this")
  private long validBytes() {
    long block = VolumeLayout.BLOCK_BYTES;
    return length == lengthWrittenOver ? (length + block - 1) / block * block : length;
  }

  /**
   * Records that this mount has overwritten the file's entire last block and not yet committed it.
   */
  synchronized void markLastBlockOverwritten(long ofLength) {
    lengthWrittenOver = ofLength;
  }

  /** Records that the uncommitted writes are going to be written again. */
  synchronized void onWritesRestarted() {
    lengthWrittenOver = -1;
  }

  /** Resets the cache after this mount's uncommitted writes were lost. */
  synchronized void onWritesLost() {
    lengthWrittenOver = -1;
    invalidate();
  }

  /**
   * Returns the version of the cached mappings, regardless of age. Fetches one if nothing is
   * cached.
   */
  FileVersion version() throws ErrorCodeException {
    for (int tries = 0; tries < FETCH_ATTEMPTS_MAX; tries++) {
      synchronized (this) {
        if (!requestedAt.isEmpty()) {
          return new FileVersion(dataVersion, length);
        }
      }
      fetch(0, CHUNKS_PER_REQUEST);
    }
    throw FileIo.keepsChanging(inode);
  }

  /**
   * Returns whether a version that this mount has not made was cached since the last call. The
   * caller holds the ordering lock, so that no change of its own is in flight.
   */
  synchronized boolean takeChangedByOthers() {
    boolean isChanged = ownVersion < dataVersion;
    ownVersion = Math.max(ownVersion, dataVersion);
    return isChanged;
  }

  /** Records this mount's truncation or hole. */
  synchronized void onOwnChange(Attributes after) {
    ownVersion = after.dataVersion();
  }

  /** Whether mappings are cached, and are of this version. */
  synchronized boolean isAt(FileVersion version) {
    return !requestedAt.isEmpty() && version.dataVersion == dataVersion && version.length == length;
  }

  /** Returns the cached blocks near a block that is being overwritten, for its write intent. */
  synchronized List<BlockRange> blocksNear(long block) {
    return blocksNear(runs, block);
  }

  static List<BlockRange> blocksNear(BlockRunMap runs, long block) {
    return BlockRun.ranges(runs.around(block, CHUNKS_PER_REQUEST * CHUNK_BLOCKS, NEAR_RUNS_MAX));
  }

  private static int chunkOf(long block) {
    return (int) (block / CHUNK_BLOCKS);
  }

  /** Splits runs at chunk boundaries. */
  static List<BlockRun> splitAtChunks(List<BlockRun> runs) {
    List<BlockRun> cut = new ArrayList<>();
    for (BlockRun run : runs) {
      for (long at = run.fileBlock(); at < run.end(); ) {
        long end = Math.min(run.end(), (at / CHUNK_BLOCKS + 1) * CHUNK_BLOCKS);
        cut.add(run.part(at, end));
        at = end;
      }
    }
    return cut;
  }

  @GuardedBy("this")
  private int firstMissing(long from, long to, LongPredicate isFresh) {
    long latest = meta.history();
    if (latest != history) { // the blocks may be free now, and the version may be older
      history = latest;
      invalidate();
      dataVersion = -1;
      ownVersion = -1;
      awaitedVersion = -1;
    }
    for (int chunk = chunkOf(from); chunk <= chunkOf(to - 1); chunk++) {
      Long at = requestedAt.get(chunk);
      if (at == null || !isFresh.test(at)) {
        return chunk;
      }
    }
    return -1;
  }

  /**
   * Sends a request, or waits for the one that is in flight. The kernel writes back a mapping with
   * hundreds of threads, which all miss after another mount's commit.
   */
  private void fetch(int first, int count) throws ErrorCodeException {
    CompletableFuture<Boolean> own = new CompletableFuture<>();
    CompletableFuture<Boolean> running = fetches.putIfAbsent(first, own);
    if (running != null) {
      await(running);
      return;
    }
    try {
      request(first, count);
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.EINTR) { // only this caller was killed
        own.completeExceptionally(e);
      }
      throw e;
    } finally {
      fetches.remove(first);
      own.complete(true);
    }
  }

  private void await(CompletableFuture<Boolean> fetch) throws ErrorCodeException {
    try {
      scheduler.await(fetch);
    } catch (ExecutionException e) {
      throw (ErrorCodeException) Objects.requireNonNull(e.getCause());
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new ErrorCodeException(ErrorCode.EINTR);
    }
  }

  private void request(int first, int count) throws ErrorCodeException {
    long before;
    synchronized (this) {
      before = invalidations;
    }
    long at = nanoTime.getAsLong();
    ReadReply reply = meta.chunks(inode, first, count);
    if (reply.getInodesCount() == 0) {
      throw new ErrorCodeException(ErrorCode.ESTALE);
    }
    synchronized (this) {
      if (before == invalidations) {
        Inode now = reply.getInodes(0);
        FileVersion version = new FileVersion(now.getDataVersion(), now.getLength());
        store(version, reply.getChunksList(), first, first + count, at);
      }
    }
  }

  /**
   * Invalidates the cache if it is older than the given version, whichever mount changed the file.
   * A request that was sent after the first call for a version includes it, so further calls leave
   * that request valid.
   */
  synchronized void invalidateIfOlderThan(long version) {
    if (version > dataVersion && version != awaitedVersion) {
      awaitedVersion = version;
      invalidate();
    }
  }

  /** Invalidates the cache if this mount has seen attributes with a newer data version. */
  void invalidateIfOutdated() {
    Attributes last = meta.lastSeen(inode);
    if (last != null) {
      invalidateIfOlderThan(last.dataVersion());
    }
  }

  /**
   * Caches the chunks returned by an open, unless the cache was invalidated after their request: a
   * read in progress may rely on a newer version, and would return zeros past the older length.
   *
   * @param at the time of the request, or earlier
   */
  synchronized void opened(Attributes attributes, FileChunks chunks, long at) {
    if (invalidations == 0 || at - invalidatedAt >= 0) {
      FileVersion version = new FileVersion(attributes.dataVersion(), attributes.length());
      store(version, chunks.getChunksList(), 0, chunks.getChunksKnown(), at);
    }
  }

  @GuardedBy("this")
  private void store(
      FileVersion version, List<IndexedChunk> chunks, int first, int endChunk, long at) {
    if (version.dataVersion < dataVersion) {
      return; // outdated response
    }
    if (version.dataVersion > dataVersion) {
      invalidate();
      dataVersion = version.dataVersion;
    }
    awaitedVersion = -1;
    length = version.length;
    ownVersion = ownVersion < 0 ? dataVersion : ownVersion;
    runs.remove((long) first * CHUNK_BLOCKS, (long) endChunk * CHUNK_BLOCKS);
    for (int index = first; index < endChunk; index++) {
      requestedAt.put(index, at);
    }
    for (IndexedChunk chunk : chunks) {
      for (BlockExtent extent : chunk.getChunk().getBlocksList()) {
        runs.put(BlockRun.of(chunk.getIndex(), extent));
      }
    }
  }

  /** Applies this mount's successful commit. The cache stays valid if that was the only change. */
  synchronized void committed(Attributes after, List<BlockRun> added) {
    lengthWrittenOver = -1;
    advance(after, added);
  }

  /** Like {@link #committed}, for a commit that leaves written blocks uncommitted. */
  synchronized void advance(Attributes after, List<BlockRun> added) {
    ownVersion = after.dataVersion();
    if (after.previousDataVersion() == dataVersion) {
      dataVersion = after.dataVersion();
      length = after.length();
      for (BlockRun run : splitAtChunks(added)) {
        if (requestedAt.containsKey(chunkOf(run.fileBlock()))) {
          runs.put(run);
        }
      }
    } else if (after.dataVersion() > dataVersion) {
      invalidate();
      dataVersion = after.dataVersion();
      length = after.length();
    }
  }

  synchronized void invalidate() {
    invalidations++;
    invalidatedAt = nanoTime.getAsLong();
    runs.clear();
    requestedAt.clear();
  }
}
