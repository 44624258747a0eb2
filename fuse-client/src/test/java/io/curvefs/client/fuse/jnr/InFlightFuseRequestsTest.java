package io.curvefs.client.fuse.jnr;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.client.fuse.jnr.InFlightFuseRequests.PageRead;
import io.curvefs.client.state.MountState;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.runtime.libc.NativeMemory;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.FutureTask;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

@Timeout(60)
class InFlightFuseRequestsTest {
  private static final int GETATTR = 3;
  private static final int READ = 15;
  private static final int DIRECT = 2;
  private static final int WRITE = 16;
  private static final int RELEASE = 18;
  private static final int FLUSH = 25;
  private static final long HANDLE = 77;
  private static final int KILLED = 100;
  private static final int ALIVE = 101;

  private final List<Long> interrupted = new CopyOnWriteArrayList<>();
  private final List<Long> served = new CopyOnWriteArrayList<>();
  private final List<Long> gone = new CopyOnWriteArrayList<>();
  private long nanos;
  private final InFlightFuseRequests requests =
      new InFlightFuseRequests(
          thread -> thread == KILLED,
          interrupted::add,
          gone::add,
          () -> nanos,
          MountState.inMemory());

  private static long header(int opcode, long unique, long node, int thread) {
    long header = NativeMemory.allocate(128);
    NativeMemory.putInt(header + 4, opcode);
    NativeMemory.putLong(header + 8, unique);
    NativeMemory.putLong(header + 16, node);
    NativeMemory.putInt(header + 32, thread);
    NativeMemory.putLong(header + 40, HANDLE);
    return header;
  }

  private InFlightFuseRequests.InFlightRequest waiting(long unique, long node, int thread)
      throws InterruptedException {
    return waiting(WRITE, unique, node, thread);
  }

  private InFlightFuseRequests.InFlightRequest waiting(
      int opcode, long unique, long node, int thread) throws InterruptedException {
    List<InFlightFuseRequests.InFlightRequest> deferred = new ArrayList<>();
    requests.serve(
        header(opcode, unique, node, thread), false, () -> deferred.add(requests.defer()));
    return deferred.get(0);
  }

  private Thread serve(int opcode, long unique, long node) {
    Thread thread =
        new Thread(
            new FutureTask<>(
                () -> {
                  requests.serve(
                      header(opcode, unique, node, ALIVE), false, () -> served.add(unique));
                  return true;
                }));
    thread.start();
    while (thread.isAlive() && thread.getState() != Thread.State.WAITING) {
      LockSupport.parkNanos(1_000_000);
    }
    return thread;
  }

  private InFlightFuseRequests.InFlightRequest reading(long offset, int flags, int thread)
      throws InterruptedException {
    long header = header(READ, offset, 5, thread);
    NativeMemory.putLong(header + 48, offset);
    NativeMemory.putInt(header + 56, 4096);
    NativeMemory.putInt(header + 60, flags);
    List<InFlightFuseRequests.InFlightRequest> deferred = new ArrayList<>();
    requests.serve(header, false, () -> deferred.add(requests.defer()));
    return deferred.get(0);
  }

  /** A notification that waited for any other request could deadlock. */
  @Test
  void only_reads_into_the_page_cache_hold_pages_and_only_until_their_reply_or_interrupt()
      throws InterruptedException {
    InFlightFuseRequests.InFlightRequest first = reading(0, 0, ALIVE);
    reading(4096, 0, KILLED);
    reading(8192, DIRECT, ALIVE);
    waiting(1, 5, ALIVE);

    assertThat(requests.pageReads(6, 0, Long.MAX_VALUE)).isEmpty();
    assertThat(requests.pageReads(5, 4095, 4096)).extracting(PageRead::offset).containsOnly(0L);
    assertThat(requests.pageReads(5, 4096, 9000)).extracting(PageRead::offset).containsOnly(4096L);
    List<PageRead> reads = requests.pageReads(5, 0, Long.MAX_VALUE);
    assertThat(reads).hasSize(2).noneMatch(read -> read.answered().isDone());

    first.end();
    requests.check();
    requests.check();
    assertThat(reads).allMatch(read -> read.answered().isDone());
  }

  @Test
  void only_a_killed_caller_is_interrupted_and_only_once() throws InterruptedException {
    waiting(1, 5, KILLED);
    waiting(2, 6, ALIVE);
    waiting(3, 7, KILLED).end();
    for (int i = 0; i < 4; i++) {
      requests.check();
    }
    assertThat(interrupted).containsExactly(1L);
    waiting(4, 8, KILLED);
    assertThat(interrupted).as("its next request, without another check").containsExactly(1L, 4L);
  }

  @Test
  void a_killed_program_exits_only_after_its_flush_or_is_reported_as_gone()
      throws InterruptedException {
    InFlightFuseRequests.InFlightRequest flush = waiting(FLUSH, 1, 5, KILLED);
    requests.check();
    requests.check();
    assertThat(interrupted).isEmpty();
    nanos += InFlightFuseRequests.LAST_FLUSH_NANOS;
    requests.check();
    InFlightFuseRequests.InFlightRequest ofNextFile = waiting(FLUSH, 2, 6, KILLED);
    assertThat(interrupted).containsExactly(1L, 2L);

    ofNextFile.end();
    serve(RELEASE, 3, 6).join();
    assertThat(gone).isEmpty();
    Thread release = serve(RELEASE, 4, 5);
    assertThat(gone).containsExactly(HANDLE);
    flush.end();
    release.join();
  }

  @Test
  void an_abandoned_write_is_not_overtaken_by_a_later_write_or_the_release()
      throws InterruptedException {
    InFlightFuseRequests.InFlightRequest abandoned = waiting(1, 5, KILLED);
    requests.check();
    requests.check();

    Thread write = serve(WRITE, 2, 5);
    Thread release = serve(RELEASE, 3, 5);
    serve(GETATTR, 4, 5).join();
    serve(WRITE, 5, 6).join();
    assertThat(served).containsExactly(4L, 5L);

    abandoned.end();
    write.join();
    release.join();
    assertThat(served).containsExactlyInAnyOrder(2L, 3L, 4L, 5L);
  }

  @Test
  void a_write_that_holds_a_page_overtakes_an_abandoned_append_that_waits_for_the_page()
      throws InterruptedException {
    FuseRequestThreadPool threads =
        new FuseRequestThreadPool(
            0, () -> FuseRequestThreadPool.ExitReason.FAILED, () -> {}, Duration.ZERO);
    IdleRequests idle = new IdleRequests(requests, new FuseRequestGate(), threads);
    InFlightFuseRequests.InFlightRequest append = waiting(1, 5, KILLED);
    requests.check();
    requests.check();
    Thread write = serve(WRITE, 2, 5);
    Thread release = serve(RELEASE, 3, 5);

    assertThatThrownBy(() -> idle.runIdle(cancellation -> awaitEnd(write)))
        .isInstanceOf(ErrorCodeException.class);
    assertThat(served).containsExactly(2L);

    append.end();
    release.join();
  }

  @ParameterizedTest
  @ValueSource(ints = {READ, WRITE})
  void a_wait_for_the_upload_of_another_host_is_no_stall(int opcode) throws Exception {
    FuseRequestThreadPool threads =
        new FuseRequestThreadPool(
            0, () -> FuseRequestThreadPool.ExitReason.FAILED, () -> {}, Duration.ZERO);
    IdleRequests idle = new IdleRequests(requests, new FuseRequestGate(), threads);
    waiting(opcode, 1, 5, ALIVE);

    idle.runIdle(
        cancellation -> {
          nanos += Duration.ofSeconds(40).toNanos();
          assertThat(requests.check()).isZero();
        });
    nanos += 7;

    assertThat(requests.check()).isEqualTo(Duration.ofNanos(7));
  }

  private static void awaitEnd(Thread thread) {
    try {
      thread.join(10_000);
    } catch (InterruptedException e) {
      throw new AssertionError(e);
    }
  }
}
