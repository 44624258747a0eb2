package io.curvefs.client.control.activity;

import io.curvefs.runtime.metrics.ServiceTier;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.zip.GZIPInputStream;
import java.util.zip.GZIPOutputStream;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.DeserializationFeature;
import tools.jackson.databind.json.JsonMapper;

/**
 * One sample of a mount, as one caller may see it. It contains no secret and no file name. Commands
 * of other versions read it, so the names of the components, nested ones too, must not change.
 *
 * @param uptimeSeconds the time of the sample on the worker's monotonic clock
 * @param metrics the metrics of docs/reference/metrics.md
 * @param settings the effective values of the mount options that affect speed: sizes in bytes,
 *     times in seconds, and switches as "true" or "false"
 * @param memcachedDown the first few memcached servers that are out of service, as HOST:PORT
 * @param cpu the limit of the mount's own process
 * @param tiers the sum over all jobs, including those that the caller may not see
 * @param inFlight the requests of all jobs that are in flight now
 * @param caller the caller's job, or that of its siblings if it watches them
 * @param jobs the jobs that the caller may see
 */
public record MountActivity(
    double uptimeSeconds,
    Map<String, Double> metrics,
    Map<String, String> settings,
    List<String> memcachedDown,
    CpuLimit cpu,
    Map<ServiceTier, TierUsage> tiers,
    int inFlight,
    JobKey caller,
    List<JobActivity> jobs) {
  private static final String STARTED = "process.start.time.seconds";
  private static final JsonMapper JSON =
      JsonMapper.builder().disable(DeserializationFeature.FAIL_ON_NULL_FOR_PRIMITIVES).build();

  public TierUsage tier(ServiceTier tier) {
    return tiers.getOrDefault(tier, TierUsage.NONE);
  }

  /** Returns a job's counters, which are 0 if the sample does not list it. */
  public JobActivity job(JobKey key) {
    return jobs.stream()
        .filter(job -> job.key().equals(key))
        .findAny()
        .orElse(JobActivity.idle(key));
  }

  /** Whether another worker took the earlier sample, so that all counters began again at 0. */
  public boolean restartedSince(MountActivity earlier) {
    return !Objects.equals(metrics.get(STARTED), earlier.metrics.get(STARTED));
  }

  /** Returns what each job has done since an earlier sample, or since a restart after it. */
  public List<JobActivity> jobsSince(MountActivity earlier) {
    boolean restarted = restartedSince(earlier);
    return jobs.stream()
        .map(job -> job.since(restarted ? JobActivity.idle(job.key()) : earlier.job(job.key())))
        .toList();
  }

  /** Returns JSON, compressed with gzip. */
  public byte[] encode() throws IOException {
    ByteArrayOutputStream bytes = new ByteArrayOutputStream();
    try (OutputStream gzip = new GZIPOutputStream(bytes)) {
      gzip.write(JSON.writeValueAsBytes(this));
    }
    return bytes.toByteArray();
  }

  /** Reverses {@link #encode}, ignoring unknown fields. */
  public static MountActivity decode(byte[] bytes) throws IOException {
    try (InputStream gzip = new GZIPInputStream(new ByteArrayInputStream(bytes))) {
      return JSON.readValue(gzip, MountActivity.class);
    } catch (JacksonException e) {
      throw new IOException(
          "cannot parse the mount's counters: use the curvefs command of the mount's version", e);
    }
  }
}
