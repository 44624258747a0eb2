package io.curvefs.client.volume;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.client.meta.Attributes;
import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.BlockExtent;
import io.curvefs.proto.FileChunks;
import io.curvefs.proto.IndexedChunk;
import io.curvefs.proto.Inode;
import io.curvefs.proto.ReadReply;
import io.curvefs.slice.Layout;
import io.curvefs.space.VolumeLayout;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.LongPredicate;
import java.util.function.LongSupplier;

/**
 * Caches the committed block map and length of one file, all at one data version, with the time
 * each chunk was requested. Blocks freed after a request are quarantined, so a caller must finish
 * using a mapping before the quarantine period has passed. Thread-safe.
 */
final class KnownBlocks {
  private static final int CHUNKS_PER_REQUEST = 16;

  /** Maximum consecutive fetches that concurrent changes may invalidate. */
  private static final int ASKED_MAX = 20;

  /** Number of blocks in a chunk. */
  static final int CHUNK_BLOCKS = Layout.CHUNK_BYTES / VolumeLayout.BLOCK_BYTES;

  private final VolumeMeta meta;
  private final InodeId inode;
  private final Freshness freshness;
  private final LongSupplier nanoTime;

  /** Negative if nothing is cached. */
  @GuardedBy("this")
  private long dataVersion = -1;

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
  private final Runs runs = new Runs();

  /** The time at which each cached chunk was requested, on the monotonic clock. */
  @GuardedBy("this")
  private final Map<Integer, Long> asked = new HashMap<>();

  /** The last time at which the cached version was known to be the latest. */
  @GuardedBy("this")
  private long newestAt;

  /** Incremented by each {@link #forget}, so that responses to earlier requests are ignored. */
  @GuardedBy("this")
  private long forgotten;

  @GuardedBy("this")
  private long forgottenAt;

  KnownBlocks(VolumeMeta meta, InodeId inode, Freshness freshness, LongSupplier nanoTime) {
    this.meta = meta;
    this.inode = inode;
    this.freshness = freshness;
    this.nanoTime = nanoTime;
    this.forgottenAt = nanoTime.getAsLong();
  }

  /**
   * A data version of the file and its length.
   *
   * @param length the file's length; bytes past it on the device are invalid
   */
  record Version(long dataVersion, long length) {}

  /**
   * The volume locations of a range of file blocks.
   *
   * @param asked the earliest request time of the mappings used
   * @param valid the number of valid file bytes in the blocks; bytes past the end of the file are
   *     stale, unless this mount has since written the last block
   */
  record Located(List<Run> runs, long asked, Version of, long valid) {}

  /**
   * Maps a whole range, including holes. Fetches mappings that are missing or too old for a read.
   */
  Located locate(long from, long to) throws RefusedException {
    return locate(from, to, freshness::isFresh);
  }

  /** Maps one block; the result may be a hole. */
  Run at(long block) throws RefusedException {
    return locate(block, block + 1).runs().get(0);
  }

  /** Like {@link #locate}, with mappings fresh enough to start a write now. */
  Located locateToWrite(long from, long to) throws RefusedException {
    return locate(from, to, freshness::mayChange);
  }

  private Located locate(long from, long to, LongPredicate isFresh) throws RefusedException {
    for (int tries = 0; tries < ASKED_MAX; tries++) {
      int missing;
      synchronized (this) {
        missing = firstMissing(from, to, isFresh);
        if (missing < 0) {
          long oldest = Long.MAX_VALUE;
          for (int chunk = chunkOf(from); chunk <= chunkOf(to - 1); chunk++) {
            oldest = Math.min(oldest, Objects.requireNonNull(asked.get(chunk)));
          }
          return new Located(
              runs.within(from, to), oldest, new Version(dataVersion, length), valid());
        }
      }
      ask(missing, Math.max(CHUNKS_PER_REQUEST, chunkOf(to - 1) - missing + 1));
    }
    throw changesAllTheTime();
  }

  @GuardedBy("this")
  private long valid() {
    long block = VolumeLayout.BLOCK_BYTES;
    return length == lengthWrittenOver ? (length + block - 1) / block * block : length;
  }

  /**
   * Records that this mount has overwritten the file's entire last block and not yet committed it.
   */
  synchronized void writtenOverEnd(long ofLength) {
    lengthWrittenOver = ofLength;
  }

  /** Resets the cache after this mount's uncommitted writes were lost. */
  synchronized void lost() {
    lengthWrittenOver = -1;
    forget();
  }

  /**
   * Returns the version of the cached mappings, regardless of age. Fetches one if nothing is
   * cached.
   */
  Version version() throws RefusedException {
    for (int tries = 0; tries < ASKED_MAX; tries++) {
      synchronized (this) {
        if (!asked.isEmpty()) {
          return new Version(dataVersion, length);
        }
      }
      ask(0, CHUNKS_PER_REQUEST);
    }
    throw changesAllTheTime();
  }

  /**
   * Like {@link #version}, but refetches if the version was last confirmed more than {@code age}
   * ago.
   */
  Version versionWithin(Duration age) throws RefusedException {
    synchronized (this) {
      if (nanoTime.getAsLong() - newestAt > age.toNanos()) {
        forget();
      }
    }
    return version();
  }

  private RefusedException changesAllTheTime() {
    return new RefusedException(Refusal.BUSY, "inode " + inode + " keeps changing concurrently");
  }

  private static int chunkOf(long block) {
    return (int) (block / CHUNK_BLOCKS);
  }

  @GuardedBy("this")
  private int firstMissing(long from, long to, LongPredicate isFresh) {
    for (int chunk = chunkOf(from); chunk <= chunkOf(to - 1); chunk++) {
      Long at = asked.get(chunk);
      if (at == null || !isFresh.test(at)) {
        return chunk;
      }
    }
    return -1;
  }

  private void ask(int first, int count) throws RefusedException {
    long before;
    synchronized (this) {
      before = forgotten;
    }
    long at = nanoTime.getAsLong();
    ReadReply reply = meta.chunks(inode, first, count);
    if (reply.getInodesCount() == 0) {
      throw new RefusedException(Refusal.ESTALE);
    }
    synchronized (this) {
      if (before == forgotten) {
        Inode now = reply.getInodes(0);
        Version version = new Version(now.getDataVersion(), now.getLength());
        take(version, reply.getChunksList(), first, first + count, at);
      }
    }
  }

  /**
   * Invalidates the cache if it is older than the given version, whichever mount changed the file.
   */
  synchronized void requireVersion(long version) {
    if (version > dataVersion) {
      forget();
    }
  }

  /** Invalidates the cache if this mount has seen attributes with a newer data version. */
  void requireSeen() {
    Attributes last = meta.lastSeen(inode);
    if (last != null) {
      requireVersion(last.dataVersion());
    }
  }

  /**
   * Caches the chunks returned by an open.
   *
   * @param at the time of the request, or earlier
   */
  synchronized void opened(Attributes attributes, FileChunks chunks, long at) {
    if (at - forgottenAt >= 0 || dataVersion < 0) {
      Version version = new Version(attributes.dataVersion(), attributes.length());
      take(version, chunks.getChunksList(), 0, chunks.getChunksKnown(), at);
    }
  }

  @GuardedBy("this")
  private void take(Version version, List<IndexedChunk> chunks, int first, int behind, long at) {
    if (version.dataVersion < dataVersion) {
      return; // outdated response
    }
    if (version.dataVersion > dataVersion) {
      forget();
      dataVersion = version.dataVersion;
    }
    length = version.length;
    newestAt = at;
    runs.remove((long) first * CHUNK_BLOCKS, (long) behind * CHUNK_BLOCKS);
    for (int index = first; index < behind; index++) {
      asked.put(index, at);
    }
    for (IndexedChunk chunk : chunks) {
      for (BlockExtent extent : chunk.getChunk().getBlocksList()) {
        runs.put(
            new Run(
                (long) chunk.getIndex() * CHUNK_BLOCKS + extent.getChunkBlock(),
                extent.getCount(),
                extent.getAddress()));
      }
    }
  }

  /** Applies this mount's successful commit. The cache stays valid if that was the only change. */
  synchronized void committed(Attributes after, List<Run> added) {
    lengthWrittenOver = -1;
    if (after.dataVersion() == dataVersion + 1) {
      dataVersion = after.dataVersion();
      length = after.length();
      newestAt = nanoTime.getAsLong();
      for (Run run : added) {
        for (int chunk = chunkOf(run.fileBlock()); chunk <= chunkOf(run.end() - 1); chunk++) {
          if (asked.containsKey(chunk)) {
            long begin = Math.max(run.fileBlock(), (long) chunk * CHUNK_BLOCKS);
            runs.put(run.part(begin, Math.min(run.end(), (chunk + 1L) * CHUNK_BLOCKS)));
          }
        }
      }
    } else if (after.dataVersion() > dataVersion) {
      forget();
      dataVersion = after.dataVersion();
      length = after.length();
    }
  }

  /** Invalidates all cached mappings. */
  synchronized void forget() {
    forgotten++;
    forgottenAt = nanoTime.getAsLong();
    runs.clear();
    asked.clear();
  }
}
