package io.curvefs.metaserver.node;

import io.curvefs.proto.BackupStatus;
import io.curvefs.runtime.metrics.GaugeTable;
import io.curvefs.runtime.metrics.GaugeTable.Series;
import io.micrometer.core.instrument.Tags;
import java.util.HashMap;
import java.util.Map;

/** The backup gauges of each file system. One thread updates them; any may read them. */
public final class BackupMetrics {
  private final GaugeTable gauges;

  BackupMetrics(GaugeTable gauges) {
    this.gauges = gauges;
  }

  /** Publishes the statuses by file system name, and removes the gauges of all others. */
  public void update(Map<String, BackupStatus> latest) {
    Map<Series, Long> values = new HashMap<>();
    latest.forEach(
        (name, status) -> {
          Tags tags = Tags.of("file_system", name);
          values.put(
              new Series("curvefs.backup.age.seconds", tags), Long.valueOf(status.getAgeSeconds()));
          values.put(
              new Series("curvefs.backup.interval.seconds", tags),
              Long.valueOf(status.getIntervalSeconds()));
          values.put(
              new Series("curvefs.backup.failures", tags), Long.valueOf(status.getFailures()));
          values.put(
              new Series("curvefs.backup.later.history", tags),
              status.getLaterBackup().isEmpty() ? 0L : 1L);
        });
    gauges.update(values);
  }
}
