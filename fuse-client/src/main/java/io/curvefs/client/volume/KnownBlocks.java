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
 * The committed blocks of one file, as far as they are known, and its length: all of one data
 * version; and since when. Blocks that were freed since they were asked for rest in quarantine; so
 * whoever uses an answer must be done with it before that has passed. Thread-safe.
 */
final class KnownBlocks {
  private static final int CHUNKS_PER_REQUEST = 16;

  /** Answers that other changes overtake, one after the other. */
  private static final int ASKED_MAX = 20;

  /** Blocks of a chunk. */
  static final int CHUNK_BLOCKS = Layout.CHUNK_BYTES / VolumeLayout.BLOCK_BYTES;

  private final VolumeMeta meta;
  private final InodeId inode;
  private final Freshness freshness;
  private final LongSupplier nanoTime;

  /** Below 0: nothing is known. */
  @GuardedBy("this")
  private long dataVersion = -1;

  /** Of the file in that version. */
  @GuardedBy("this")
  private long length;

  /**
   * The length that the file had when the block of its end was written here, whole, which is not
   * committed; below 0: it was not.
   */
  @GuardedBy("this")
  private long lengthWrittenOver = -1;

  @GuardedBy("this")
  private final Runs runs = new Runs();

  /** When each known chunk was asked for, on the monotonic clock. */
  @GuardedBy("this")
  private final Map<Integer, Long> asked = new HashMap<>();

  /** When it was last known that there is no newer version. */
  @GuardedBy("this")
  private long newestAt;

  /** Grows with each {@link #forget}: an answer that was asked for before is void. */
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
   * The file in one version.
   *
   * @param length bytes behind it are void on the device
   */
  record Version(long dataVersion, long length) {}

  /**
   * Where blocks of the file are.
   *
   * @param asked the earliest time that one of the answers was asked for
   * @param valid bytes of the file that the blocks hold: what is behind the end is old, unless the
   *     last block was written here since
   */
  record Located(List<Run> runs, long asked, Version of, long valid) {}

  /** The whole range, holes included; asks for what is not known, or not fresh enough to read. */
  Located locate(long from, long to) throws RefusedException {
    return locate(from, to, freshness::isFresh);
  }

  /** One block, or the hole in its place. */
  Run at(long block) throws RefusedException {
    return locate(block, block + 1).runs().get(0);
  }

  /** As {@link #locate}, fresh enough to write to these blocks now. */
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

  /** The block of the file's end was written here, whole, and is not committed. */
  synchronized void writtenOverEnd(long ofLength) {
    lengthWrittenOver = ofLength;
  }

  /** What was written here and is not committed is lost. */
  synchronized void lost() {
    lengthWrittenOver = -1;
    forget();
  }

  /** The version that all answers of {@link #locate} are of now, however old; asks if none is. */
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

  /** As {@link #version}, but asks when another mount may have made a newer one since. */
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

  /** The file was changed, by us or others: what is known of an older version is void. */
  synchronized void requireVersion(long version) {
    if (version > dataVersion) {
      forget();
    }
  }

  /** A change of another mount that was heard of is known here too. */
  void requireSeen() {
    Attributes last = meta.lastSeen(inode);
    if (last != null) {
      requireVersion(last.dataVersion());
    }
  }

  /**
   * What an open brought.
   *
   * @param at when it was asked for, or before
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
      return; // an answer that was overtaken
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

  /** Our own commit came through; when it was the only change, what is known stays known. */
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

  /** Something else changed: ask again. */
  synchronized void forget() {
    forgotten++;
    forgottenAt = nanoTime.getAsLong();
    runs.clear();
    asked.clear();
  }
}
