package io.curvefs.admin.dump;

import io.curvefs.admin.support.AdminClient;
import io.curvefs.objectstore.BucketOwnership;
import io.curvefs.objectstore.BucketOwnership.ClusterHeartbeat;
import io.curvefs.objectstore.BucketProbe;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.runtime.rpc.Deadline;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.List;

/**
 * Decides from heartbeats whether another cluster still uses a file system. It compares only times
 * of the store's clock.
 *
 * @param initial the other clusters' heartbeats when the check began, newest first
 */
record BucketInUseCheck(BucketOwnership ownership, List<ClusterHeartbeat> initial) {
  private static final Duration TIMEOUT = BucketOwnership.HEARTBEAT_INTERVAL.multipliedBy(3);
  private static final Duration POLL_INTERVAL = Duration.ofSeconds(1);

  static BucketInUseCheck begin(BucketOwnership ownership) throws IOException {
    return new BucketInUseCheck(ownership, ownership.otherOwners());
  }

  /** Waits until the last heartbeat has timed out, and fails if a new one arrives. */
  void awaitTimeout(AdminClient client) throws IOException {
    if (initial.isEmpty()) {
      return;
    }
    ClusterHeartbeat last = initial.get(0);
    if (!last.time().isAfter(Instant.EPOCH)) {
      throw new IOException(
          "the store lists no modification times, so the old cluster may still be running: stop"
              + " it, then pass --force");
    }
    Instant now =
        BucketProbe.storeTime(
            ownership.store(), ObjectKeys.prefix(ownership.fsUuid()), client.scheduler());
    long age = Math.max(0, Duration.between(last.time(), now).toSeconds());
    long left = TIMEOUT.toSeconds() - age;
    if (left > 0) {
      System.err.printf(
          "cluster %s used the bucket %d s ago; waiting up to %d s to see whether it has stopped%n",
          last.cluster(), age, left);
    }
    Deadline end = Deadline.in(client.scheduler(), Duration.ofSeconds(Math.max(0, left)));
    while (!end.hasPassed()) {
      client.pause(POLL_INTERVAL);
      requireNoNewHeartbeat();
    }
  }

  void requireNoNewHeartbeat() throws IOException {
    for (ClusterHeartbeat heartbeat : ownership.otherOwners()) {
      if (!initial.contains(heartbeat)) {
        throw new IOException(
            ("cluster %s is still using the file system: stop its metaservers, or pass --force"
                    + " to take the file system from it and lose the changes since the backup")
                .formatted(heartbeat.cluster()));
      }
    }
  }
}
