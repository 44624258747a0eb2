package io.curvefs.client.file.volume;

import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicInteger;
import org.jspecify.annotations.Nullable;

/** The blocks of a pool that are set aside for the buffered pages of one file. Thread-safe. */
final class EarmarkedBlocks {
  private final VolumeIoContext.PoolLookup pools;
  private final InodeId inode;

  /** Fixed from the first write to the last close; null until it is known. */
  private volatile @Nullable ReservedBlockPool pool;

  private final AtomicInteger count = new AtomicInteger();

  EarmarkedBlocks(VolumeIoContext.PoolLookup pools, InodeId inode) {
    this.pools = pools;
    this.inode = inode;
  }

  /** Returns the pool for the file's new blocks. May send a request. */
  ReservedBlockPool pool() throws ErrorCodeException {
    ReservedBlockPool known = pool;
    if (known != null) {
      return known;
    }
    ReservedBlockPool found = pools.of(inode);
    synchronized (this) {
      pool = Objects.requireNonNullElse(pool, found);
      return pool;
    }
  }

  boolean isEmpty() {
    return count.get() == 0;
  }

  /** Takes over blocks that were earmarked in the {@link #pool}. */
  void add(int blocks) {
    count.addAndGet(blocks);
  }

  /** Hands all blocks over to the caller, and returns their number. */
  int takeAll() {
    return count.getAndSet(0);
  }

  /** Gives all blocks back to the pool. There can be some only if it is known. */
  void release() {
    ReservedBlockPool known = pool;
    if (known != null) {
      known.unearmark(takeAll());
    }
  }
}
