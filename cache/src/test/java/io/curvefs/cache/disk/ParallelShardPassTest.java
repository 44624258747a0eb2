package io.curvefs.cache.disk;

import static io.curvefs.cache.disk.CacheDirectoryScanner.SHARDS;
import static io.curvefs.cache.disk.ParallelShardPass.FILES_PER_THREAD;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.cache.Threads;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(120)
class ParallelShardPassTest {
  private final Map<Integer, Thread> threadOfShard = new ConcurrentHashMap<>();

  private void record(int shard) {
    assertThat(threadOfShard.put(shard, Thread.currentThread())).isNull();
  }

  @Test
  void a_small_cache_is_scanned_by_the_caller_alone() throws IOException {
    ParallelShardPass.run(
        64,
        shard -> {
          record(shard);
          return FILES_PER_THREAD / SHARDS - 1;
        });
    assertThat(threadOfShard.values()).hasSize(SHARDS).containsOnly(Thread.currentThread());
  }

  @Test
  void fifty_million_files_are_scanned_by_all_threads_which_then_end() throws IOException {
    CountDownLatch together = new CountDownLatch(32);
    ParallelShardPass.run(
        32,
        shard -> {
          record(shard);
          if (shard > 0) {
            together.countDown();
            Threads.await(together);
          }
          return 50_000_000 / SHARDS;
        });
    assertThat(threadOfShard).hasSize(SHARDS);
    assertThat(Set.copyOf(threadOfShard.values()))
        .hasSize(32)
        .filteredOn(Thread::isAlive)
        .containsExactly(Thread.currentThread());
  }

  @Test
  void the_failure_of_another_thread_reaches_the_caller() {
    Thread caller = Thread.currentThread();
    CountDownLatch failing = new CountDownLatch(1);
    ParallelShardPass.ShardTask task =
        shard -> {
          if (Thread.currentThread() != caller) {
            failing.countDown();
            throw new IOException("unreadable");
          } else if (shard > 0) {
            Threads.await(failing);
          }
          return FILES_PER_THREAD;
        };
    assertThatThrownBy(() -> ParallelShardPass.run(2, task)).hasMessage("unreadable");
  }

  @Test
  void an_interrupt_of_the_caller_reaches_the_other_threads() {
    Thread caller = Thread.currentThread();
    CountDownLatch blocked = new CountDownLatch(1);
    CountDownLatch interrupted = new CountDownLatch(1);
    ParallelShardPass.ShardTask task =
        shard -> {
          if (Thread.currentThread() != caller) {
            blocked.countDown();
            Threads.until(Thread.currentThread()::isInterrupted);
            interrupted.countDown();
          } else if (shard > 0 && !caller.isInterrupted()) {
            Threads.await(blocked);
            caller.interrupt();
          }
          return FILES_PER_THREAD;
        };
    assertThatThrownBy(() -> ParallelShardPass.run(2, task))
        .isInstanceOf(InterruptedIOException.class);
    assertThat(Thread.interrupted()).isTrue();
    Threads.await(interrupted);
  }
}
