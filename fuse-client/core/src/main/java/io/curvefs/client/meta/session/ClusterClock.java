package io.curvefs.client.meta.session;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.proto.Timestamp;
import io.curvefs.runtime.time.HostClock;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The clock from which a mount takes file times: the host's, unless the metaservers prove it wrong.
 * Thread-safe.
 *
 * <p>A clock is described by its <i>origin</i>, the time that it shows minus the boot clock's, in
 * microseconds. A step of the host's clock therefore changes no other origin. A server reads its
 * clock between the request and the response, which bounds its origin whatever the delays are.
 *
 * <p>Invariant: the time leaves the host's clock only if a majority of the asked servers prove that
 * clock wrong in the same direction, and only as far as all of that majority prove. A server that
 * gives no time proves nothing, but still counts. A minority of wrong clocks thus shifts nothing.
 */
final class ClusterClock implements HostClock {
  private static final Logger log = LoggerFactory.getLogger(ClusterClock.class);

  /** Clocks that differ by no more than this count as equal. */
  private static final long TOLERANCE_MICROS = 100_000;

  /** A measurement whose bounds are further apart is repeated at the next opportunity. */
  private static final long UNCERTAINTY_MICROS_MAX = 1_000_000;

  private static final Duration PERIOD = Duration.ofMinutes(1);

  private final HostClock host;
  private final Supplier<List<CompletableFuture<Long>>> servers;

  /** Null while the servers give no time. Written under the lock. */
  private volatile @Nullable Estimate estimate;

  @GuardedBy("this")
  private @Nullable Measurement latest;

  /** The origin of the cluster's time, and that of the host's clock when it was last checked. */
  private record Estimate(long origin, long hostOrigin) {}

  /** The origins that no majority rules out. */
  private record Bounds(long earliest, long latest) {
    boolean allow(long origin) {
      return isClose(origin, nearest(origin));
    }

    long nearest(long origin) {
      return Math.max(earliest, Math.min(latest, origin));
    }
  }

  /**
   * @param servers asks each of some servers for its time, without blocking. A result is in
   *     microseconds since 1970, or 0 if the server gives none. It must complete or fail in time
   */
  ClusterClock(HostClock host, Supplier<List<CompletableFuture<Long>>> servers) {
    this.host = host;
    this.servers = servers;
  }

  @Override
  public Timestamp now() {
    Timestamp own = host.now();
    Estimate known = estimate;
    if (known == null) {
      return own;
    }
    long micros = known.origin + bootMicros();
    if (isClose(micros, own.getSeconds() * 1_000_000 + own.getNanos() / 1000)) {
      return own;
    }
    return Timestamp.newBuilder()
        .setSeconds(Math.floorDiv(micros, 1_000_000))
        .setNanos(Math.floorMod(micros, 1_000_000) * 1000)
        .build();
  }

  @Override
  public long nanoTime() {
    return host.nanoTime();
  }

  @Override
  public long bootNanos() {
    return host.bootNanos();
  }

  /** Returns how far the host's clock is ahead of this one; 0 if this one follows it. */
  long hostOffsetMillis() {
    Estimate known = estimate;
    return known == null ? 0 : offsetMillis(hostOrigin(), known.origin);
  }

  /** Measures again after a period, an inconclusive measurement or a step. Does not block. */
  void measureIfDue() {
    boolean isDue;
    synchronized (this) {
      isDue = latest == null || latest.isOutdated();
    }
    if (isDue) {
      var unused = measure();
    }
  }

  /** Asks the servers. The result is true if that has changed the correction, and never fails. */
  CompletableFuture<Boolean> measure() {
    long sentAt = bootMicros();
    List<CompletableFuture<Long>> times = servers.get();
    Measurement measurement = new Measurement(sentAt, times.size());
    synchronized (this) {
      latest = measurement;
    }
    for (CompletableFuture<Long> time : times) {
      var unused = time.whenComplete((micros, failure) -> onResponse(measurement, micros));
    }
    return times.isEmpty() ? CompletableFuture.completedFuture(false) : measurement.ended;
  }

  private void onResponse(Measurement measurement, @Nullable Long micros) {
    long receivedAt = bootMicros();
    boolean hasEnded;
    boolean hasShifted;
    synchronized (this) {
      measurement.add(micros, receivedAt);
      hasEnded = measurement.isConclusive() || measurement.pending == 0;
      Bounds bounds = measurement.bounds();
      if (measurement.equals(latest) && bounds != null) {
        measurement.hasShifted |= keepWithin(bounds);
      } else if (measurement.equals(latest) && hasEnded) {
        if (measurement.isConclusive() || hasHostStepped()) {
          estimate = null;
        }
      }
      hasShifted = measurement.hasShifted;
    }
    if (hasEnded) {
      measurement.ended.complete(hasShifted);
    }
  }

  /** Changes the time as little as the bounds demand, and returns whether it has. */
  @GuardedBy("this")
  private boolean keepWithin(Bounds bounds) {
    long own = hostOrigin();
    Estimate known = estimate;
    long before = known == null ? own : known.origin;
    // After a step, which may be a repair, the host's clock must be proven wrong again.
    long origin = known == null || hasHostStepped() ? own : known.origin;
    if (!bounds.allow(origin)) {
      origin = bounds.allow(own) ? own : bounds.nearest(origin);
    }
    estimate = new Estimate(origin, own);
    long offset = offsetMillis(own, origin);
    long offsetBefore = known == null ? 0 : offsetMillis(known.hostOrigin, known.origin);
    if (offset != 0 && !isClose(offset * 1000, offsetBefore * 1000)) {
      log.warn(
          "this host's clock is {} ms {} the metaservers', so file times are corrected: synchronize it",
          Math.abs(offset),
          offset < 0 ? "behind" : "ahead of");
    } else if (offset == 0 && offsetBefore != 0) {
      log.info("this host's clock agrees with the metaservers' again");
    }
    return !isClose(origin, before);
  }

  private boolean hasHostStepped() {
    Estimate known = estimate;
    return known != null && !isClose(known.hostOrigin, hostOrigin());
  }

  /** The median of three, because a pause between two readings distorts their difference. */
  private long hostOrigin() {
    long first = host.micros() - bootMicros();
    long second = host.micros() - bootMicros();
    long third = host.micros() - bootMicros();
    return Math.max(Math.min(first, second), Math.min(Math.max(first, second), third));
  }

  private long bootMicros() {
    return Math.floorDiv(host.bootNanos(), 1000);
  }

  private static long offsetMillis(long hostOrigin, long origin) {
    return isClose(hostOrigin, origin) ? 0 : (hostOrigin - origin) / 1000;
  }

  private static boolean isClose(long micros, long otherMicros) {
    return Math.abs(micros - otherMicros) <= TOLERANCE_MICROS;
  }

  /** One request to each server. Used under the clock's lock. */
  private final class Measurement {
    final CompletableFuture<Boolean> ended = new CompletableFuture<>();
    int pending;
    boolean hasShifted;

    private final long sentAt;
    private final int asked;
    private final int majority;
    private final List<Long> lowerBounds = new ArrayList<>();
    private final List<Long> upperBounds = new ArrayList<>();
    private int withoutTime;

    Measurement(long sentAt, int asked) {
      this.sentAt = sentAt;
      this.asked = asked;
      this.majority = asked / 2 + 1;
      this.pending = asked;
    }

    /** Adds a server's time, which is null if the request has failed. */
    void add(@Nullable Long micros, long receivedAt) {
      pending--;
      if (micros != null && micros == 0) {
        withoutTime++;
      } else if (micros != null) {
        lowerBounds.add(micros - receivedAt);
        upperBounds.add(micros - sentAt);
        lowerBounds.sort(Collections.reverseOrder());
        Collections.sort(upperBounds);
      }
    }

    /** Returns null until a majority has given its time. Later responses narrow the bounds. */
    @Nullable Bounds bounds() {
      return lowerBounds.size() < majority
          ? null
          : new Bounds(lowerBounds.get(majority - 1), upperBounds.get(majority - 1));
    }

    /** Whether a majority agrees on the time, or none can give it. */
    boolean isConclusive() {
      Bounds bounds = bounds();
      return bounds == null
          ? asked - withoutTime < majority
          : bounds.latest - bounds.earliest <= UNCERTAINTY_MICROS_MAX;
    }

    boolean isOutdated() {
      return isConclusive()
          ? hasHostStepped() || bootMicros() - sentAt >= PERIOD.toMillis() * 1000
          : pending == 0;
    }
  }
}
