package io.curvefs.client.cli;

import io.curvefs.client.cli.VolumeSpace.Owned;
import io.curvefs.proto.Routing;
import io.curvefs.proto.SpaceCheck;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/** The result of checking the space allocation of a file system on volumes. */
public record FsckReport(String fileSystem, List<SpaceVerdict> raftGroups, LoanVerdict loans) {
  /**
   * Blocks that move between Raft groups during a check appear to have two owners or none, so the
   * check is retried.
   */
  private static final int LOOKS_MAX = 5;

  private static final int PAUSE_SECONDS = 1;

  public static FsckReport of(AdminClient client, String name) throws IOException {
    Routing routing = client.route(name, AdminClient.BOUND);
    VolumeFileSystems.require(routing.getFileSystem(), "it has no blocks to check");
    VolumeSpace space = new VolumeSpace(client, routing);
    for (int look = 1; ; look++) {
      Map<Integer, SpaceCheck> checks = space.check();
      // The order matters: blocks that a Raft group acquired in between must not count as another
      // group's.
      List<Owned> held = space.owned();
      FsckReport report =
          new FsckReport(
              name, SpaceVerdict.of(checks, held, space.given()), LoanVerdict.of(checks));
      if (look == LOOKS_MAX || report.isSettled()) {
        return report;
      }
      Interruptible.pause(System.nanoTime() + TimeUnit.SECONDS.toNanos(PAUSE_SECONDS));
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

  /** Returns the report as JSON. */
  JsonObject described() {
    return new JsonObject()
        .with("file_system", fileSystem)
        .with("sound", problems().isEmpty())
        .with("lent_blocks", loans.lent())
        .with("between_raft_groups_blocks", loans.onTheWay())
        .with("loan_problems", loans.problems())
        .with("raft_groups", raftGroups.stream().map(SpaceVerdict::described).toList());
  }
}
