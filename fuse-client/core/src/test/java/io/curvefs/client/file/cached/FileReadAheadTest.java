package io.curvefs.client.file.cached;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.memory.MemoryTier;
import io.curvefs.cache.page.PagePool;
import io.curvefs.cache.tier.TieredBlockCache;
import io.curvefs.cache.tier.TieredCacheOptions;
import io.curvefs.runtime.flow.AdaptiveConcurrencyLimit;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(120)
class FileReadAheadTest {
  private static final int FILES = 4;
  private static final long MEMORY_BYTES = 64L << 20;

  private final CompletableFuture<Boolean> responds = new CompletableFuture<>();

  private TieredBlockCache newCache() {
    PagePool pool = new PagePool(4 * MEMORY_BYTES);
    return new TieredBlockCache(
        pool,
        new MemoryTier(pool, 0, MEMORY_BYTES, () -> 0),
        null,
        null,
        (id, offset, length, into) -> {
          responds.join();
          into.forEach(page -> page.position(page.limit()));
        },
        TieredCacheOptions.DEFAULTS);
  }

  @Test
  void a_window_grows_beyond_an_equal_share_only_while_no_prefetch_is_queued()
      throws InterruptedException {
    // Blocks of this size do not change the concurrency limit.
    int blockBytes = SliceBlockId.BYTES_MAX / 2;
    try (TieredBlockCache cache = newCache()) {
      FileReadAhead file = new FileReadAhead(cache, new AtomicInteger(FILES));
      long useful = cache.usefulReadAheadBytes();
      for (int i = 0; i < 2 * AdaptiveConcurrencyLimit.INITIAL; i++) {
        cache.prefetch(new SliceBlockId(1, i, blockBytes));
      }
      assertThat(file.grownWindowBytesMax()).isEqualTo(useful);

      cache.prefetch(new SliceBlockId(2, 0, blockBytes));
      assertThat(file.grownWindowBytesMax()).isEqualTo(useful / FILES);

      responds.complete(true);
      while (cache.hasPrefetchBacklog()) {
        Thread.sleep(1);
      }
      assertThat(file.grownWindowBytesMax()).isEqualTo(useful);
    } finally {
      responds.complete(true);
    }
  }
}
