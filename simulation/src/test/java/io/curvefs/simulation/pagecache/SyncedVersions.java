package io.curvefs.simulation.pagecache;

import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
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
 * <p>Each reason is a fault of that host, or a frozen leader, which cuts off all hosts. An election
 * or a split alone is none. After the recovery, only a drop that is stuck behind a slow transfer
 * remains: a wait for an upload, or a distant host's read of many inline blocks, which a mount
 * without caches fetches one by one.
 *
 * <p>With write-back, a host that is waiting for an upload of the file also learns late of growth.
 * No run has enough hosts for a crowd, so that exception does not apply.
 */
final class SyncedVersions {
  /** How long a lost message or a pause can keep a host from its leader: a request's timeout. */
  private static final Duration AFTERMATH = Duration.ofSeconds(15);

  /** How long a mount postpones growth, and a second for the work. */
  private static final Duration POSTPONEMENT = Duration.ofSeconds(3);

  /** These take the distant host 2 s. */
  private static final int MANY_INLINE_READS = 10;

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
   * @param isBehindTransfer whether a slow transfer has caused it
   */
  private record Lag(int version, long until, boolean isBehindTransfer) {}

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
        boolean isBehindTransfer = isBehindTransfer(host) || isDropStuckBehindTransfer(host);
        lags.put(host.process(), new Lag(last, until, isBehindTransfer));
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

  private boolean isDropStuckBehindTransfer(SimulatedMount host) {
    return host.traffic()
        .unappliedFor(file)
        .filter(this::isOverdue)
        .filter(
            age ->
                host.traffic().hasAwaitedUploadSince(file, simulation.nanos() - age.toNanos())
                    || host.traffic().inlineReadsSinceUnapplied(file) >= MANY_INLINE_READS)
        .isPresent();
  }

  private boolean isBehindTransfer(SimulatedMount host) {
    return isLagging(host) && lags.get(host.process()).isBehindTransfer;
  }

  private boolean mayBeGivenUp(SimulatedMount host, long changedAt) {
    if (host.traffic().unappliedFor(file).filter(this::isOverdue).isPresent()) {
      return true;
    }
    long since = simulation.nanos() - AFTERMATH.toNanos();
    boolean wasCutOff =
        host.process().wasSuspendedSince(since)
            || (!hasLease(host) && wasLeaderSuspendedSince(host, since))
            || testbed.cluster().network().wasDisturbedSince(host.process().name(), since);
    return wasCutOff
        && (!hasLease(host)
            || simulation.nanos() - changedAt >= lease.toNanos()
            || host.traffic().unacknowledgedFor(file).filter(this::isOverdue).isPresent());
  }

  private boolean wasLeaderSuspendedSince(SimulatedMount host, long nanos) {
    int group = host.meta().fileSystem().getPartitionGroups(file.partition());
    return testbed
        .cluster()
        .raft()
        .leader(new RaftGroupId(group))
        .filter(leader -> leader.wasSuspendedSince(nanos))
        .isPresent();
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
    boolean isExcused = testbed.isHealthy() ? isBehindTransfer(host) : isLagging(host);
    return isExcused ? lags.get(host.process()).version : synced;
  }
}
