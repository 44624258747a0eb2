package io.curvefs.admin.cluster;

import io.curvefs.metaserver.raft.RaftGroupReplica;
import io.curvefs.proto.BalanceReply;
import io.curvefs.proto.FileSystemStatus;
import io.curvefs.proto.Routing;
import io.curvefs.proto.ServerBalance;
import io.curvefs.runtime.rpc.HostPort;
import java.time.Duration;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * The status that a cluster reported at one point in time.
 *
 * @param routing empty if the coordinator does not respond
 * @param balance empty if the coordinator does not respond
 * @param problem why the coordinator does not respond; null if it does
 */
public record ReportedClusterStatus(
    List<MetaserverStatus> servers,
    Routing routing,
    BalanceReply balance,
    List<FileSystemStatus> fileSystems,
    @Nullable String problem) {
  /** Replication lag, in log entries, that counts as normal: a few seconds of work. */
  private static final double BEHIND_MAX = 10_000;

  /** The space that metaservers reserve for deletions; with less free space they reject creates. */
  private static final double FREE_FULL = 1L << 30;

  private static final double FREE_NEARLY_FULL = 2 * FREE_FULL;

  /**
   * Metaservers send a heartbeat every second; after this gap the balancer stops using a server.
   */
  private static final Duration HEARTBEAT_GAP_MAX = Duration.ofSeconds(10);

  public ReportedClusterStatus {
    servers = List.copyOf(servers);
    fileSystems = List.copyOf(fileSystems);
  }

  /** A server's state; the first that applies is reported. */
  enum ServerHealthState {
    DOWN,
    DAMAGED,
    HUNG,
    CUT_OFF,
    BEHIND,
    FULL,
    NEARLY_FULL,
    LEAVING,
    UP;

    String text() {
      return name().toLowerCase(Locale.ROOT).replace('_', ' ');
    }
  }

  /**
   * A running metaserver's connectivity to its peers.
   *
   * @param leaderless groups that have a leader from which this member receives no heartbeats
   * @param unreachable running servers whose Raft port it cannot connect to
   * @param isolated whether all Raft connections to it, or all from it, fail
   */
  record PeerConnectivity(Set<Integer> leaderless, Set<Integer> unreachable, boolean isolated) {
    PeerConnectivity {
      leaderless = Set.copyOf(leaderless);
      unreachable = Set.copyOf(unreachable);
    }
  }

  /**
   * The small writes that are not uploaded yet, in the groups that a metaserver leads.
   *
   * @param age that of the oldest one
   */
  record InlineBacklog(long bytes, Duration age) {
    static final InlineBacklog NONE = new InlineBacklog(0, Duration.ZERO);

    InlineBacklog plus(InlineBacklog other) {
      return new InlineBacklog(bytes + other.bytes, age.compareTo(other.age) < 0 ? other.age : age);
    }
  }

  /**
   * The status of one metaserver.
   *
   * @param id 0 if unknown because no leader reported it
   * @param leads the Raft groups that it leads, including the coordinator
   * @param groups number of groups of which it has a replica
   * @param hasAllGroups whether it has applied entries of every group assigned to it, and needs no
   *     snapshot
   * @param behind log entries, over all groups, that other servers have applied and it has not
   * @param logWriteAge how long its oldest unfinished write to a Raft log has taken
   * @param free free bytes on its data disk; null if not reported
   * @param coordinatorInfo the coordinator's information about it; null if there is none
   * @param version empty if it is down
   */
  record MetaserverStatus(
      int id,
      HostPort address,
      boolean isResponding,
      Set<Integer> leads,
      int groups,
      boolean hasAllGroups,
      double behind,
      Duration logWriteAge,
      @Nullable Double free,
      @Nullable ServerBalance coordinatorInfo,
      PeerConnectivity links,
      InlineBacklog backlog,
      ReportedIntegrity integrity,
      String version) {
    MetaserverStatus {
      leads = Set.copyOf(leads);
    }

    ServerHealthState state() {
      return integrity.damaged().isEmpty() ? stateApartFromDamage() : ServerHealthState.DAMAGED;
    }

    /** Returns the state of the server and of its sound replicas. */
    ServerHealthState stateApartFromDamage() {
      if (!isResponding) {
        return ServerHealthState.DOWN;
      }
      if (logWriteAge.compareTo(RaftGroupReplica.HUNG_WRITE_AGE) > 0) {
        return ServerHealthState.HUNG;
      }
      if (links.isolated() || !links.leaderless().isEmpty() || missesHeartbeats()) {
        return ServerHealthState.CUT_OFF;
      }
      if (!hasAllGroups || behind > BEHIND_MAX) {
        return ServerHealthState.BEHIND;
      }
      if (hasFullDisk()) {
        return ServerHealthState.FULL;
      }
      if (hasNearlyFullDisk()) {
        return ServerHealthState.NEARLY_FULL;
      }
      return isLeaving() ? ServerHealthState.LEAVING : ServerHealthState.UP;
    }

    boolean hasFullDisk() {
      return isResponding && free != null && free < FREE_FULL;
    }

    boolean hasNearlyFullDisk() {
      return isResponding && free != null && free >= FREE_FULL && free < FREE_NEARLY_FULL;
    }

    /** Returns whether it is running but its heartbeats do not reach the coordinator. */
    boolean missesHeartbeats() {
      return isResponding
          && coordinatorInfo != null
          && coordinatorInfo.getHeartbeatAgeMillis() >= HEARTBEAT_GAP_MAX.toMillis();
    }

    boolean isLeaving() {
      return coordinatorInfo != null && coordinatorInfo.getDraining();
    }

    /** Returns its uptime, or the time since its last heartbeat if it is down; null if unknown. */
    @Nullable Duration since() {
      if (coordinatorInfo == null || !coordinatorInfo.hasHeartbeatAgeMillis()) {
        return null;
      }
      if (!isResponding) {
        return Duration.ofMillis(coordinatorInfo.getHeartbeatAgeMillis());
      }
      return coordinatorInfo.getUpMillis() == 0
          ? null
          : Duration.ofMillis(
              coordinatorInfo.getUpMillis() + coordinatorInfo.getHeartbeatAgeMillis());
    }

    /**
     * Returns whether the downtime is only a lower bound, because the server was already down when
     * the coordinator's leader changed.
     */
    boolean isDowntimeLowerBound() {
      return !isResponding && coordinatorInfo != null && coordinatorInfo.getAwaitingHeartbeat();
    }
  }
}
