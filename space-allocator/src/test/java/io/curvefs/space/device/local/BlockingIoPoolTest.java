package io.curvefs.space.device.local;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.runtime.libc.Errno;
import io.curvefs.space.device.DeviceTimeoutException;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** A disk that never answers, as seen by its callers. */
@Timeout(120)
class BlockingIoPoolTest {
  private static final long PATIENT_NANOS = Duration.ofSeconds(60).toNanos();

  private final BlockingIoPool lanes =
      new BlockingIoPool("block:///dev/dead", Duration.ofMillis(100), () -> 0);
  private final CountDownLatch dead = new CountDownLatch(1);

  @AfterEach
  void end() {
    dead.countDown();
    while (!lanes.isSettled()) {
      LockSupport.parkNanos(1_000_000);
    }
    assertThat(lanes.shutDown()).isTrue();
    assertThat(lanes.tryEnter()).isFalse();
  }

  private Object hang() throws IOException {
    return lanes.run(
        "a read",
        () -> {
          try {
            dead.await();
          } catch (InterruptedException e) {
            throw new IOException(e);
          }
          return this;
        });
  }

  @Test
  void a_call_that_hangs_is_left_behind_and_others_go_on() throws IOException {
    assertThatThrownBy(this::hang)
        .isInstanceOf(DeviceTimeoutException.class)
        .hasMessageContainingAll("block:///dev/dead", "a read did not complete", "dmesg");
    assertThat(lanes.run("a read", PATIENT_NANOS, () -> "alive")).isEqualTo("alive");
    assertThat(lanes.isSettled()).isFalse();
    dead.countDown();
    while (!lanes.isSettled()) {
      LockSupport.parkNanos(1_000_000);
    }
  }

  @Test
  void a_device_whose_calls_still_hang_is_not_idle() {
    assertThatThrownBy(this::hang).isInstanceOf(DeviceTimeoutException.class);
    BlockingIoPool other =
        new BlockingIoPool("file:///x", Duration.ofMillis(100), System::nanoTime);
    assertThat(other.shutDown()).isTrue();
    assertThat(lanes.shutDown()).isFalse();
  }

  @Test
  void a_call_whose_time_is_over_does_not_begin() {
    BlockingIoPool late = new BlockingIoPool("file:///x", Duration.ofNanos(1), System::nanoTime);
    AtomicBoolean begun = new AtomicBoolean();
    assertThatThrownBy(() -> late.run("a write", () -> begun.getAndSet(true)))
        .isInstanceOf(IOException.class);
    while (!late.isSettled()) {
      LockSupport.parkNanos(1_000_000);
    }
    assertThat(begun).isFalse();
  }

  @Test
  void a_failure_is_the_callers() {
    assertThatThrownBy(
            () ->
                lanes.run(
                    "a read",
                    PATIENT_NANOS,
                    () -> {
                      throw new IOException("input/output error");
                    }))
        .isInstanceOf(IOException.class)
        .hasMessage("input/output error");
  }

  @Test
  void a_call_that_begins_when_the_right_to_it_has_run_out_does_nothing() {
    AtomicLong lease = new AtomicLong();
    BlockingIoPool slept =
        new BlockingIoPool(
            "file:///x", Duration.ofSeconds(10), () -> lease.getAndAdd(60_000_000_000L));
    AtomicBoolean written = new AtomicBoolean();
    assertThatThrownBy(() -> slept.run("a write", () -> written.getAndSet(true)))
        .isInstanceOf(IOException.class)
        .hasMessageContaining("a write did not start");
    assertThat(written).isFalse();
    assertThat(slept.shutDown()).isTrue();
  }

  @Test
  void a_write_that_is_rejected_or_never_starts_is_not_unanswered() {
    List<BooleanSupplier> unanswered = new ArrayList<>();
    BlockingIoPool full = new BlockingIoPool("file:///x", Duration.ofMinutes(1), () -> 0);
    assertThatThrownBy(
            () ->
                full.runWrite(
                    "a write",
                    Long.MAX_VALUE,
                    unanswered::add,
                    () -> {
                      throw RejectedIoException.classify(Errno.ENOSPC, "full");
                    }))
        .hasMessage("full");

    AtomicLong lease = new AtomicLong();
    BlockingIoPool slept =
        new BlockingIoPool(
            "file:///x", Duration.ofSeconds(30), () -> lease.getAndAdd(PATIENT_NANOS));
    assertThatThrownBy(() -> slept.runWrite("a write", Long.MAX_VALUE, unanswered::add, () -> true))
        .hasMessageContaining("did not start");
    assertThat(unanswered).isEmpty();
  }
}
