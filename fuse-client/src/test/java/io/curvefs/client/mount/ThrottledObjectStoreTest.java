package io.curvefs.client.mount;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.cache.CacheMissBlockLoader;
import io.curvefs.cache.ReadMode;
import io.curvefs.cache.RunningPrefetch;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.memory.MemoryTier;
import io.curvefs.cache.page.PagePool;
import io.curvefs.cache.tier.TieredBlockCache;
import io.curvefs.cache.tier.TieredCacheOptions;
import io.curvefs.objectstore.ForwardingObjectStore;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.testing.MemoryObjectStore;
import io.curvefs.proto.ImportedObject;
import io.curvefs.runtime.flow.ByteRateLimiter;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.FutureTask;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.BiConsumer;
import java.util.function.BooleanSupplier;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

@Timeout(120)
class ThrottledObjectStoreTest {
  private static final int MIB = 1 << 20;

  private final MemoryObjectStore bucket = new MemoryObjectStore();

  private static List<ByteBuffer> mib(int count) {
    return List.of(ByteBuffer.allocate(count * MIB));
  }

  @Test
  void each_direction_waits_for_its_own_rate_and_imports_count_once() throws Exception {
    AtomicLong up = new AtomicLong();
    AtomicLong down = new AtomicLong();
    try (ThrottledObjectStore store =
        new ThrottledObjectStore(
            bucket,
            new ByteRateLimiter(2 * MIB, up::get, up::addAndGet),
            new ByteRateLimiter(MIB, down::get, down::addAndGet))) {
      store.putAndWait("large", mib(4));
      store.putAndWait("small", mib(1));
      store
          .throttleImports(
              (id, offset, length, into) -> store.get("large", 4 * MIB, offset, length, into))
          .load(new SliceBlockId(1, 0, 4 * MIB), 0, 3 * MIB, mib(3));
      store
          .throttleImports((id, offset, length, into) -> {})
          .load(
              new SliceBlockId(
                  2, 0, MIB, new SliceBlockId.Imported(1, ImportedObject.getDefaultInstance())),
              0,
              MIB,
              mib(1));
    }
    assertThat(up).hasValue(2_500_000_000L);
    assertThat(down).hasValue(4_000_000_000L);
  }

  /** A caller offers twice the window, and cannot reorder the puts that wait for the limit. */
  @ParameterizedTest
  @CsvSource({"8, 8", "500, 128", "0, 128"})
  void the_upload_window_is_at_most_one_second_of_the_limit(long limitMib, long windowMib) {
    ObjectStore fast =
        new ForwardingObjectStore(bucket) {
          @Override
          public long uploadWindowBytes() {
            return 128 * MIB;
          }
        };
    try (ThrottledObjectStore store =
        new ThrottledObjectStore(fast, ByteRateLimiter.of(limitMib * MIB), ByteRateLimiter.of(0))) {
      assertThat(store.uploadWindowBytes()).isEqualTo(windowMib * MIB);
    }
  }

  @Test
  void a_small_put_waits_for_one_large_put_only_and_close_fails_all_that_wait() throws Exception {
    BlockingQueue<Long> waitSeconds = new LinkedBlockingQueue<>();
    ByteRateLimiter frozen =
        new ByteRateLimiter(
            MIB,
            () -> 0,
            nanos -> {
              waitSeconds.add(nanos / 1_000_000_000);
              new CountDownLatch(1).await();
            });
    List<CompletableFuture<Void>> puts = new ArrayList<>();
    try (ThrottledObjectStore store =
        new ThrottledObjectStore(bucket, frozen, ByteRateLimiter.of(0))) {
      for (int i = 0; i < 3; i++) {
        puts.add(store.put("large" + i, mib(4)));
      }
      assertThat(waitSeconds.take()).isEqualTo(4);
      puts.add(store.put("small", mib(1)));
      assertThat(waitSeconds.take()).isEqualTo(5);
    }
    for (CompletableFuture<Void> put : puts) {
      assertThat(put.handle((done, failure) -> failure).get())
          .isInstanceOf(ObjectStoreException.class);
    }
    assertThat(bucket.keys()).isEmpty();
  }

  @Test
  void a_reader_overtakes_read_ahead_and_released_read_ahead_is_not_downloaded() throws Exception {
    Semaphore bandwidth = new Semaphore(0);
    BlockingQueue<Integer> downloaded = new LinkedBlockingQueue<>();
    ByteRateLimiter stepped = new ByteRateLimiter(MIB, () -> 0, nanos -> bandwidth.acquire());
    PagePool pool = new PagePool(64L * MIB);
    try (ThrottledObjectStore store =
        new ThrottledObjectStore(bucket, ByteRateLimiter.of(0), stepped)) {
      store.putAndWait("block", mib(2));
      CacheMissBlockLoader source =
          (id, offset, length, into) -> {
            store.get("block", id.length(), offset, length, into);
            into.forEach(part -> part.position(part.limit()));
            downloaded.add(id.index());
          };
      MemoryTier memory = new MemoryTier(pool, 0, 32L * MIB, () -> 0);
      try (TieredBlockCache cache =
          new TieredBlockCache(pool, memory, null, null, source, TieredCacheOptions.DEFAULTS)) {
        cache.prefetch(block(0));
        await(bandwidth::hasQueuedThreads);
        for (int i = 1; i < 8; i++) {
          cache.prefetch(block(i));
        }
        await(() -> store.waitingDownloads() == 7);
        FutureTask<Boolean> read =
            new FutureTask<>(
                () -> {
                  cache.read(ReadMode.STREAM, block(6), 0, ByteBuffer.allocate(MIB));
                  return true;
                });
        Thread reader = new Thread(read);
        reader.start();
        await(() -> reader.getState() == Thread.State.TIMED_WAITING);
        List.of(1, 4, 5, 7).forEach(index -> cache.release(block(index)));

        for (int expected : List.of(0, 6, 2, 3)) {
          bandwidth.release();
          assertThat(downloaded.take()).isEqualTo(expected);
        }
        assertThat(read.get()).isTrue();
        assertThat(store.waitingDownloads()).isZero();
        await(() -> pool.inUse() == 4 * PagePool.pagesFor(2 * MIB));
        assertThat(downloaded).isEmpty();
      }
    }
  }

  @Test
  void a_small_prefetch_that_a_reader_has_joined_overtakes_large_downloads() throws Exception {
    Semaphore bandwidth = new Semaphore(0);
    BlockingQueue<String> downloaded = new LinkedBlockingQueue<>();
    ByteRateLimiter stepped = new ByteRateLimiter(1024, () -> 0, nanos -> bandwidth.acquire());
    try (ThrottledObjectStore store =
        new ThrottledObjectStore(bucket, ByteRateLimiter.of(0), stepped)) {
      store.putAndWait("block", mib(2));
      BiConsumer<String, Integer> download =
          (name, bytes) -> {
            try {
              store.get("block", 2 * MIB, 0, bytes, List.of(ByteBuffer.allocate(bytes)));
              downloaded.add(name);
            } catch (ObjectStoreException e) {
              downloaded.add(e.toString());
            }
          };
      new Thread(() -> download.accept("running", 2 * MIB)).start();
      await(bandwidth::hasQueuedThreads);
      for (int i = 0; i < 2; i++) {
        new Thread(() -> download.accept("warmup", 2 * MIB)).start();
      }
      await(() -> store.waitingDownloads() == 2);
      AtomicBoolean isJoined = new AtomicBoolean();
      RunningPrefetch prefetch = new RunningPrefetch(1, isJoined::get, () -> true);
      new Thread(() -> prefetch.run(() -> download.accept("small", MIB))).start();
      await(() -> store.waitingDownloads() == 3);
      isJoined.set(true);

      bandwidth.release();
      assertThat(downloaded.take()).isEqualTo("running");
      assertThat(store.waitingDownloads()).as("only the second warmup block").isEqualTo(1);
      bandwidth.release(3);
      assertThat(List.of(downloaded.take(), downloaded.take(), downloaded.take()))
          .containsExactlyInAnyOrder("small", "warmup", "warmup");
    }
  }

  private static SliceBlockId block(int index) {
    return new SliceBlockId(1, index, 2 * MIB);
  }

  private static void await(BooleanSupplier condition) throws InterruptedException {
    while (!condition.getAsBoolean()) {
      Thread.sleep(1);
    }
  }
}
