package io.curvefs.metaserver.coordinator.usage;

import io.curvefs.metaserver.coordinator.leader.Coordinator;
import io.curvefs.metaserver.coordinator.leader.JobStepRunner;
import io.curvefs.metaserver.coordinator.leader.PeriodicCoordinatorJob;
import io.curvefs.runtime.metrics.GaugeTable;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.ScheduledExecutorService;
import java.util.function.LongSupplier;

/**
 * Refreshes the usage gauges while this server leads the coordinator, and removes them otherwise.
 */
public final class UsageMetricsJob extends PeriodicCoordinatorJob {
  private static final Duration INTERVAL = Duration.ofSeconds(15);

  private final Coordinator coordinator;
  private final UsageCollector collector;
  private final GaugeTable gauges;
  private final LongSupplier nanoTime;
  private long dueNanos;

  public UsageMetricsJob(
      Coordinator coordinator,
      UsageCollector collector,
      GaugeTable gauges,
      LongSupplier nanoTime,
      ScheduledExecutorService thread) {
    super(thread);
    this.coordinator = coordinator;
    this.collector = collector;
    this.gauges = gauges;
    this.nanoTime = nanoTime;
    this.dueNanos = nanoTime.getAsLong();
  }

  @Override
  protected void work() {
    JobStepRunner.attempt("usage metrics", this::refresh);
  }

  private void refresh() {
    if (coordinator.leaderTerm() == null) {
      gauges.update(Map.of());
    } else if (nanoTime.getAsLong() - dueNanos >= 0) {
      try {
        gauges.update(collector.collect(coordinator.tables().fileSystems()));
      } finally {
        dueNanos = nanoTime.getAsLong() + INTERVAL.toNanos();
      }
    }
  }
}
