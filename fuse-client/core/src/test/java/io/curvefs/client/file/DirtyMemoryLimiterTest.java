package io.curvefs.client.file;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.cache.page.PagePool;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import java.io.IOException;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;

/** A crowded buffer, whose files wait a minute each before they answer. */
class DirtyMemoryLimiterTest {
  private static final int PAGES = 8;
  private static final int FILES = 30;

  private final AtomicLong now = new AtomicLong(1);
  private final AtomicInteger asked = new AtomicInteger();
  private final DirtyMemoryLimiter buffer =
      new DirtyMemoryLimiter(
          new PagePool(PAGES * PagePool.PAGE_BYTES),
          PAGES * PagePool.PAGE_BYTES,
          Duration.ofSeconds(150),
          now::get);

  private void crowd(DirtyMemoryLimiter.DirtyFile answer) throws IOException {
    buffer.acquire(PAGES - 1);
    for (int i = 0; i < FILES; i++) {
      buffer.written(
          () -> {
            asked.incrementAndGet();
            now.addAndGet(TimeUnit.MINUTES.toNanos(1));
            return answer.send();
          });
    }
  }

  @Test
  void when_one_file_cannot_be_sent_the_others_are_not_asked() throws IOException {
    crowd(
        () -> {
          throw new ErrorCodeException(ErrorCode.EIO);
        });
    assertThat(buffer.acquire(1)).as("there is room left").hasSize(1);
    assertThat(asked).hasValue(1);
  }

  @Test
  void a_large_buffer_holds_only_twice_the_upload_window_of_sealed_data() throws IOException {
    DirtyMemoryLimiter large =
        new DirtyMemoryLimiter(new PagePool(1 << 20), 8L << 30, Duration.ZERO, now::get);
    AtomicLong window = new AtomicLong(4 << 20);
    large.followUploadWindow(window::get);
    int pagesOf96Mib = (96 << 20) / PagePool.PAGE_BYTES;

    large.sending(pagesOf96Mib - 1);
    assertThat(large.acquire(1)).hasSize(1);
    large.sending(1);
    assertThatThrownBy(() -> large.acquire(1)).isInstanceOf(ErrorCodeException.class);

    window.set(96 << 20);
    assertThat(large.acquire(1)).hasSize(1);
    large.sending(pagesOf96Mib);
    assertThatThrownBy(() -> large.acquire(1)).isInstanceOf(ErrorCodeException.class);

    large.failed(pagesOf96Mib, new ErrorCodeException(ErrorCode.EIO));
    assertThat(large.acquire(1)).as("failing uploads do not count").hasSize(1);
  }

  @Test
  void a_write_asks_no_more_files_when_its_time_is_over() throws IOException {
    crowd(() -> 0);
    assertThat(buffer.acquire(1)).as("there is room left").hasSize(1);
    assertThat(asked).as("files asked within 150 s").hasValue(3);
  }
}
