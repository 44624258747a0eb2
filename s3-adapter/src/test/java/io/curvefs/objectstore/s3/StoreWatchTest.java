package io.curvefs.objectstore.s3;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.ObjectStoreException.Kind;
import io.curvefs.objectstore.ObjectStoreMetrics;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;

class StoreWatchTest {
  private static final ObjectStoreException NO_CONNECTION =
      new ObjectStoreException(Kind.UNREACHABLE, "no connection");

  private final ObjectStoreMetrics metrics = new ObjectStoreMetrics();
  private long seconds = System.nanoTime() / 1_000_000_000;
  private int questions;
  private @Nullable ObjectStoreException answer;
  private final S3OutageMonitor watch =
      new S3OutageMonitor(
          metrics,
          () -> seconds * 1_000_000_000,
          () -> {
            questions++;
            return CompletableFuture.completedFuture(answer);
          });

  /** Time passes, with a look each second. */
  private void pass(int span) {
    for (int i = 0; i < span; i++) {
      seconds++;
      watch.check();
    }
  }

  @Test
  void an_outage_begins_once_and_ends_though_nobody_asks_any_more() {
    answer = NO_CONNECTION;
    for (int i = 0; i < 9; i++) {
      watch.attemptStarted();
      watch.attemptFinished(NO_CONNECTION);
      pass(1);
    }
    assertThat(metrics.outages()).isEqualTo(1);
    assertThat(metrics.outageSeconds()).isPositive();
    pass(60);
    answer = null;
    pass(1);
    assertThat(metrics.outageSeconds()).isZero();
    int asked = questions;
    pass(60);
    assertThat(questions).as("of a store that nobody uses").isEqualTo(asked);
    assertThat(metrics.outages()).isEqualTo(1);
  }

  @Test
  void a_store_that_takes_requests_and_says_nothing_is_away_too() {
    answer = NO_CONNECTION;
    watch.attemptStarted();
    pass(2);
    assertThat(metrics.outages()).isZero();
    pass(2);
    assertThat(metrics.outages()).isEqualTo(1);
    watch.attemptFinished(null);
    assertThat(metrics.outageSeconds()).isZero();
  }

  @Test
  void a_slow_request_a_hiccup_and_a_refusal_are_no_outage() {
    watch.attemptStarted(); // takes a minute
    pass(60);
    assertThat(questions).isPositive();
    answer = NO_CONNECTION;
    watch.attemptStarted();
    watch.attemptFinished(NO_CONNECTION);
    pass(1);
    watch.attemptStarted();
    watch.attemptFinished(new ObjectStoreException(Kind.NOT_FOUND, "no such object"));
    watch.attemptFinished(null);
    pass(60);
    assertThat(metrics.outages()).isZero();
  }
}
