package io.curvefs.simulation;

import io.curvefs.cache.BlockCache;
import io.curvefs.cache.CacheMissBlockLoader;
import io.curvefs.cache.CacheStatistics;
import io.curvefs.cache.CachedPlainFile;
import io.curvefs.cache.DiskCacheEntryId;
import io.curvefs.cache.FileContentVersionId;
import io.curvefs.cache.NotCachedException;
import io.curvefs.cache.ReadMode;
import io.curvefs.cache.SharedCacheAccess;
import io.curvefs.cache.SliceBlockId;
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
 * A block cache that keeps nothing, so that it cannot hide a missing object. Only the blocks in
 * another host's journal come from the shared cache.
 */
public record UncachedBlockReader(CacheMissBlockLoader source, @Nullable SharedCacheAccess shared)
    implements BlockCache {
  @Override
  public ReadMode modeFor(SliceBlockId id, ReadPattern pattern) {
    return ReadMode.RANGE;
  }

  @Override
  public void read(ReadMode mode, SliceBlockId id, int offset, ByteBuffer dst, int extraBytes)
      throws IOException {
    if (!(id.origin() instanceof SliceBlockId.InRemoteJournal)) {
      source.load(id, offset, dst.remaining(), List.of(dst));
      return;
    }
    ByteBuffer block = shared == null ? null : shared.get(id);
    if (block == null) {
      throw new NotCachedException(id);
    }
    dst.put(block.slice(offset, dst.remaining()));
  }

  @Override
  public PagedBytes read(SliceBlockId id) throws IOException {
    throw new IOException("nothing is cached"); // for a block that its journal cannot read
  }

  @Override
  public boolean isInMemory(SliceBlockId id) {
    return false;
  }

  @Override
  public @Nullable PagedBytesRange borrow(SliceBlockId id, int offset, int length) {
    return null;
  }

  @Override
  public boolean isWorthStreaming(SliceBlockId id, ReadPattern pattern) {
    return false;
  }

  @Override
  public void prefetch(SliceBlockId id) {}

  @Override
  public void release(SliceBlockId id) {}

  @Override
  public void renew(Collection<SliceBlockId> ids) {}

  @Override
  public void expire() {}

  @Override
  public long readAheadCapacity() {
    return 0;
  }

  @Override
  public long usefulReadAheadBytes() {
    return 0;
  }

  @Override
  public boolean hasPrefetchBacklog() {
    return false;
  }

  @Override
  public boolean cacheWholeFile(FileContentVersionId file, long offset, List<SliceBlockId> blocks) {
    return false;
  }

  @Override
  public @Nullable CachedPlainFile localCopy(DiskCacheEntryId unit) {
    return null;
  }

  @Override
  public void offer(SliceBlockId id, PagedBytes content) {}

  @Override
  public CompletableFuture<@Nullable Void> share(SliceBlockId id, List<ByteBuffer> content) {
    return CompletableFuture.completedFuture(null);
  }

  @Override
  public void dropAll() {}

  @Override
  public void dropMemory() {}

  @Override
  public CacheStatistics statistics() {
    throw new UnsupportedOperationException("nothing is cached");
  }

  @Override
  public void close() {}
}
