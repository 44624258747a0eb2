package io.curvefs.runtime.metrics;

import io.micrometer.core.instrument.Gauge;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.Tags;
import java.util.HashMap;
import java.util.Map;
import java.util.Objects;

/** Gauges whose series come and go. One thread updates them; any may read them. */
public final class GaugeTable {
  private final MeterRegistry registry;
  private final Map<Series, Gauge> gauges = new HashMap<>();
  private volatile Map<Series, Long> values = Map.of();

  /** The name and tags of one gauge. */
  public record Series(String name, Tags tags) {}

  public GaugeTable(MeterRegistry registry) {
    this.registry = registry;
  }

  /** Publishes these values, and removes all other series. */
  public void update(Map<Series, Long> latest) {
    for (Series series : values.keySet()) {
      if (!latest.containsKey(series)) {
        registry.remove(Objects.requireNonNull(gauges.remove(series)));
      }
    }
    values = Map.copyOf(latest);
    latest.keySet().forEach(series -> gauges.computeIfAbsent(series, this::register));
  }

  private Gauge register(Series series) {
    return Gauge.builder(
            series.name(),
            () -> {
              Long value = values.get(series);
              return value == null ? Double.NaN : value.doubleValue();
            })
        .tags(series.tags())
        .register(registry);
  }
}
