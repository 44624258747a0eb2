package io.curvefs.admin.check;

import io.curvefs.admin.inspect.InodeWithPaths;
import io.curvefs.admin.inspect.SessionlessFileSystemReader;
import io.curvefs.admin.inspect.UncachedMetadataReader;
import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.support.InterruptibleRunner;
import io.curvefs.admin.support.JsonObject;
import io.curvefs.admin.volume.VolumeProvisioner;
import io.curvefs.admin.volume.VolumeUsageClient;
import io.curvefs.admin.volume.VolumeUsageClient.OwnedBlockGroup;
import io.curvefs.cli.terminal.ProgressLine;
import io.curvefs.proto.Routing;
import io.curvefs.proto.SpaceCheck;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.TimeUnit;

/**
 * The result of checking the space allocation of a file system on volumes.
 *
 * @param lostFiles the restored files whose blocks may have been overwritten or reused, sorted by
 *     path
 */
public record FsckReport(
    String fileSystem,
    List<GroupSpaceCheckResult> raftGroups,
    BlockLoanCheckResult loans,
    List<InodeWithPaths> lostFiles) {
  /**
   * Blocks that move between Raft groups during a check appear to have two owners or none, so the
   * check is retried.
   */
  private static final int ATTEMPTS_MAX = 5;

  private static final int PAUSE_SECONDS = 1;

  public static FsckReport of(AdminClient client, String name) throws IOException {
    Routing routing = client.route(name, AdminClient.DEFAULT_TIMEOUT);
    VolumeProvisioner.require(routing.getFileSystem(), "it has no blocks to check");
    VolumeUsageClient space = new VolumeUsageClient(client, routing);
    for (int attempt = 1; ; attempt++) {
      Map<Integer, SpaceCheck> checks = space.check();
      Set<Integer> uncompared = uncompared(checks.values());
      if (attempt == 1 && !uncompared.isEmpty()) {
        new RestoredBlocksCheck(client, routing.getFileSystem()).compare(uncompared);
        checks = space.check();
      }
      // The order matters: blocks that a Raft group acquired in between must not count as another
      // group's.
      List<OwnedBlockGroup> held = space.owned();
      FsckReport report =
          new FsckReport(
              name,
              GroupSpaceCheckResult.of(checks, held, space.assigned()),
              BlockLoanCheckResult.of(checks),
              List.of());
      if (attempt == ATTEMPTS_MAX || report.isSettled()) {
        return report.withLostFiles(client);
      }
      InterruptibleRunner.sleepUntil(System.nanoTime() + TimeUnit.SECONDS.toNanos(PAUSE_SECONDS));
    }
  }

  private FsckReport withLostFiles(AdminClient client) throws IOException {
    List<Long> ids = checks().stream().flatMap(check -> check.getLostFilesList().stream()).toList();
    if (ids.isEmpty()) {
      return this;
    }
    UncachedMetadataReader reads =
        new UncachedMetadataReader(new SessionlessFileSystemReader(client, fileSystem));
    try (ProgressLine bars = new ProgressLine()) {
      return new FsckReport(
          fileSystem, raftGroups, loans, InodeWithPaths.all(reads, ids, bars::showTask));
    }
  }

  private List<SpaceCheck> checks() {
    return raftGroups.stream().map(GroupSpaceCheckResult::check).toList();
  }

  private static Set<Integer> uncompared(Collection<SpaceCheck> checks) {
    Set<Integer> volumes = new TreeSet<>();
    checks.forEach(check -> volumes.addAll(check.getUncomparedVolumesList()));
    return volumes;
  }

  private List<String> restoreProblems() {
    List<String> problems = new ArrayList<>();
    for (int volume : uncompared(checks())) {
      problems.add(
          "the restored files are not yet compared with volume "
              + volume
              + ": run fsck or mount on a host that reaches it");
    }
    for (InodeWithPaths file : lostFiles) {
      problems.add(
          file
              + ": was restored, but its blocks may have been overwritten or reused: delete or overwrite it");
    }
    long unlisted =
        checks().stream()
            .mapToLong(check -> check.getLostFileCount() - check.getLostFilesCount())
            .sum();
    if (unlisted > 0) {
      problems.add(
          "the blocks of " + unlisted + " more restored files may have been overwritten or reused");
    }
    return problems;
  }

  /** Returns whether no Raft group holds blocks that belong to another. */
  private boolean isSettled() {
    return loans.isSettled() && raftGroups.stream().allMatch(verdict -> verdict.stray() == 0);
  }

  public List<String> problems() {
    List<String> problems = new ArrayList<>();
    raftGroups.forEach(verdict -> problems.addAll(verdict.problems()));
    problems.addAll(loans.problems());
    problems.addAll(restoreProblems());
    return problems;
  }

  public JsonObject toJson() {
    return new JsonObject()
        .with("file_system", fileSystem)
        .with("sound", problems().isEmpty())
        .with("lent_blocks", loans.lent())
        .with("between_raft_groups_blocks", loans.inTransit())
        .with("loan_problems", loans.problems())
        .with("uncompared_volumes", List.copyOf(uncompared(checks())))
        .with("reused_files", lostFiles.stream().map(InodeWithPaths::toJson).toList())
        .with("raft_groups", raftGroups.stream().map(GroupSpaceCheckResult::toJson).toList());
  }
}
