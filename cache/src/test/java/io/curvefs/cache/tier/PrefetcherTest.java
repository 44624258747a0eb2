package io.curvefs.cache.tier;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.Threads;
import java.nio.channels.AsynchronousCloseException;
import java.nio.channels.spi.AbstractInterruptibleChannel;
import java.time.Duration;
import java.util.concurrent.CountDownLatch;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

class PrefetcherTest {
  private final CountDownLatch reading = new CountDownLatch(1);
  private final CountDownLatch answer = new CountDownLatch(1);

  /** As a file whose disk hangs: who closes it, as an interrupt does, waits for who reads. */
  private final class HangingFile extends AbstractInterruptibleChannel {
    void read() {
      begin();
      try {
        reading.countDown();
        awaitAnswer();
      } finally {
        try {
          end(true);
        } catch (AsynchronousCloseException e) {
          // as was to be expected
        }
      }
    }

    @Override
    protected void implCloseChannel() {
      awaitAnswer();
    }

    private void awaitAnswer() {
      boolean interrupted = false;
      while (answer.getCount() > 0) {
        try {
          answer.await();
        } catch (InterruptedException e) {
          interrupted = true;
        }
      }
      if (interrupted) {
        Thread.currentThread().interrupt();
      }
    }
  }

  @Test
  @Timeout(value = 120, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
  void its_end_does_not_wait_for_a_disk_that_hangs() {
    HangingFile file = new HangingFile();
    Prefetcher prefetcher =
        new Prefetcher(
            new BackgroundFetchScheduler(1, 1), 1, id -> file.read(), Duration.ofMillis(50));
    prefetcher.submit(new SliceBlockId(1, 0, 1));
    Threads.await(reading);
    prefetcher.close();
    assertThat(answer.getCount()).isEqualTo(1);
    answer.countDown();
  }
}
