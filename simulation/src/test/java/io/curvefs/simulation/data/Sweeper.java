package io.curvefs.simulation.data;

import io.curvefs.admin.check.LeakedObjectSweep;
import io.curvefs.admin.inspect.FileSystemMetadataClient;
import io.curvefs.admin.inspect.UncachedMetadataReader;
import io.curvefs.admin.sort.SortSpace;
import io.curvefs.client.inspect.MetadataConnection;
import io.curvefs.client.inspect.TaskProgressListener;
import io.curvefs.objectstore.JournalClaimMarker;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.ListFsRequest;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.Routing;
import io.curvefs.proto.Session;
import io.curvefs.runtime.simulation.SimulatedProcess;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.simulation.Scenario;
import io.curvefs.simulation.SimulatedMount;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Collectors;

/**
 * Runs {@code curvefs gc --delete}. All objects appear older than its minimum age, so that only its
 * other rules protect them. The exception is the case for which the minimum age exists: the object
 * of a mount that outlived its session, and may commit it in the next one.
 */
final class Sweeper {
  private static final Duration AGE = Duration.ofDays(1);
  private static final SortSpace IN_MEMORY = new SortSpace(Path.of("unused"), Long.MAX_VALUE);

  private final Scenario scenario;
  private final ObjectChecker checker;
  private final Map<Integer, SimulatedProcess> mountsBySession = new TreeMap<>();
  private final Set<Integer> outlivedSessions = new HashSet<>();
  private boolean haveWritersEnded;

  Sweeper(Scenario scenario, ObjectChecker checker) {
    this.scenario = scenario;
    this.checker = checker;
    scenario.bucket().onPut(this::beforePut);
  }

  private void beforePut(String key, SimulatedProcess caller) {
    boolean isMount =
        scenario.cluster().servers().stream()
            .noneMatch(server -> server.name().equals(caller.name()));
    int session = sessionOf(key);
    if (isMount && session != 0 && mountsBySession.putIfAbsent(session, caller) == null) {
      Runnable onEnd =
          () -> {
            if (!checker.isLive(session)) {
              outlivedSessions.add(session);
            }
          };
      if (caller.isAlive()) {
        caller.onKill(onEnd);
      } else {
        onEnd.run();
      }
    }
  }

  private static int sessionOf(String key) {
    return ObjectKeys.parseBlock(key)
        .map(block -> (int) (block.sliceId() >>> Integer.SIZE))
        .orElse(0);
  }

  private boolean isOld(String key) {
    int session = sessionOf(key);
    SimulatedProcess mount = mountsBySession.get(session);
    boolean isOutlived =
        outlivedSessions.contains(session)
            || (mount != null && mount.isAlive() && !checker.isLive(session));
    return session != 0 && (haveWritersEnded || !isOutlived);
  }

  /** From now on every object appears old. */
  void afterWritersEnded() {
    haveWritersEnded = true;
  }

  void sweep(SimulatedMount mount) throws IOException {
    new LeakedObjectSweep(
            new UncachedMetadataReader(new Client(mount, MetadataConnection.of(mount.meta()))),
            scenario.bucket().openBackdated(mount.process(), this::isOld, AGE.multipliedBy(2)),
            new LeakedObjectSweep.SweepOptions(
                AGE, true, haveWritersEnded ? claimingJournals() : Set.of()),
            key -> scenario.simulation().count("data.leaked-object-deleted"),
            TaskProgressListener.NONE)
        .run(Instant.ofEpochSecond(mount.process().now().getSeconds()), IN_MEMORY);
    scenario.simulation().count("data.sweep");
  }

  /** A journal that crashed or was lost has not deleted its claims. */
  private Set<String> claimingJournals() throws IOException {
    return JournalClaimMarker.all(scenario.observer().store(), scenario.fileSystem().getUuid())
        .stream()
        .map(JournalClaimMarker::journal)
        .collect(Collectors.toCollection(TreeSet::new));
  }

  private record Client(SimulatedMount mount, MetadataConnection connection)
      implements FileSystemMetadataClient {
    @Override
    public List<Session> sessions() throws IOException {
      ListFsRequest.Builder list = ListFsRequest.newBuilder().setName(Scenario.FILE_SYSTEM);
      return mount
          .admin()
          .coordinate(CoordinateRequest.newBuilder().setListFs(list))
          .getFileSystems(0)
          .getSessionsList();
    }

    @Override
    public Routing routing() {
      return connection.routing();
    }

    @Override
    public Routing latestRouting() throws IOException {
      return connection.latestRouting();
    }

    @Override
    public CompletableFuture<ReadReply> read(int group, ReadRequest.Builder request) {
      return connection.read(group, request);
    }

    @Override
    public Scheduler scheduler() {
      return connection.scheduler();
    }
  }
}
