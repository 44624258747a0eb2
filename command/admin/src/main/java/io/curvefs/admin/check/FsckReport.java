package io.curvefs.admin.check;

import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.support.InterruptibleRunner;
import io.curvefs.admin.support.JsonObject;
import io.curvefs.admin.volume.VolumeProvisioner;
import io.curvefs.admin.volume.VolumeUsageClient;
import io.curvefs.admin.volume.VolumeUsageClient.OwnedBlockGroup;
import io.curvefs.proto.Routing;
import io.curvefs.proto.SpaceCheck;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/** The result of checking the space allocation of a file system on volumes. */
public record FsckReport(
    String fileSystem, List<GroupSpaceCheckResult> raftGroups, BlockLoanCheckResult loans) {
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
      // The order matters: blocks that a Raft group acquired in between must not count as another
      // group's.
      List<OwnedBlockGroup> held = space.owned();
      FsckReport report =
          new FsckReport(
              name,
              GroupSpaceCheckResult.of(checks, held, space.assigned()),
              BlockLoanCheckResult.of(checks));
      if (attempt == ATTEMPTS_MAX || report.isSettled()) {
        return report;
      }
      InterruptibleRunner.sleepUntil(System.nanoTime() + TimeUnit.SECONDS.toNanos(PAUSE_SECONDS));
    }
  }

  /** Returns whether no Raft group holds blocks that belong to another. */
  private boolean isSettled() {
    return loans.isSettled() && raftGroups.stream().allMatch(verdict -> verdict.stray() == 0);
  }

  public List<String> problems() {
    return Stream.concat(
            raftGroups.stream().flatMap(verdict -> verdict.problems().stream()),
            loans.problems().stream())
        .toList();
  }

  public JsonObject toJson() {
    return new JsonObject()
        .with("file_system", fileSystem)
        .with("sound", problems().isEmpty())
        .with("lent_blocks", loans.lent())
        .with("between_raft_groups_blocks", loans.inTransit())
        .with("loan_problems", loans.problems())
        .with("raft_groups", raftGroups.stream().map(GroupSpaceCheckResult::toJson).toList());
  }
}
