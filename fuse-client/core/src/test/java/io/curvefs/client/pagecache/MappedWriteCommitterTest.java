package io.curvefs.client.pagecache;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.file.IoAction;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.FutureTask;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(60)
class MappedWriteCommitterTest {
  private static final long PAGE = 4096;

  private final AtomicLong now = new AtomicLong();
  private final MappedWriteCommitter committer =
      new MappedWriteCommitter(now::get, new Semaphore(1));
  private final AtomicInteger written = new AtomicInteger();
  private final AtomicInteger durable = new AtomicInteger();
  private final AtomicInteger flushes = new AtomicInteger();

  private void flush() {
    flushes.incrementAndGet();
    durable.set(written.get());
  }

  private void writeBack(long page) {
    try {
      committer.serve(page * PAGE, true, written::incrementAndGet, this::flush);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private FutureTask<Boolean> start(long page, IoAction flush) {
    FutureTask<Boolean> request =
        new FutureTask<>(
            () -> {
              committer.serve(page * PAGE, true, written::incrementAndGet, flush);
              return true;
            });
    new Thread(request).start();
    return request;
  }

  @Test
  void pages_are_left_to_close_until_a_descriptor_has_been_closed() {
    writeBack(7);
    assertThat(flushes).hasValue(0);

    committer.onDescriptorClosed();
    writeBack(3);
    assertThat(durable).hasValue(2);
  }

  @Test
  void the_requests_that_arrive_during_a_flush_share_the_next_one() throws Exception {
    committer.onDescriptorClosed();
    CountDownLatch started = new CountDownLatch(1);
    Semaphore mayFinish = new Semaphore(0);
    FutureTask<Boolean> first =
        start(
            0,
            () -> {
              flush();
              started.countDown();
              mayFinish.acquireUninterruptibly();
            });
    started.await();
    FutureTask<Boolean> second = start(2, this::flush);
    FutureTask<Boolean> third = start(4, this::flush);
    while (!second.isDone() && !third.isDone()) { // the other one waits to flush
      Thread.onSpinWait();
    }
    for (int page = 3; page < 1000; page++) {
      writeBack(2L * page);
    }
    assertThat(second.isDone() && third.isDone()).isFalse();

    mayFinish.release();
    assertThat(first.get() && second.get() && third.get()).isTrue();
    assertThat(durable).hasValue(1000);
    assertThat(flushes).hasValue(2);
  }

  @Test
  void ascending_pages_are_flushed_unless_a_notification_is_running() {
    committer.onDescriptorClosed();
    committer.runInvalidation(
        () -> {
          for (int page = 0; page < 1000; page++) {
            now.addAndGet(TimeUnit.SECONDS.toNanos(1));
            writeBack(page);
          }
        });
    assertThat(flushes).hasValue(2);

    for (int page = 1000; page < 1005; page++) { // one munmap(2) each
      writeBack(page);
      assertThat(durable).hasValue(page + 1);
    }
  }

  @Test
  void the_invalidation_after_a_reply_ends_with_a_pause() {
    committer.onDescriptorClosed();
    committer.expectInvalidation();
    for (int page = 0; page < 1000; page++) {
      writeBack(page);
    }
    assertThat(flushes).hasValue(2);

    now.addAndGet(TimeUnit.SECONDS.toNanos(1));
    writeBack(1000);
    assertThat(durable).hasValue(1001);
  }

  @Test
  void the_page_that_follows_a_series_of_msync_calls_is_flushed() {
    committer.onDescriptorClosed();
    committer.expectInvalidation();
    for (int page = 0; page < 10; page++) {
      writeBack(page);
      committer.onSynced();
    }
    writeBack(10);
    assertThat(durable).hasValue(11);
  }
}
