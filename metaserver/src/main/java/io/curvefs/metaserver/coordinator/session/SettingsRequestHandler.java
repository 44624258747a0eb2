package io.curvefs.metaserver.coordinator.session;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.coordinator.leader.Coordinator;
import io.curvefs.metaserver.coordinator.leader.Coordinator.LeaderTerm;
import io.curvefs.metaserver.coordinator.leader.SettingsRounds;
import io.curvefs.metaserver.coordinator.table.CoordinatorTables;
import io.curvefs.metaserver.coordinator.token.TokenService;
import io.curvefs.proto.Client;
import io.curvefs.proto.ConfirmSettingsRequest;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.Session;
import io.curvefs.proto.UnconfirmedHosts;
import io.curvefs.proto.WatchSettingsRequest;
import io.curvefs.runtime.rpc.SettingsWatcher;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;

/**
 * Prompts metaservers and mounts to refresh their settings, and reports those that have not
 * confirmed it; see {@link SettingsRounds}. Non-blocking. Thread-safe.
 */
public record SettingsRequestHandler(Coordinator coordinator) {
  /** Longer than the interval between the heartbeats of a mount. */
  private static final Duration SILENCE_MAX = Duration.ofSeconds(5);

  private static final int DESCRIPTIONS_MAX = 10;

  private record Host(String name, String state, boolean isResponding) {
    static Host of(String name, Duration silence, String state) {
      return silence.compareTo(SILENCE_MAX) > 0
          ? new Host(name, "no heartbeat for " + silence.toSeconds() + " s", false)
          : new Host(name, state, true);
    }
  }

  public CompletableFuture<CoordinateReply> watch(LeaderTerm term, WatchSettingsRequest request)
      throws ErrorCodeException {
    SettingsRounds rounds = term.settings();
    long finished = rounds.ofThisTerm(request.getFinishedRound());
    int scope = SettingsRounds.SERVERS;
    if (request.getSession() == 0) {
      rounds.recordServer(request.getServer(), finished);
    } else {
      Session session = coordinator.tables().session(request.getSession());
      if (session == null) {
        throw new ErrorCodeException(ErrorCode.SESSION_EXPIRED);
      }
      scope = session.getFileSystem();
      term.leases().recordSettingsRound(new SessionId(session.getId()), finished);
    }
    return coordinator
        .scheduler()
        .completeOnTimeout(rounds.next(scope, finished), 0L, SettingsWatcher.POLL_WAIT)
        .thenApply(round -> CoordinateReply.newBuilder().setSettingsRound(round).build());
  }

  public CoordinateReply confirm(
      LeaderTerm term, CoordinatorTables tables, ConfirmSettingsRequest request)
      throws ErrorCodeException {
    int fileSystem =
        request.getFileSystem().isEmpty()
            ? SettingsRounds.ALL_MOUNTS
            : tables.requireFileSystem(request.getFileSystem()).getId();
    long round = term.settings().ofThisTerm(request.getRound());
    if (round == 0) {
      round = term.settings().begin(request.getMounts() ? fileSystem : SettingsRounds.SERVERS);
    }
    List<Host> hosts =
        request.getMounts()
            ? unconfirmedMounts(term, tables, fileSystem, round)
            : unconfirmedServers(term, tables, round);
    UnconfirmedHosts.Builder unconfirmed =
        UnconfirmedHosts.newBuilder()
            .setCount(hosts.size())
            .setResponding(hosts.stream().anyMatch(Host::isResponding));
    hosts.stream()
        .sorted(Comparator.comparing(Host::isResponding).reversed())
        .limit(DESCRIPTIONS_MAX)
        .forEach(host -> unconfirmed.addDescriptions(host.name + " (" + host.state + ")"));
    return CoordinateReply.newBuilder().setSettingsRound(round).setUnconfirmed(unconfirmed).build();
  }

  private static List<Host> unconfirmedServers(
      LeaderTerm term, CoordinatorTables tables, long round) {
    return term.reports().servers(tables).stream()
        .filter(server -> !term.settings().hasServerFinished(server.id().value(), round))
        .map(
            server ->
                Host.of(
                    "metaserver " + server.id().value() + " on " + server.host(),
                    server.silentFor(),
                    "still switching"))
        .toList();
  }

  private static List<Host> unconfirmedMounts(
      LeaderTerm term, CoordinatorTables tables, int fileSystem, long round) {
    Set<Long> revoked = Set.copyOf(TokenService.revoked(tables));
    long epoch = tables.cluster().getRoutingEpoch();
    List<Host> hosts = new ArrayList<>();
    for (Session stored :
        fileSystem == SettingsRounds.ALL_MOUNTS
            ? tables.sessions()
            : tables.sessionsOf(fileSystem)) {
      SessionId id = new SessionId(stored.getId());
      if (term.leases().settingsRound(id) >= round) {
        continue;
      }
      Client.Builder status = term.leases().describe(id);
      Session session = term.leases().withCurrentWorker(stored);
      String name = "mount " + session.getHost() + ":" + session.getMountPoint();
      if (revoked.contains(status.getCaller().getGrant().getId())) {
        hosts.add(
            new Host(name, "its token is revoked; its cached metadata expires within 10 s", false));
      } else if (status.getWorker().getWatchesSettings() || status.getRoutingEpoch() < epoch) {
        // A session that does not poll, such as one for slice ids, confirms with its routing epoch.
        hosts.add(
            Host.of(name, Duration.ofMillis(status.getHeartbeatAgeMillis()), "still switching"));
      }
    }
    return hosts;
  }
}
