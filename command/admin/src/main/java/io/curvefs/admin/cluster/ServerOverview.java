package io.curvefs.admin.cluster;

import io.curvefs.admin.cluster.ReportedClusterStatus.MetaserverStatus;
import io.curvefs.admin.cluster.ReportedClusterStatus.ServerHealthState;
import io.curvefs.proto.ServerBalance;
import io.curvefs.runtime.rpc.HostPort;
import java.util.List;
import java.util.Objects;
import java.util.Set;

/**
 * The state and the load of one metaserver.
 *
 * @param id 0 if unknown
 * @param state with its duration, such as {@code up 3d}
 * @param leads the Raft groups that it leads
 * @param load empty if the coordinator does not respond
 */
public record ServerOverview(
    int id,
    HostPort address,
    String state,
    boolean isResponding,
    boolean isHealthy,
    Set<Integer> leads,
    ServerBalance load) {
  public static List<ServerOverview> allOf(ReportedClusterStatus cluster) {
    return cluster.servers().stream().map(ServerOverview::of).toList();
  }

  private static ServerOverview of(MetaserverStatus server) {
    return new ServerOverview(
        server.id(),
        server.address(),
        ClusterStatusFormatter.state(server),
        server.isResponding(),
        server.state() == ServerHealthState.UP || server.state() == ServerHealthState.LEAVING,
        server.leads(),
        Objects.requireNonNullElse(server.coordinatorInfo(), ServerBalance.getDefaultInstance()));
  }
}
