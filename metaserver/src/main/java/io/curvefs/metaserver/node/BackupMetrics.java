package io.curvefs.metaserver.node;

import io.curvefs.proto.BackupStatus;
import io.micrometer.core.instrument.Gauge;
import io.micrometer.core.instrument.MeterRegistry;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.ToLongFunction;

/** The backup gauges of each file system. One thread updates them; any may read them. */
public final class BackupMetrics {
  private final MeterRegistry registry;
  private final Map<String, List<Gauge>> gauges = new HashMap<>();
  private volatile Map<String, BackupStatus> statuses = Map.of();

  BackupMetrics(MeterRegistry registry) {
    this.registry = registry;
  }

  /** Publishes the statuses by file system name, and removes the gauges of all others. */
  public void update(Map<String, BackupStatus> latest) {
    for (String name : statuses.keySet()) {
      if (!latest.containsKey(name)) {
        Objects.requireNonNull(gauges.remove(name)).forEach(registry::remove);
      }
    }
    statuses = latest;
    latest.keySet().forEach(name -> gauges.computeIfAbsent(name, this::register));
  }

  private List<Gauge> register(String fileSystem) {
    return List.of(
        gauge("curvefs.backup.age.seconds", fileSystem, BackupStatus::getAgeSeconds),
        gauge("curvefs.backup.interval.seconds", fileSystem, BackupStatus::getIntervalSeconds),
        gauge("curvefs.backup.failures", fileSystem, BackupStatus::getFailures));
  }

  private Gauge gauge(String name, String fileSystem, ToLongFunction<BackupStatus> value) {
    return Gauge.builder(
            name,
            () -> {
              BackupStatus status = statuses.get(fileSystem);
              return status == null ? Double.NaN : (double) value.applyAsLong(status);
            })
        .tag("file_system", fileSystem)
        .register(registry);
  }
}
