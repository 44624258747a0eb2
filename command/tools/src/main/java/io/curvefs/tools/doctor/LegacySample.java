package io.curvefs.tools.doctor;

import io.curvefs.client.control.activity.CpuLimit;
import io.curvefs.client.control.activity.JobActivity;
import io.curvefs.client.control.activity.JobKey;
import io.curvefs.client.control.activity.MountActivity;
import io.curvefs.client.control.activity.ThreadTimes;
import io.curvefs.client.control.activity.TierUsage;
import io.curvefs.runtime.metrics.ServiceTier;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/** Approximates a sample from the metrics of a mount of release 0.3 or earlier. */
final class LegacySample {
  /** The only job of such a sample. */
  static final JobKey ALL = new JobKey(JobKey.UNKNOWN_UID, "the whole mount", "", 0);

  private final Map<String, Double> metrics;

  private LegacySample(Map<String, Double> metrics) {
    this.metrics = metrics;
  }

  static MountActivity of(Map<String, Double> metrics) {
    LegacySample sample = new LegacySample(metrics);
    Map<ServiceTier, TierUsage> tiers = TierUsage.byTier(sample::usage);
    double wait =
        sample
            .operations("READ")
            .plus(sample.usage(ServiceTier.METADATA))
            .plus(sample.usage(ServiceTier.WRITES))
            .waitSeconds();
    JobActivity all =
        new JobActivity(ALL, tiers, wait, 0, 0, new ThreadTimes(wait, 0, 0), CpuLimit.UNKNOWN);
    return new MountActivity(
        0, metrics, Map.of(), List.of(), CpuLimit.UNKNOWN, tiers, 0, ALL, List.of(all));
  }

  private TierUsage usage(ServiceTier tier) {
    String tag = "{tier=" + ReportText.key(tier) + "}";
    return switch (tier) {
      case MEMORY, DISK, MEMCACHED ->
          new TierUsage(
              (long) value("cache.hits" + tag), (long) value("cache.bytes.served" + tag), 0);
      case STORE -> timer("s3.answers", "{verb=GET}").plus(bytes("s3.bytes.received"));
      case METADATA ->
          timer("fuse.operations", "")
              .since(operations("READ", "WRITE", "FLUSH", "FSYNC", "GETXATTR", "SETLK", "FLOCK"));
      case WRITES -> operations("WRITE", "FLUSH", "FSYNC").plus(bytes("fuse.bytes.written"));
    };
  }

  private TierUsage operations(String... names) {
    return Stream.of(names)
        .map(name -> timer("fuse.operations", "{operation=" + name + "}"))
        .reduce(TierUsage.NONE, TierUsage::plus);
  }

  private TierUsage timer(String name, String tag) {
    return new TierUsage((long) value(name + tag), 0, value(name + ".seconds" + tag));
  }

  private TierUsage bytes(String name) {
    return new TierUsage(0, (long) value(name), 0);
  }

  private double value(String name) {
    return Observation.sum(metrics, "curvefs." + name);
  }
}
