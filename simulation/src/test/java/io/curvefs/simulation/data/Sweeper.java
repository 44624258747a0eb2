package io.curvefs.simulation.data;

import io.curvefs.error.ErrorCodeException;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.runtime.simulation.SimulatedProcess;
import io.curvefs.simulation.GcRun;
import io.curvefs.simulation.Scenario;
import io.curvefs.simulation.SimulatedMount;
import java.io.IOException;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;

/**
 * Runs {@code curvefs gc --delete}. All objects appear older than its minimum age, so that only its
 * other rules protect them. The exception is the case for which the minimum age exists: the object
 * of a mount that outlived its session, and whose commit in the next one would fail.
 */
final class Sweeper {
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

  /**
   * Returns the objects that a sweep may give up. It keeps those of the observer's live session.
   */
  List<String> remaining() throws ErrorCodeException {
    int observer = scenario.observer().meta().session().value();
    return checker.dataObjects().stream().filter(key -> sessionOf(key) != observer).toList();
  }

  /** From now on every object appears old. */
  void afterWritersEnded() {
    haveWritersEnded = true;
  }

  void sweep(SimulatedMount mount) throws IOException {
    new GcRun(scenario.bucket(), mount)
        .withOld(this::isOld)
        .withLostJournals(session -> haveWritersEnded) // a crashed journal leaves its claims
        .withListener(key -> scenario.simulation().count("data.leaked-object-given-up"))
        .run();
    scenario.simulation().count("data.sweep");
  }
}
