package io.curvefs.simulation;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.metaserver.state.PendingWriteRows;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.testing.Invariants;
import java.util.List;

/** Checks the rows of all data groups once the workloads have finished. */
final class RowChecker {
  private static final int PENDING_FILES_MAX = 1000;

  private final Scenario scenario;
  private final SimulatedCluster cluster;

  RowChecker(Scenario scenario) {
    this.scenario = scenario;
    this.cluster = scenario.cluster();
  }

  /** All splits and transactions end, directories form a tree, and links and usage add up. */
  void checkConsistent() throws Exception {
    new SplitChecker(cluster).awaitSettled();
    scenario.await(
        "all transactions end", () -> isEmpty(RowKeys.prepared()) && isEmpty(RowKeys.decisions()));
    Invariants.check(scenario.fileSystem().getId(), rows());
  }

  /** Every removed inode is deleted after the hosts have unmounted. */
  void checkReclaimed() throws Exception {
    int fileSystem = scenario.fileSystem().getId();
    for (RowView rows : rows()) {
      PendingWriteRows pending = new PendingWriteRows(rows, fileSystem);
      assertThat(pending.files(pending.scan(null, PENDING_FILES_MAX)))
          .as("only the removed files of absent hosts are pending")
          .allMatch(
              file -> file.getNlink() == 0 && !file.hasTrashed() && file.getHoldersCount() > 0);
    }
    scenario.await(
        "the trash expires",
        () ->
            isEmpty(RowKeys.trashedTimes(fileSystem))
                && isEmpty(RowKeys.trashDeadlines(fileSystem))
                && isEmpty(RowKeys.trashUsages(fileSystem)));
    scenario.await("all orphans are deleted", () -> isEmpty(RowKeys.orphans()));
    assertThat(isEmpty(RowKeys.pendingWrites(fileSystem))).as("no file is pending").isTrue();
    checkConsistent();
  }

  private List<RowView> rows() {
    return cluster.dataGroups().stream().map(cluster::rows).toList();
  }

  private boolean isEmpty(byte[] table) {
    return rows().stream().allMatch(rows -> isEmpty(rows, table));
  }

  private static boolean isEmpty(RowView rows, byte[] table) {
    return rows.scan(table, null, 1).isEmpty();
  }
}
