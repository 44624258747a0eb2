package io.curvefs.simulation.views;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.meta.bulk.TreeView;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.simulation.EntryHook;
import io.curvefs.metaserver.simulation.SimulatedRaft;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.HoldChange;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.ObjectHold;
import io.curvefs.proto.ObjectHolds;
import io.curvefs.runtime.simulation.SimulatedProcess;
import io.curvefs.simulation.Scenario;
import java.util.List;

/** Checks that holds end. An open one suspends all garbage collection of its file system. */
record Holds(Scenario scenario) {
  private static final int ROUNDS = 2;

  /**
   * Checks that no hold outlives the view for which it was placed, although the coordinator's
   * leader changes while the view is opened. No message may be lost or late meanwhile, and nobody
   * else may open a view; otherwise a hold may stay until its lease ends.
   */
  void checkThatViewsReleaseTheirHolds() throws ErrorCodeException {
    SimulatedRaft raft = scenario.cluster().raft();
    for (int round = 0; round < ROUNDS; round++) {
      long lastEarlierHold = state().getGeneration();
      EntryHook leaderChange = new LeaderChange(scenario);
      raft.addHook(leaderChange);
      try (TreeView view = TreeView.open(scenario.observer().meta(), () -> {}, reason -> {})) {
        raft.removeHook(leaderChange);
        assertThat(snapshotHoldsAfter(lastEarlierHold)).as("the holds of one view").hasSize(1);
        view.finish();
      }
      assertThat(snapshotHoldsAfter(lastEarlierHold)).as("the holds of a closed view").isEmpty();
      scenario.simulation().count("views.opened during a leader change");
    }
  }

  /** Deposes the coordinator's leader once, at a random step of placing a snapshot's hold. */
  private static final class LeaderChange implements EntryHook {
    private final SimulatedRaft raft;
    private final Step chosen;
    private boolean isDone;

    LeaderChange(Scenario scenario) {
      raft = scenario.cluster().raft();
      List<Step> steps = List.of(Step.values());
      chosen = steps.get(scenario.simulation().random().nextInt(steps.size()));
    }

    @Override
    public void after(Step step, RaftGroupId group, LogEntry entry, SimulatedProcess leader) {
      HoldChange change = entry.getCoordinator().getChangeHolds();
      if (!isDone
          && step == chosen
          && change.hasPlace()
          && change.getPlace().getKind() == ObjectHold.Kind.SNAPSHOT) {
        isDone = true;
        raft.depose(group, SimulatedRaft.Uncommitted.RANDOM);
      }
    }
  }

  private List<ObjectHold> snapshotHoldsAfter(long id) {
    return state().getHoldsList().stream()
        .filter(hold -> hold.getKind() == ObjectHold.Kind.SNAPSHOT && hold.getId() > id)
        .toList();
  }

  /** Ends the holds of all complete backups, as {@code fs release-held} does. */
  void releaseBackups() throws ErrorCodeException {
    HoldChange.Builder release =
        HoldChange.newBuilder()
            .setFileSystem(scenario.fileSystem().getId())
            .setReleaseUpTo(state().getGeneration());
    scenario.admin().coordinate(CoordinateRequest.newBuilder().setChangeHolds(release));
  }

  /** Waits for the end of all holds that have been placed so far. */
  void awaitEnd() throws Exception {
    long last = state().getGeneration();
    scenario.await(
        "all holds up to " + last + " end",
        () -> state().getHoldsList().stream().allMatch(hold -> hold.getId() > last));
  }

  private ObjectHolds state() {
    return StoredTree.fileSystemIn(scenario, scenario.cluster().rows(RaftGroupId.COORDINATOR))
        .getHolds();
  }
}
