package io.curvefs.client.meta.session;

import io.curvefs.runtime.metrics.LatencyTimers;
import io.curvefs.runtime.metrics.TierTrace;
import io.curvefs.runtime.rpc.OperationNames;
import io.curvefs.runtime.time.HostClock;
import io.micrometer.core.instrument.Counter;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.Timer;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;

/** Counts and times requests to the metaservers by operation. Thread-safe. */
final class MetaRequestMetrics {
  private final HostClock clock;
  private final MeterRegistry registry;
  private final Map<Enum<?>, OperationMeters> meters = new ConcurrentHashMap<>();

  private record OperationMeters(Counter requests, Timer latency) {}

  MetaRequestMetrics(HostClock clock, MeterRegistry registry) {
    this.clock = clock;
    this.registry = registry;
  }

  /** Sends a request and counts it once, regardless of retries. */
  <T> CompletableFuture<T> send(Enum<?> operation, Supplier<CompletableFuture<T>> request) {
    OperationMeters counting = meters.computeIfAbsent(operation, this::meters);
    counting.requests.increment();
    TierTrace.current().sentMetadataRequest();
    long begun = clock.nanoTime();
    return request
        .get()
        .whenComplete(
            (answer, failure) ->
                counting.latency.record(clock.nanoTime() - begun, TimeUnit.NANOSECONDS));
  }

  private OperationMeters meters(Enum<?> operation) {
    String label = OperationNames.of(operation);
    return new OperationMeters(
        registry.counter("curvefs.meta.requests", "operation", label),
        LatencyTimers.timer(registry, "curvefs.meta.answers", "operation", label));
  }

  /** Operation labels for messages that have no kind field. */
  enum OperationLabel {
    WAIT_LOCK,
    KEEP_OPEN
  }
}
