package io.curvefs.objectstore.s3;

import io.curvefs.objectstore.ObjectStoreMetrics;
import io.curvefs.objectstore.S3Credentials;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.s3.http.CaBundle;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

class S3CallExecutorTest {
  private static final S3Location NOWHERE =
      new S3Location(
          "bucket", "http://127.0.0.1:1", "us-east-1", S3Credentials.of("key", "secret"));

  /** As a host does that has as many threads as it may have. */
  private static final class FullHost extends ThreadPoolExecutor {
    private int refusals = 1;

    FullHost() {
      super(0, 8, 1, TimeUnit.SECONDS, new SynchronousQueue<>());
    }

    @Override
    public void execute(Runnable task) {
      if (refusals-- > 0) {
        throw new OutOfMemoryError("unable to create native thread");
      }
      super.execute(task);
    }
  }

  @Test
  void a_host_without_a_free_thread_delays_puts_and_does_not_end_them() throws Exception {
    ObjectStoreMetrics metrics = new ObjectStoreMetrics();
    S3ClientProvider clients =
        new S3ClientProvider(
            () -> NOWHERE, CaBundle.OF_PROCESS, S3ConnectionLimits.DEFAULTS, metrics);
    ScheduledExecutorService timer = Executors.newSingleThreadScheduledExecutor();
    FullHost threads = new FullHost();
    S3OutageMonitor watch =
        new S3OutageMonitor(
            metrics, System::nanoTime, () -> CompletableFuture.completedFuture(null));
    S3FailureClassifier failures = new S3FailureClassifier(clients, S3ConnectionLimits.DEFAULTS);
    S3CallExecutor calls =
        new S3CallExecutor(
            failures, S3ConnectionLimits.DEFAULTS, metrics, watch, () -> {}, threads, timer);
    try {
      CompletableFuture<Void> first = calls.start("writing a", 1, timeLeft -> null);
      CompletableFuture<Void> second = calls.start("writing b", 1, timeLeft -> null);
      first.get(30, TimeUnit.SECONDS);
      second.get(30, TimeUnit.SECONDS);
    } finally {
      timer.shutdownNow();
      threads.shutdownNow();
      clients.close();
    }
  }
}
