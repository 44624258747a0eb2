package io.curvefs.client.fuse.jnr;

import io.curvefs.client.fuse.jnr.FuseCallbackTable.FuseOperation;
import io.curvefs.runtime.metrics.LatencyTimers;
import io.micrometer.core.instrument.Counter;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.Timer;
import java.util.EnumMap;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/** Counts and times the kernel's requests. Thread-safe. */
final class FuseMetrics {
  private final Map<FuseOperation, Timer> operations = new EnumMap<>(FuseOperation.class);
  private final Counter bytesRead;
  private final Counter bytesWritten;
  private final Counter localOpens;
  private final ThreadLocal<RequestTiming> running = ThreadLocal.withInitial(RequestTiming::new);

  /** The request that a thread is processing. */
  private static final class RequestTiming {
    /** Null once the request has been recorded. */
    @Nullable Timer timer;

    long startNanos;
  }

  FuseMetrics(MeterRegistry registry) {
    for (FuseOperation place : FuseOperation.values()) {
      operations.put(
          place,
          LatencyTimers.timer(registry, "curvefs.fuse.operations", "operation", place.name()));
    }
    bytesRead = registry.counter("curvefs.fuse.bytes.read");
    bytesWritten = registry.counter("curvefs.fuse.bytes.written");
    localOpens = registry.counter("curvefs.fuse.opens.local");
  }

  /** Starts timing this thread's request. */
  void start(FuseOperation operation) {
    RequestTiming own = running.get();
    own.timer = operations.get(operation);
    own.startNanos = System.nanoTime();
  }

  /**
   * Records this thread's request, unless it already was. Called before the reply is sent, so an
   * application that has the reply also sees it in the metrics.
   */
  void done() {
    RequestTiming own = running.get();
    Timer timer = own.timer;
    if (timer != null) {
      own.timer = null;
      timer.record(System.nanoTime() - own.startNanos, TimeUnit.NANOSECONDS);
    }
  }

  void read(long bytes) {
    bytesRead.increment((double) bytes);
  }

  /** Counts an open whose reads the kernel serves directly (passthrough). */
  void openedLocally() {
    localOpens.increment();
  }

  void written(long bytes) {
    bytesWritten.increment((double) bytes);
  }
}
