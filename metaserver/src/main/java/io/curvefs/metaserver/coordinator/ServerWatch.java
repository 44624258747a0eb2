package io.curvefs.metaserver.coordinator;

import io.curvefs.metaserver.balance.ClusterPicture;
import io.curvefs.metaserver.balance.Limits;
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
public final class ServerWatch extends Jobs {
  private static final Logger log = LoggerFactory.getLogger(ServerWatch.class);

  private static final Duration SILENCE_MAX = Limits.DEFAULT.silentAfter();

  private final Coordinator coordinator;
  private final Consumer<String> lost;
  private final Consumer<String> returned;

  /** IDs of the servers that were logged as down. Confined to the job's thread. */
  private final Set<Integer> away = new HashSet<>();

  public ServerWatch(Coordinator coordinator, ScheduledExecutorService thread) {
    this(coordinator, thread, log::warn, log::info);
  }

  ServerWatch(
      Coordinator coordinator,
      ScheduledExecutorService thread,
      Consumer<String> lost,
      Consumer<String> returned) {
    super(thread);
    this.coordinator = coordinator;
    this.lost = lost;
    this.returned = returned;
  }

  @Override
  void work() {
    Coordinator.Reign reign = coordinator.reign();
    if (reign != null) {
      Steps.attempt("monitoring the servers", () -> look(reign.reports()));
    }
  }

  private void look(ServerReports reports) {
    CoordinatorTables tables = coordinator.tables();
    if (!tables.isFormed()) {
      return;
    }
    List<ClusterPicture.Server> servers = reports.servers(tables);
    away.retainAll(servers.stream().map(server -> server.id().value()).toList());
    if (servers.stream().allMatch(ServerWatch::isSilent)) {
      // includes this server: it was suspended and has no current information about the others
      return;
    }
    for (ClusterPicture.Server server : servers) {
      int id = server.id().value();
      String name = "server %d on %s".formatted(id, server.host());
      if (isSilent(server)) {
        if (away.add(id)) {
          lost.accept(
              ("%s is down: no heartbeat for %d s. Restart it; 'curvefs cluster' shows what is"
                      + " at risk")
                  .formatted(name, server.silentFor().toSeconds()));
        }
      } else if (reports.areOf(server.id()) && away.remove(id)) {
        returned.accept(name + " is up again");
      }
    }
  }

  private static boolean isSilent(ClusterPicture.Server server) {
    return server.silentFor().compareTo(SILENCE_MAX) >= 0;
  }
}
