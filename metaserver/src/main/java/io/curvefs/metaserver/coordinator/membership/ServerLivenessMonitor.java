package io.curvefs.metaserver.coordinator.membership;

import io.curvefs.metaserver.balance.BalanceThresholds;
import io.curvefs.metaserver.balance.ClusterPlacementState.ServerView;
import io.curvefs.metaserver.coordinator.leader.Coordinator;
import io.curvefs.metaserver.coordinator.leader.JobStepRunner;
import io.curvefs.metaserver.coordinator.leader.PeriodicCoordinatorJob;
import io.curvefs.metaserver.coordinator.leader.ServerReports;
import io.curvefs.metaserver.coordinator.table.CoordinatorTables;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ScheduledExecutorService;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Logs once on the coordinator's leader when a metaserver goes down, and once when it comes back.
 * The state outlives a term, so a re-elected leader does not repeat the messages.
 */
public final class ServerLivenessMonitor extends PeriodicCoordinatorJob {
  private static final Logger log = LoggerFactory.getLogger(ServerLivenessMonitor.class);

  private static final Duration HEARTBEAT_TIMEOUT = BalanceThresholds.DEFAULT.silentAfter();

  private final Coordinator coordinator;
  private final Consumer<String> onDown;
  private final Consumer<String> onUp;

  /** IDs of the servers that were logged as down. Confined to the job's thread. */
  private final Set<Integer> downServers = new HashSet<>();

  public ServerLivenessMonitor(Coordinator coordinator, ScheduledExecutorService thread) {
    this(coordinator, thread, log::warn, log::info);
  }

  ServerLivenessMonitor(
      Coordinator coordinator,
      ScheduledExecutorService thread,
      Consumer<String> onDown,
      Consumer<String> onUp) {
    super(thread);
    this.coordinator = coordinator;
    this.onDown = onDown;
    this.onUp = onUp;
  }

  @Override
  protected void work() {
    Coordinator.LeaderTerm reign = coordinator.leaderTerm();
    if (reign != null) {
      JobStepRunner.attempt("monitoring the servers", () -> checkServers(reign.reports()));
    }
  }

  private void checkServers(ServerReports reports) {
    CoordinatorTables tables = coordinator.tables();
    if (!tables.isFormed()) {
      return;
    }
    List<ServerView> servers = reports.servers(tables);
    downServers.retainAll(servers.stream().map(server -> server.id().value()).toList());
    if (servers.stream().allMatch(server -> isTimedOut(server.silentFor()))) {
      // includes this server: it was suspended and has no current information about the others
      return;
    }
    for (ServerView server : servers) {
      int id = server.id().value();
      String name = "server %d on %s".formatted(id, server.host());
      Duration silence = reports.silence(server.id());
      if (isTimedOut(silence)) {
        if (downServers.add(id)) {
          onDown.accept(
              ("%s is down: no heartbeat for %d s. Restart it; 'curvefs cluster' shows what is"
                      + " at risk")
                  .formatted(name, silence.toSeconds()));
        }
      } else if (reports.hasReported(server.id()) && downServers.remove(id)) {
        onUp.accept(name + " is up again");
      }
    }
  }

  private static boolean isTimedOut(Duration silence) {
    return silence.compareTo(HEARTBEAT_TIMEOUT) >= 0;
  }
}
