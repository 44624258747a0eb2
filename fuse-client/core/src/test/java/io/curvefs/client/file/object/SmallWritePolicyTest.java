package io.curvefs.client.file.object;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;

class SmallWritePolicyTest {
  private final AtomicLong now = new AtomicLong();
  private final SmallWritePolicy policy = new SmallWritePolicy(() -> true, now::get);

  @Test
  void a_parallel_writer_uploads_until_it_slows_down() {
    for (int i = 0; i < SmallWritePolicy.PARALLEL_FLUSHES_MAX; i++) {
      assertThat(policy.beginFlush()).isTrue();
    }
    for (int i = 0; i < 100; i++) {
      assertThat(policy.beginFlush()).isFalse();
      policy.endFlush();
    }
    policy.endFlush();
    assertThat(policy.beginFlush()).isTrue();
    assertThat(policy.parallel()).isEqualTo(100);
  }

  @Test
  void a_decline_pauses_inline_commits_even_if_another_is_accepted() {
    policy.onDeclined();
    policy.onAccepted(1);
    assertThat(policy.beginFlush()).isFalse();
    now.addAndGet(TimeUnit.SECONDS.toNanos(1));
    assertThat(policy.beginFlush()).isTrue();
  }
}
