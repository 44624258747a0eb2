package io.curvefs.client.mount;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.cache.SliceBlockId;
import io.curvefs.client.throttle.ByteRateLimiter;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.testing.MemoryObjectStore;
import io.curvefs.proto.ImportedObject;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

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
                  2, 0, MIB, new SliceBlockId.Imported(ImportedObject.getDefaultInstance())),
              0,
              MIB,
              mib(1));
    }
    assertThat(up).hasValue(2_500_000_000L);
    assertThat(down).hasValue(4_000_000_000L);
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
}
