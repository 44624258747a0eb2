package io.curvefs.metaserver.balance;

import io.curvefs.id.ServerId;
import io.curvefs.metaserver.balance.ClusterPlacementState.GroupView;
import io.curvefs.metaserver.balance.ClusterPlacementState.ServerView;
import java.util.HashMap;
import java.util.Map;

/**
 * The load that replicas put on their servers, in each measure as a fraction of the mean per
 * server. Small groups are given a minimum load, so that large numbers of them are spread too.
 */
final class ReplicaLoads {
  /** Display names of the balanced measures. */
  static final String[] MEASURES = {"operations/s", "inodes", "bytes"};

  private static final long INODES_MIN = 100_000;
  private static final long BYTES_MIN = 64L << 20;
  private static final double[] NOTHING = new double[MEASURES.length];

  private final BalanceModel cluster;
  private final Map<ServerId, double[]> servers = new HashMap<>();
  private final double[] means = new double[MEASURES.length];

  ReplicaLoads(BalanceModel cluster) {
    this.cluster = cluster;
    for (ServerView server : cluster.servers()) {
      if (cluster.canKeepReplicas(server.id())) {
        servers.put(server.id(), new double[MEASURES.length]);
      }
    }
    for (GroupView group : cluster.groups()) {
      double[] load = absolute(group);
      for (ServerId member : group.members()) {
        double[] sum = servers.get(member);
        for (int i = 0; sum != null && i < load.length; i++) {
          sum[i] += load[i];
          means[i] += load[i] / servers.size();
        }
      }
    }
    servers.values().forEach(this::divideByMeans);
  }

  private double[] absolute(GroupView group) {
    return new double[] {
      cluster.operations(group),
      (double) Math.max(group.load().inodes(), INODES_MIN),
      (double) Math.max(group.load().bytes(), BYTES_MIN)
    };
  }

  private void divideByMeans(double[] load) {
    for (int i = 0; i < load.length; i++) {
      load[i] = means[i] == 0 ? 0 : load[i] / means[i];
    }
  }

  /** Returns the load of one replica. */
  double[] of(GroupView group) {
    double[] load = absolute(group);
    divideByMeans(load);
    return load;
  }

  /** Returns the load of all replicas on a server, or zero if they cannot remain there. */
  double[] of(ServerId server) {
    return servers.getOrDefault(server, NOTHING);
  }

  double sum(ServerId server) {
    double sum = 0;
    for (double part : of(server)) {
      sum += part;
    }
    return sum;
  }
}
