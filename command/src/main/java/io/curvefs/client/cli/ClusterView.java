package io.curvefs.client.cli;

import io.curvefs.proto.BalanceReply;
import io.curvefs.proto.Routing;
import io.curvefs.proto.ServerBalance;
import io.curvefs.rpc.HostPort;
import java.time.Duration;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * What a cluster has answered at one moment.
 *
 * @param routing empty when the coordinator does not answer
 * @param balance empty when the coordinator does not answer, or is too old
 * @param problem why the coordinator does not answer; null: it does
 */
record ClusterView(
    List<Server> servers, Routing routing, BalanceReply balance, @Nullable String problem) {
  /** Entries that a server may be behind at any moment: some seconds of work. */
  private static final double BEHIND_MAX = 10_000;

  /** As metaservers keep for removals: with less they create nothing. */
  private static final double FREE_FULL = 1L << 30;

  private static final double FREE_NEARLY_FULL = 2 * FREE_FULL;

  /** Metaservers send one every second; after this gap the balancer stops using a server. */
  private static final Duration HEARTBEAT_GAP_MAX = Duration.ofSeconds(10);

  ClusterView {
    servers = List.copyOf(servers);
  }

  /** The first that is true counts. */
  enum State {
    DOWN,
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
   * A running metaserver's connectivity to its peers. Facts that an older version does not report
   * count as good.
   *
   * @param leaderless groups that have a leader from which this member receives no heartbeats
   * @param unreachable running servers whose Raft port it cannot connect to
   * @param isolated whether all Raft connections to it, or all from it, fail
   */
  record Links(Set<Integer> leaderless, Set<Integer> unreachable, boolean isolated) {
    static final Links GOOD = new Links(Set.of(), Set.of(), false);

    Links {
      leaderless = Set.copyOf(leaderless);
      unreachable = Set.copyOf(unreachable);
    }
  }

  /**
   * A metaserver.
   *
   * @param id 0: not known, for no leader tells
   * @param leads raft groups, the coordinator's included
   * @param groups of which it has a replica
   * @param whole whether it has something of each group that is to be there
   * @param behind entries that others have as rows and it has not, of all groups
   * @param free bytes where its data directory is; null: it does not tell
   * @param told what the coordinator knows of it; null: nothing, or that is too old
   */
  record Server(
      int id,
      HostPort address,
      boolean answers,
      Set<Integer> leads,
      int groups,
      boolean whole,
      double behind,
      @Nullable Double free,
      @Nullable ServerBalance told,
      Links links) {
    Server {
      leads = Set.copyOf(leads);
    }

    State state() {
      if (!answers) {
        return State.DOWN;
      }
      if (links.isolated() || !links.leaderless().isEmpty() || missesHeartbeats()) {
        return State.CUT_OFF;
      }
      if (!whole || behind > BEHIND_MAX) {
        return State.BEHIND;
      }
      if (free != null && free < FREE_NEARLY_FULL) {
        return free < FREE_FULL ? State.FULL : State.NEARLY_FULL;
      }
      return isLeaving() ? State.LEAVING : State.UP;
    }

    /** Whether it is running but its heartbeats do not reach the coordinator. */
    boolean missesHeartbeats() {
      return answers && told != null && told.getSilentMillis() >= HEARTBEAT_GAP_MAX.toMillis();
    }

    boolean isLeaving() {
      return told != null && told.getLeaving();
    }

    /** For how long it has been running, or silent when it is down; null: not known. */
    @Nullable Duration since() {
      if (told == null || !told.hasSilentMillis()) {
        return null;
      }
      if (!answers) {
        return Duration.ofMillis(told.getSilentMillis());
      }
      return told.getUpMillis() == 0
          ? null
          : Duration.ofMillis(told.getUpMillis() + told.getSilentMillis());
    }

    /** Whether it was down before, too: the coordinator has had another leader until then. */
    boolean isDownForLonger() {
      return !answers && told != null && told.getUnheard();
    }
  }
}
