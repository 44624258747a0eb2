package io.curvefs.simulation.views;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.tree.TreeJob;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.client.tree.TreeJobException;
import io.curvefs.client.tree.snapshot.SnapshotCreateJob;
import io.curvefs.client.tree.snapshot.SnapshotDirectory;
import io.curvefs.client.tree.snapshot.SnapshotLayout;
import io.curvefs.error.ErrorCode;
import io.curvefs.id.InodeId;
import io.curvefs.proto.SnapshotTree;
import io.curvefs.simulation.Scenario;
import io.curvefs.simulation.SimulatedMount;
import io.curvefs.simulation.views.TreeHistory.Period;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * Creates and deletes snapshots with the mount's jobs. Checks that a snapshot shows a state that
 * existed during its creation, and keeps showing it for as long as it has its name.
 */
public final class Snapshots {
  static final String TREE = "tree";

  private static final int KEPT_MAX = 3;

  private final Scenario scenario;
  private final TreeHistory history;
  private final InodeId home;
  private final Map<String, Long> startedAt = new HashMap<>();
  private final Map<String, SortedMap<String, String>> firstSeen = new HashMap<>();

  /** The acknowledged snapshots that nobody has begun to delete. */
  private final List<String> kept = new ArrayList<>();

  /** Uses {@link #TREE} in the given directory. */
  Snapshots(Scenario scenario, TreeHistory history, InodeId home) {
    this.scenario = scenario;
    this.history = history;
    this.home = home;
  }

  /** Runs a job on the calling thread alone, because its workers are not the scheduler's. */
  public static void run(InodeId directory, TreeJob job) throws TreeJobException {
    try {
      new TreeJobContext(JobCaller.ROOT, directory, 1).run(job);
    } catch (TreeJobException e) {
      assertThat(e.problem().getErrno()).as(e.getMessage()).isNotEqualTo(ErrorCode.INTERNAL.code());
      throw e;
    }
  }

  void create(SimulatedMount mount) throws IOException {
    String name = "s" + startedAt.size();
    startedAt.put(name, history.now());
    SnapshotTree request =
        SnapshotTree.newBuilder()
            .setSource(ByteString.copyFromUtf8(TREE))
            .setName(ByteString.copyFromUtf8(name))
            .build();
    run(home, new SnapshotCreateJob(scenario.dataMount(mount).vfs().trees(), request));
    kept.add(name);
    scenario.simulation().count("views.snapshots");
    check();
  }

  void deleteSurplus(SimulatedMount mount) throws IOException {
    if (kept.size() > scenario.simulation().random().nextInt(KEPT_MAX)) {
      String name = kept.remove(scenario.simulation().random().nextInt(kept.size()));
      InodeId directory = Objects.requireNonNull(directory(StoredTree.live(scenario)));
      SnapshotDirectory snapshots =
          new SnapshotDirectory(mount.namespace(), mount.meta(), null, JobCaller.ROOT, directory);
      run(home, job -> snapshots.delete(job, ByteString.copyFromUtf8(name)));
      scenario.simulation().count("views.snapshots.deleted");
    }
  }

  /** Checks the snapshots of the live file system. */
  void check() {
    assertThat(check("the cluster", StoredTree.live(scenario)))
        .as("the snapshots")
        .containsAll(kept);
  }

  /**
   * Checks the published snapshots in the live file system or a backup, and returns their names.
   */
  @CanIgnoreReturnValue
  Set<String> check(String place, StoredTree stored) {
    InodeId directory = directory(stored);
    SortedMap<String, InodeId> published =
        directory == null ? new TreeMap<>() : stored.list(directory);
    published.keySet().retainAll(startedAt.keySet());
    published.forEach(
        (name, top) -> {
          String subject = "snapshot " + name + " of " + place;
          SortedMap<String, String> tree = stored.read(subject, top);
          assertThat(tree).as(subject).doesNotContainValue(TreeHistory.PENDING);
          if (firstSeen.putIfAbsent(name, tree) == null) {
            history.requireExisted(
                subject,
                tree,
                new Period(Objects.requireNonNull(startedAt.get(name)), history.now()),
                scenario.journals().isEnabled());
          }
          assertThat(tree).as(subject).isEqualTo(firstSeen.get(name));
        });
    return published.keySet();
  }

  private @Nullable InodeId directory(StoredTree stored) {
    return stored.list(home).get(TREE + SnapshotLayout.SUFFIX);
  }
}
