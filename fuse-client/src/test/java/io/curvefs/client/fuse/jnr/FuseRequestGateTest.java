package io.curvefs.client.fuse.jnr;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.runtime.libc.LibC;
import io.curvefs.runtime.libc.NativeMemory;
import java.time.Duration;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.FutureTask;
import java.util.concurrent.Semaphore;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** A pipe stands for /dev/fuse, and each byte for a request. */
@Timeout(120)
class FuseRequestGateTest {
  private static final Duration LONG = Duration.ofSeconds(60);

  private final FuseRequestGate gate = new FuseRequestGate();
  private final int[] pipe = new int[2];
  private final Semaphore received = new Semaphore(0);
  private final Semaphore answers = new Semaphore(0);
  private final CountDownLatch registered = new CountDownLatch(1);
  private final FutureTask<Boolean> thread = new FutureTask<>(this::serve);

  private boolean serve() throws InterruptedException {
    long buffer = NativeMemory.allocate(1);
    try (FuseRequestGate.RequestReader reader = gate.register()) {
      registered.countDown();
      for (long bytes = -1; bytes != 0; ) {
        reader.beforeRead();
        bytes = LibC.INSTANCE.read(pipe[0], buffer, 1);
        reader.afterRead();
        if (bytes > 0) {
          received.release();
          answers.acquire();
        }
      }
    }
    return true;
  }

  private void send() {
    LibC.INSTANCE.write(pipe[1], new byte[1], 1);
  }

  @BeforeEach
  void start() throws InterruptedException {
    LibC.INSTANCE.pipe(pipe);
    new Thread(thread).start();
    registered.await();
  }

  @AfterEach
  void stop() throws Exception {
    gate.open();
    answers.release(10);
    LibC.INSTANCE.close(pipe[1]);
    thread.get();
    LibC.INSTANCE.close(pipe[0]);
  }

  @Test
  void a_blocked_read_is_interrupted_and_later_requests_stay_queued() throws InterruptedException {
    assertThat(gate.close(() -> true, LONG)).isTrue();
    send();
    assertThat(gate.close(() -> true, Duration.ZERO)).as("still parked").isTrue();
    assertThat(received.availablePermits()).isZero();

    gate.open();
    received.acquire();
  }

  @Test
  void requests_pass_a_closed_gate_while_a_write_waits_for_them() throws InterruptedException {
    assertThat(gate.close(() -> true, LONG)).isTrue();
    send();
    gate.addDependents(1);
    received.acquire();
    gate.addDependents(-1);
    answers.release();
    assertThat(gate.close(() -> true, LONG)).isTrue();
  }

  @Test
  void the_gate_opens_again_if_a_request_does_not_finish() throws InterruptedException {
    send();
    received.acquire();
    assertThat(gate.close(() -> true, Duration.ofMillis(20))).isFalse();

    send();
    answers.release();
    received.acquire();
  }
}
