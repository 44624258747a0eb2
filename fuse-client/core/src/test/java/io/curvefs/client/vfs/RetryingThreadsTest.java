package io.curvefs.client.vfs;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.state.MountState;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;

class RetryingThreadsTest {
  private static final int THREAD = 100;
  private static final int UNKNOWN = 0;
  private static final long OUTAGE_NANOS = Duration.ofMinutes(20).toNanos();

  private final AtomicLong nanos = new AtomicLong();
  private final RetryingThreads threads = new RetryingThreads(MountState.inMemory(), nanos::get);

  @Test
  void a_retry_that_waits_through_an_outage_is_known_until_its_open() {
    threads.add(THREAD);
    nanos.addAndGet(OUTAGE_NANOS);

    assertThat(threads.isRetryPeriod()).isFalse();
    assertThat(threads.contains(THREAD)).isTrue();
    assertThat(threads.take(THREAD)).isTrue();
    assertThat(threads.contains(THREAD)).isFalse();
  }

  @Test
  void opens_of_unknown_threads_count_as_retries_only_in_the_retry_period() {
    threads.add(UNKNOWN);
    assertThat(threads.take(UNKNOWN)).isTrue();
    assertThat(threads.take(UNKNOWN)).isTrue();
    nanos.addAndGet(OUTAGE_NANOS);

    assertThat(threads.take(UNKNOWN)).isFalse();
    assertThat(threads.contains(UNKNOWN)).isTrue();
  }
}
