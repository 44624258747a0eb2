package io.curvefs.metaserver.balance;

import io.curvefs.id.GroupId;
import io.curvefs.id.ServerId;
import java.util.ArrayList;
import java.util.List;

/** Plans the next steps towards a fully replicated and evenly loaded cluster. */
public final class Balancer {
  /** Maximum number of planning rounds that a {@link #forecast} simulates. */
  private static final int ROUNDS_MAX = 1000;

  private Balancer() {}

  /**
   * Returns the steps that can start now, in addition to those in flight. Empty if the cluster is
   * balanced, or if steps in flight must finish first.
   */
  public static List<Step> plan(ClusterPicture picture, Limits limits) {
    Cluster cluster = new Cluster(picture, limits);
    UnderWay underWay = new UnderWay(cluster, picture);
    // first: leader transfers are quick and need a group with no other change in flight
    new LeaderSpread(cluster, underWay).begin();
    if (limits.movesReplicas()) {
      ReplicaLoads loads = new ReplicaLoads(cluster);
      if (new ReplicaNeeds(cluster, loads, underWay).begin()) {
        new ReplicaSpread(cluster, loads, underWay).begin();
      }
    }
    return List.copyOf(underWay.begun());
  }

  /** Simulates all steps until the cluster is balanced, assuming that nothing else changes. */
  public static Forecast forecast(ClusterPicture picture, Limits limits) {
    List<Step> steps = new ArrayList<>();
    ClusterPicture last = picture.after(List.of());
    for (int round = 0; round < ROUNDS_MAX; round++) {
      List<Step> next = plan(last, limits);
      if (next.isEmpty()) {
        break;
      }
      steps.addAll(next);
      last = last.after(next);
    }
    return new Forecast(steps, leaders(picture, limits), leaders(last, limits));
  }

  /** Returns how evenly leader load, in operations/s, is spread over the servers. */
  public static Spread leaders(ClusterPicture picture, Limits limits) {
    Cluster cluster = new Cluster(picture, limits);
    return new LeaderSpread(cluster, new UnderWay(cluster, List.of())).spread();
  }

  /**
   * Returns the groups whose replica on a leaving server has no replacement server. The server must
   * not leave while there are any.
   */
  public static List<GroupId> withoutHome(ClusterPicture picture, Limits limits, ServerId leaving) {
    Cluster cluster = new Cluster(picture, limits);
    UnderWay nothing = new UnderWay(cluster, List.of());
    return new ReplicaNeeds(cluster, new ReplicaLoads(cluster), nothing).withoutHome(leaving);
  }

  /**
   * The simulated result of automatic balancing.
   *
   * @param steps the steps in the order in which they start
   * @param before the current spread of leader load
   * @param after the spread once all steps are done
   */
  public record Forecast(List<Step> steps, Spread before, Spread after) {
    public Forecast {
      steps = List.copyOf(steps);
    }
  }
}
