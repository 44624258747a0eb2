package io.curvefs.cache;

import io.curvefs.cache.page.PagedBytes;
import io.curvefs.cache.page.PagedBytesRange;
import io.curvefs.cache.readahead.ReadPattern;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.Collection;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * A tiered cache that serves each block from the fastest tier that has it. Thread-safe. A failing
 * tier slows reads but causes no errors: a read fails only if the source fails or memory is
 * exhausted.
 */
public interface BlockCache extends AutoCloseable {
  /** Returns how to read a block. May stat its cache file, with the same timeout as disk reads. */
  ReadMode modeFor(SliceBlockId id, ReadPattern pattern);

  /**
   * Fills {@code dst} from its position to its limit with the block's data at {@code offset}, from
   * the fastest tier that has it, or else from the source.
   *
   * <p>Loading a whole block populates the faster tiers, and concurrent reads share one load. If
   * that load fails, all of them get its exception and the next read retries. If it fails because
   * the loading thread was interrupted, only that thread fails, and another one loads for the rest.
   *
   * @param offset 0 or more; {@code offset + dst.remaining()} is at most {@code id.length()}
   * @param extraBytes how far a range from the source may be extended, for the next reads
   * @throws IOException if the source fails or no memory becomes free in time; the position of
   *     {@code dst} is then unchanged, and its contents past the position are undefined
   */
  void read(ReadMode mode, SliceBlockId id, int offset, ByteBuffer dst, int extraBytes)
      throws IOException;

  /** Reads without extra bytes. */
  default void read(ReadMode mode, SliceBlockId id, int offset, ByteBuffer dst) throws IOException {
    read(mode, id, offset, dst, 0);
  }

  /** Reads a whole block without copying it. The caller must release the result. */
  PagedBytes read(SliceBlockId id) throws IOException;

  /** Returns whether the block can be read without waiting for a slower tier. */
  boolean isInMemory(SliceBlockId id);

  /** Returns a zero-copy view of a range of the block, or null if the block is not in memory. */
  @Nullable PagedBytesRange borrow(SliceBlockId id, int offset, int length);

  /**
   * Whether a block ahead of a reader is worth a {@link #prefetch}. May block like {@link
   * #modeFor}.
   */
  boolean isWorthStreaming(SliceBlockId id, ReadPattern pattern);

  /**
   * Loads a block in the background and retains it until it has been read or {@linkplain #release
   * released}. Best effort: the request is dropped when memory is short, and a failure surfaces
   * only in a later read.
   */
  void prefetch(SliceBlockId id);

  /** Releases a read-ahead block that its stream no longer needs. */
  void release(SliceBlockId id);

  /**
   * Extends the retention of read-ahead blocks that a stream still needs. Otherwise they are
   * released after a few seconds.
   */
  void renew(Collection<SliceBlockId> ids);

  /** Releases read-ahead blocks that streams have abandoned. Must be called every few seconds. */
  void expire();

  /** Size of the read-ahead buffer, which all streams share. */
  long readAheadCapacity();

  /**
   * Returns the useful read-ahead distance for one stream, given the link's bandwidth and latency.
   */
  long usefulReadAheadBytes();

  /** Whether more prefetches are pending than may be in flight, so that others would only queue. */
  boolean hasPrefetchBacklog();

  /**
   * Starts caching a file on disk as one plain file, if there is space. Its blocks are added as
   * they are read or warmed. Blocks already on disk are moved, which takes as long as writing them.
   *
   * @param blocks consecutive blocks of the file, starting at {@code offset}
   * @return whether the file is cached whole
   */
  boolean cacheWholeFile(FileContentVersionId file, long offset, List<SliceBlockId> blocks);

  /**
   * Returns the local copy of a file cached whole, or of a block below the minimum size for such
   * files. Null if there is none, or if it is incomplete or not yet verified.
   */
  @Nullable CachedPlainFile localCopy(DiskCacheEntryId unit);

  /**
   * Caches a newly written block if policy and capacity allow. Never blocks on disk I/O. The caller
   * keeps its own reference.
   *
   * @throws IllegalArgumentException if the length of {@code content} differs from the block's
   */
  void offer(SliceBlockId id, PagedBytes content);

  /**
   * Stores a block that is being uploaded in the shared cache, if policy says so. Never blocks.
   *
   * @param content must stay valid until the future completes; its positions do not change
   * @return completes normally, within a bounded time, once the block is stored or given up
   */
  CompletableFuture<@Nullable Void> share(SliceBlockId id, List<ByteBuffer> content);

  /** Returns the shared cache, or null if this cache can never have one. */
  default @Nullable SharedCacheAccess shared() {
    return null;
  }

  /**
   * Drops all blocks from memory and disk. Memcached is not cleared, because other hosts share it,
   * so reads are cold only without memcached.
   *
   * @throws IOException if the disk tier could not be emptied
   */
  void dropAll() throws IOException;

  /** Drops all blocks from memory, so that subsequent reads are served by the lower tiers. */
  void dropMemory();

  /** Returns a snapshot of the statistics, which is not taken atomically. */
  CacheStatistics statistics();

  /**
   * Stops background work and releases the cache's pages. Content held by callers stays valid until
   * they release it.
   */
  @Override
  void close();
}
