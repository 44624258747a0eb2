package io.curvefs.simulation.pagecache;

import io.curvefs.id.InodeId;
import io.curvefs.runtime.simulation.SimulatedProcess;
import io.curvefs.runtime.simulation.Simulation;
import io.curvefs.simulation.SimulatedMount;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;

/**
 * The oldest version of a file that a read through an open descriptor may return on each host. That
 * is the last one whose fsync, msync, close or truncate has returned, unless the host has no
 * leases, or the writer has had a reason to stop waiting for it.
 *
 * <p>Each reason is a fault of that host, so an election or a split alone is none. After the
 * recovery, only a drop that is stuck behind a wait for a slow upload remains.
 *
 * <p>With write-back, a host that is waiting for an upload of the file also learns late of growth.
 * No run has enough hosts for a crowd, so that exception does not apply.
 */
final class SyncedVersions {
  /** How long a lost message or a pause can keep a host from its leader: a request's timeout. */
  private static final Duration AFTERMATH = Duration.ofSeconds(15);

  /** How long a mount postpones growth, and a second for the work. */
  private static final Duration POSTPONEMENT = Duration.ofSeconds(3);

  private final Testbed testbed;
  private final Simulation simulation;
  private final InodeId file;
  private final Duration lease;
  private final Map<SimulatedProcess, Lag> lags = new HashMap<>();

  /** The last version whose length each host must know, although it has postponed growth. */
  private final Map<SimulatedProcess, Lag> postponed = new HashMap<>();

  private int synced;

  /**
   * @param version the last one that the host must have
   * @param until the earliest time at which the host is known to have caught up
   * @param isBehindUpload whether a wait for another host's upload has caused it
   */
  private record Lag(int version, long until, boolean isBehindUpload) {}

  SyncedVersions(Testbed testbed, InodeId file) {
    this.testbed = testbed;
    this.simulation = testbed.cluster().simulation();
    this.file = file;
    this.lease = testbed.cluster().periods().metadata();
  }

  /**
   * Records that a call has returned.
   *
   * @param changedAt when its first change was made
   */
  void onSynced(int version, long changedAt) {
    for (SimulatedMount host : testbed.mounts()) {
      int lastLength = oldestLengthFor(host);
      if (host.traffic().hasAwaitedUploadSince(file, changedAt - POSTPONEMENT.toNanos())) {
        postponed.put(
            host.process(), new Lag(lastLength, simulation.nanos() + POSTPONEMENT.toNanos(), true));
      }
      int last = isLagging(host) ? lags.get(host.process()).version : synced;
      if (host.options().leases() && mayBeGivenUp(host, changedAt)) {
        long until = simulation.nanos() + (hasLease(host) ? lease.toNanos() : 0);
        boolean isBehindUpload = isBehindUpload(host) || isDropStuckBehindUpload(host);
        lags.put(host.process(), new Lag(last, until, isBehindUpload));
        simulation.trace(
            () -> "EXCUSED " + host.process() + " may miss " + version + " of " + file);
      }
    }
    synced = version;
  }

  /** The leader's period starts before the notice arrives, so half of it counts as overdue. */
  private boolean isOverdue(Duration age) {
    return age.compareTo(lease.dividedBy(2)) > 0;
  }

  private boolean isDropStuckBehindUpload(SimulatedMount host) {
    return host.traffic()
        .unappliedFor(file)
        .filter(this::isOverdue)
        .filter(
            age -> host.traffic().hasAwaitedUploadSince(file, simulation.nanos() - age.toNanos()))
        .isPresent();
  }

  private boolean isBehindUpload(SimulatedMount host) {
    return isLagging(host) && lags.get(host.process()).isBehindUpload;
  }

  private boolean mayBeGivenUp(SimulatedMount host, long changedAt) {
    if (host.traffic().unappliedFor(file).filter(this::isOverdue).isPresent()) {
      return true;
    }
    long since = simulation.nanos() - AFTERMATH.toNanos();
    boolean wasCutOff =
        host.process().wasSuspendedSince(since)
            || testbed.cluster().network().wasDisturbedSince(host.process().name(), since);
    return wasCutOff
        && (!hasLease(host)
            || simulation.nanos() - changedAt >= lease.toNanos()
            || host.traffic().unacknowledgedFor(file).filter(this::isOverdue).isPresent());
  }

  private boolean hasLease(SimulatedMount host) {
    return host.meta().watches().isCurrent(file);
  }

  private boolean isLagging(SimulatedMount host) {
    Lag lag = lags.get(host.process());
    if (lag != null
        && simulation.nanos() >= lag.until
        && hasLease(host)
        && host.traffic().unacknowledgedFor(file).isEmpty()) {
      lags.remove(host.process());
    }
    return lags.containsKey(host.process());
  }

  /** Like {@link #oldestFor}, for the version at whose length a read may end. */
  int oldestLengthFor(SimulatedMount host) {
    Lag lag = postponed.get(host.process());
    if (lag != null
        && simulation.nanos() >= lag.until
        && !host.traffic()
            .hasAwaitedUploadSince(file, simulation.nanos() - POSTPONEMENT.toNanos())) {
      postponed.remove(host.process());
      lag = null;
    }
    return Math.min(oldestFor(host), lag == null ? synced : lag.version);
  }

  /** Returns the oldest version for a read that starts now. */
  int oldestFor(SimulatedMount host) {
    if (!host.options().leases()) {
      return 0;
    }
    boolean isExcused = testbed.isHealthy() ? isBehindUpload(host) : isLagging(host);
    return isExcused ? lags.get(host.process()).version : synced;
  }
}
