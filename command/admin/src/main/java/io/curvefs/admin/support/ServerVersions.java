package io.curvefs.admin.support;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.cli.terminal.ProgressLine;
import io.curvefs.proto.Routing;
import io.curvefs.proto.ServerInfo;
import io.curvefs.runtime.rpc.Deadline;
import java.io.IOException;
import java.time.Duration;
import java.util.Set;
import java.util.TreeSet;

/** The metaservers' versions. Until its first heartbeat, a metaserver counts as the oldest. */
public final class ServerVersions {
  private static final Duration WAIT_MAX = Duration.ofSeconds(20);
  private static final Duration POLL_INTERVAL = Duration.ofMillis(100);

  private ServerVersions() {}

  /**
   * Gives the metaservers of a new cluster time to report their versions.
   *
   * @param timeout of each request
   * @return the latest routing, in which some may still be missing
   */
  @CanIgnoreReturnValue
  public static Routing await(AdminClient client, Duration timeout) throws IOException {
    Routing cluster = client.route("", timeout);
    Deadline deadline = Deadline.in(client.scheduler(), WAIT_MAX);
    try (ProgressLine progress = new ProgressLine()) {
      while (!unregistered(cluster).isEmpty() && !deadline.hasPassed()) {
        progress.show(
            "waiting for the first heartbeat of the metaservers " + unregistered(cluster));
        client.pause(POLL_INTERVAL);
        cluster = client.route("", timeout);
      }
    }
    return cluster;
  }

  private static Set<Integer> unregistered(Routing cluster) {
    Set<Integer> ids = new TreeSet<>(cluster.getCoordinatorsList());
    cluster.getGroupsList().forEach(group -> ids.addAll(group.getServersList()));
    for (ServerInfo server : cluster.getServersList()) {
      ids.remove(server.getId());
    }
    return ids;
  }
}
