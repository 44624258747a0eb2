package io.curvefs.cache;

import io.curvefs.cache.page.PagedBytes;
import io.curvefs.cache.page.PagedRange;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.Collection;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * Blocks, from the nearest place that has them. All methods may be called concurrently. A cache
 * that fails costs speed, never an error: only the source and the lack of memory make a read fail.
 */
public interface BlockCache extends AutoCloseable {
  /**
   * The whole block, from the nearest tier, else from the source; the tiers above are filled.
   * However many threads ask for a block at once, it is loaded once; if that load fails all of them
   * get its exception, and the next to ask tries again. When it fails because its thread was
   * interrupted, only that thread does; another one loads for the rest.
   *
   * @param bytesWanted how much of it the caller is about to use, for the statistics
   * @return the content with one reference, which the caller releases
   * @throws IOException if the source fails or no memory becomes free in time
   */
  PagedBytes read(BlockId id, int bytesWanted) throws IOException;

  /** {@link #read(BlockId, int)} of all of it. */
  default PagedBytes read(BlockId id) throws IOException {
    return read(id, id.length());
  }

  /**
   * Fills {@code dst} from its position to its limit with the bytes at {@code offset} of the block,
   * for random access: from the nearest tier that has them, else exactly these bytes from the
   * source, without caching them. A block that is missed repeatedly is loaded whole.
   *
   * @param offset 0 or more; {@code offset + dst.remaining()} is at most {@code id.length()}
   * @throws IOException as for {@link #read}; the position of {@code dst} is then unchanged, the
   *     bytes behind it undefined
   */
  void readRange(BlockId id, int offset, ByteBuffer dst) throws IOException;

  /**
   * Whether a disk of this host has the block, so that a part of it costs no more than that. Asks
   * the disk for the file's attributes, bounded as its reads are.
   */
  boolean isOnDisk(BlockId id);

  /** Whether a read of the block would not wait for a slower tier. */
  boolean isInMemory(BlockId id);

  /** A range of a block without a copy, if the block is in memory; otherwise null. */
  @Nullable PagedRange borrow(BlockId id, int offset, int length);

  /**
   * Like {@link #readRange}, for a reader that will go on through the block. The block is loaded
   * once and stays until it has been read. If the read-ahead buffer is full, only the range is
   * fetched, so that no stream fetches a block twice.
   */
  void readSequential(BlockId id, int offset, ByteBuffer dst) throws IOException;

  /**
   * Loads a block in the background and keeps it until it has been read or {@linkplain #release
   * released}. A hint: dropped when memory is short, and a failure shows only in a later read.
   */
  void prefetch(BlockId id);

  /** The stream for which a block was loaded no longer needs it. */
  void release(BlockId id);

  /** A stream still needs these blocks. Without this they are released after some seconds. */
  void renew(Collection<BlockId> ids);

  /** Releases blocks that streams have abandoned. To be called every few seconds. */
  void expire();

  /** Size of the read-ahead buffer, which all streams share. */
  long aheadBytesMax();

  /** How far ahead of one stream it pays to fetch, given the link's bandwidth and latency. */
  long usefulAheadBytes();

  /**
   * Keeps a file whole on disk from now on, if there is room: its blocks go into one plain file, as
   * they are read or warmed. Those that are on disk already are moved, which takes as long as to
   * write them.
   *
   * @param blocks that follow each other in the file from an offset on
   * @return whether it is kept
   */
  boolean keepWhole(WholeFile file, long offset, List<BlockId> blocks);

  /**
   * The local copy of a file that is kept whole, or of a block shorter than such files; null: there
   * is none, or something is missing or not checked yet.
   */
  @Nullable LocalCopy localCopy(CacheUnit unit);

  /**
   * Takes a block that was just written, as far as policy and room allow. Never waits for a disk.
   * The caller keeps its own reference.
   *
   * @throws IllegalArgumentException if {@code content} is not as long as the block
   */
  void offer(BlockId id, PagedBytes content);

  /**
   * Stores a block that is being uploaded in the shared cache, if policy says so. Never blocks.
   *
   * @param content must stay valid until the future completes; its positions do not change
   * @return completes normally, within a bounded time, once the block is stored or given up
   */
  CompletableFuture<@Nullable Void> share(BlockId id, List<ByteBuffer> content);

  /**
   * Forgets every block in memory and on disk. What memcached servers have stays there, for other
   * hosts share it: reads are cold only without such servers.
   *
   * @throws IOException if the disk tier could not be emptied
   */
  void dropAll() throws IOException;

  /**
   * Forgets every block in memory; what lies below stays, so that the next reads come from there.
   */
  void dropMemory();

  /** A snapshot; its figures may stem from slightly different moments. */
  CacheStatistics statistics();

  /**
   * Stops the background work and gives the cache's pages back. Content that callers hold stays
   * valid until they release it.
   */
  @Override
  void close();
}
