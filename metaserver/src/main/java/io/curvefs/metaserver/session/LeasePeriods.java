package io.curvefs.metaserver.session;

import java.time.Duration;

/**
 * The periods of the leases that a metaserver grants. Tests shorten them; mounts learn them from
 * the responses.
 *
 * <p>Invariant: no period exceeds its default. A new leader assumes the default for everything that
 * earlier leaders granted, so the servers of a cluster need not agree on the periods.
 *
 * <p>The hidden options {@code --session-lease-millis}, {@code --metadata-lease-millis} and {@code
 * --lease-cooldown-millis} of the metaserver shorten the periods, and the system property {@code
 * curvefs.orphan_retention_seconds} the retention.
 *
 * @param session how long a session lasts without a heartbeat
 * @param metadata how long a metadata lease lasts after the request that renews it
 * @param cooldown how long a changed inode is not leased, because it is likely to change again
 * @param orphanRetention how long one leader keeps the removed files of an absent session
 */
public record LeasePeriods(
    Duration session, Duration metadata, Duration cooldown, Duration orphanRetention) {
  private static final Duration SESSION_MAX = Duration.ofSeconds(20);
  private static final Duration METADATA_MAX = Duration.ofSeconds(10);
  private static final Duration COOLDOWN_MAX = Duration.ofSeconds(3);

  /** A mount pins names only while both leases have over 2 s left, also just before a renewal. */
  private static final Duration LEASE_MIN = Duration.ofSeconds(5);

  private static final int POLLS_PER_LEASE = 5;

  public static final LeasePeriods DEFAULT =
      new LeasePeriods(SESSION_MAX, METADATA_MAX, COOLDOWN_MAX);

  public LeasePeriods {
    requireBetween("--session-lease-millis", session, LEASE_MIN, SESSION_MAX);
    requireBetween("--metadata-lease-millis", metadata, LEASE_MIN, METADATA_MAX);
    requireBetween("--lease-cooldown-millis", cooldown, Duration.ofMillis(1), COOLDOWN_MAX);
  }

  public LeasePeriods(Duration session, Duration metadata, Duration cooldown) {
    this(session, metadata, cooldown, SessionOpenInodeTracker.RETENTION);
  }

  private static void requireBetween(String option, Duration value, Duration min, Duration max) {
    if (value.compareTo(min) < 0 || value.compareTo(max) > 0) {
      throw new IllegalArgumentException(
          "%s must be %s to %s, not %s"
              .formatted(option, min.toMillis(), max.toMillis(), value.toMillis()));
    }
  }

  /** Returns how long a leader may hold back the response that renews a metadata lease. */
  public long pollMillisMax() {
    return Math.min(session.toMillis(), metadata.toMillis()) / POLLS_PER_LEASE;
  }

  public LeasePeriods withCooldown(Duration period) {
    return new LeasePeriods(session, metadata, period, orphanRetention);
  }

  public LeasePeriods withOrphanRetention(Duration period) {
    return new LeasePeriods(session, metadata, cooldown, period);
  }
}
