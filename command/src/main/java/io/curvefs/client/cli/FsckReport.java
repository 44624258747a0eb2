package io.curvefs.client.cli;

import io.curvefs.client.cli.VolumeSpace.Owned;
import io.curvefs.proto.Routing;
import io.curvefs.proto.SpaceCheck;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/** What is found when the space of a file system on volumes is checked. */
public record FsckReport(String fileSystem, List<SpaceVerdict> raftGroups, LoanVerdict loans) {
  /** What went from one to another between two questions looks as if both had it, or none. */
  private static final int LOOKS_MAX = 5;

  private static final int PAUSE_SECONDS = 1;

  public static FsckReport of(AdminClient client, String name) throws IOException {
    Routing routing = client.route(name, AdminClient.BOUND);
    VolumeFileSystems.require(routing.getFileSystem(), "it has no blocks to check");
    VolumeSpace space = new VolumeSpace(client, routing);
    for (int look = 1; ; look++) {
      Map<Integer, SpaceCheck> checks = space.check();
      // In this order: what a raft group got meanwhile is not taken for somebody else's.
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

  /** Whether nobody has what is another's. */
  private boolean isSettled() {
    return loans.isSettled() && raftGroups.stream().allMatch(verdict -> verdict.stray() == 0);
  }

  public List<String> problems() {
    return Stream.concat(
            raftGroups.stream().flatMap(verdict -> verdict.problems().stream()),
            loans.problems().stream())
        .toList();
  }

  /** For scripts. */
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
