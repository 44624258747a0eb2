package io.curvefs.simulation.views;

import com.google.protobuf.ByteString;
import io.curvefs.client.tree.remove.RemoveJob;
import io.curvefs.client.tree.snapshot.SnapshotDirectory;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import io.curvefs.proto.RemoveTree;
import io.curvefs.simulation.Scenario;
import io.curvefs.simulation.SimulatedMount;
import io.curvefs.simulation.SplitChecker;
import io.curvefs.simulation.Workload;
import io.curvefs.simulation.views.TreeHistory.Period;
import java.io.IOException;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * Takes snapshots and backups of a tree that keeps changing. Each must show a state that existed
 * and keep its objects, and all holds must end.
 */
public final class ViewWorkload implements Workload {
  private static final ByteString HOME = ByteString.copyFromUtf8("views");
  private static final int BURSTS_PER_JOB_MAX = 5;

  private final Scenario scenario;
  private final TreeHistory history = new TreeHistory();
  private final Holds holds;
  private InodeId tree;
  private TreeWriter writer;
  private Snapshots snapshots;
  private Backups backups;
  private boolean isChecking = true;

  /** Whether the bucket has changed in a way that can affect a snapshot or a backup. */
  private boolean isCheckDue;

  public ViewWorkload(Scenario scenario) {
    this.scenario = scenario;
    holds = new Holds(scenario);
  }

  @Override
  public boolean toleratesLostData() {
    return false;
  }

  @Override
  public void setUp() throws ErrorCodeException {
    InodeId home = scenario.createDirectory(HOME);
    tree = TreeWriter.create(scenario.observer(), home, Snapshots.TREE, FileType.DIRECTORY);
    writer = new TreeWriter(scenario, history, tree);
    snapshots = new Snapshots(scenario, history, home);
    backups = new Backups(scenario, history, snapshots, tree);
    scenario.bucket().onDelete((key, caller) -> isCheckDue = true);
    scenario
        .bucket()
        .onPut(
            (key, caller) -> {
              if (isChecking && backups.beforePut(key)) {
                isCheckDue = true;
              }
            });
  }

  @Override
  public List<Actor> actors(SimulatedMount mount) {
    return List.of(() -> writer.step(mount), () -> runJob(mount));
  }

  private void runJob(SimulatedMount mount) throws Exception {
    boolean mustSucceed = scenario.isHealthy();
    try {
      switch (scenario.simulation().random().nextInt(12)) {
        case 0, 1, 2 -> amidChanges(mount, () -> snapshots.create(mount));
        case 3, 4, 5 -> snapshots.deleteSurplus(mount);
        case 6 -> amidChanges(mount, () -> backups.backUpManually(mount));
        case 7 -> backups.backUpNow(mount);
        default -> {} // the collector runs only while no hold is open
      }
    } catch (IOException e) {
      SplitChecker.requireNoWrongGroup(e);
      if (mustSucceed) {
        throw e;
      }
      scenario.simulation().count("views.jobs.failed");
    }
  }

  /** Often keeps a writer busy during a job, so that its view meets transactions in flight. */
  private void amidChanges(SimulatedMount mount, Actor job) throws Exception {
    if (scenario.simulation().chance(0.5)) {
      job.step();
      return;
    }
    AtomicBoolean hasEnded = new AtomicBoolean();
    CompletableFuture<Boolean> stopped = new CompletableFuture<>();
    mount
        .process()
        .spawn(
            () -> {
              for (int i = 0; i < BURSTS_PER_JOB_MAX && !hasEnded.get(); i++) {
                writer.step(mount);
              }
              stopped.complete(true);
            });
    try {
      job.step();
    } finally {
      hasEnded.set(true);
      mount.process().join(stopped);
    }
  }

  @Override
  public void checkInvariants() {
    if (isCheckDue) {
      isCheckDue = false;
      snapshots.check();
      backups.check();
    }
  }

  @Override
  public void check() throws ErrorCodeException {
    Period now = new Period(history.now(), history.now());
    history.requireExisted(
        "the live tree", StoredTree.live(scenario).read("the live tree", tree), now);
    snapshots.check();
    backups.check();
    holds.checkThatViewsReleaseTheirHolds();
  }

  @Override
  public void cleanUp() throws IOException {
    isChecking = false;
    RemoveTree request = RemoveTree.newBuilder().setName(HOME).build();
    Snapshots.run(
        InodeId.ROOT,
        new RemoveJob(scenario.observer().namespace(), request, (parent, batch) -> {})
            .withSnapshots(
                SnapshotDirectory.deleter(
                    scenario.observer().namespace(), scenario.observer().meta())));
    holds.releaseBackups();
  }

  @Override
  public void checkReclaimed() throws Exception {
    holds.awaitEnd();
  }
}
