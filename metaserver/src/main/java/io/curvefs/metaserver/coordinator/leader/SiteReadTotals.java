package io.curvefs.metaserver.coordinator.leader;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.proto.SiteReads;
import io.curvefs.proto.Timestamp;
import java.util.HashMap;
import java.util.Map;

/**
 * Sums the bytes that the mounts of each site report during one term of the coordinator's leader.
 * Thread-safe.
 */
public final class SiteReadTotals {
  private record SiteKey(int fileSystem, String site) {}

  private final Timestamp since;

  @GuardedBy("this")
  private final Map<SiteKey, SiteReads> totals = new HashMap<>();

  SiteReadTotals(Timestamp since) {
    this.since = since;
  }

  public Timestamp since() {
    return since;
  }

  public synchronized void add(int fileSystem, String site, SiteReads reads) {
    SiteReads sum = of(fileSystem, site);
    totals.put(
        new SiteKey(fileSystem, site),
        SiteReads.newBuilder()
            .setPrimaryBytes(sum.getPrimaryBytes() + reads.getPrimaryBytes())
            .setReplicaBytes(sum.getReplicaBytes() + reads.getReplicaBytes())
            .setCacheBytes(sum.getCacheBytes() + reads.getCacheBytes())
            .build());
  }

  public synchronized SiteReads of(int fileSystem, String site) {
    return totals.getOrDefault(new SiteKey(fileSystem, site), SiteReads.getDefaultInstance());
  }

  public synchronized void remove(int fileSystem, String site) {
    totals.remove(new SiteKey(fileSystem, site));
  }
}
