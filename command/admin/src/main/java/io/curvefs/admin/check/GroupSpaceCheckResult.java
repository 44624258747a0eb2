package io.curvefs.admin.check;

import static io.curvefs.admin.volume.PoolSetUsage.text;

import io.curvefs.admin.support.JsonObject;
import io.curvefs.admin.volume.VolumeUsageClient.OwnedBlockGroup;
import io.curvefs.proto.SpaceCheck;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * The result of checking one Raft group's space.
 *
 * @param held the blocks in the block groups that it reports as its own
 * @param assigned the blocks in the block groups that the coordinator has assigned to it
 * @param stray the held blocks that the coordinator has not assigned to it
 */
public record GroupSpaceCheckResult(
    int group, SpaceCheck check, long held, long assigned, long stray) {
  /**
   * Returns one result per Raft group.
   *
   * @param checks the check result of each Raft group
   * @param held the block groups that the Raft groups report as their own
   * @param given the coordinator's assignments, by address
   */
  public static List<GroupSpaceCheckResult> of(
      Map<Integer, SpaceCheck> checks,
      List<OwnedBlockGroup> held,
      Map<Long, OwnedBlockGroup> given) {
    List<GroupSpaceCheckResult> verdicts = new ArrayList<>();
    checks.forEach(
        (group, check) -> {
          long has = 0;
          long stray = 0;
          for (OwnedBlockGroup one : held) {
            long blocks = blocksOf(group, one);
            has += blocks;
            stray += Math.max(0, blocks - blocksOf(group, given.get(one.block().getAddress())));
          }
          long got = given.values().stream().mapToLong(one -> blocksOf(group, one)).sum();
          verdicts.add(new GroupSpaceCheckResult(group, check, has, got, stray));
        });
    return verdicts;
  }

  private static long blocksOf(int group, @Nullable OwnedBlockGroup one) {
    return one == null || one.group() != group ? 0 : one.block().getBlocks();
  }

  /** Returns descriptions of the problems found; empty if there are none. */
  public List<String> problems() {
    List<String> problems = new ArrayList<>();
    if (check.getDoublyOwned() > 0) {
      problems.add(
          text(check.getDoublyOwned())
              + " belongs to two owners, and one may overwrite the other's data: copy the files"
              + " that you need elsewhere and verify them");
    }
    if (check.getUnmarked() > 0) {
      problems.add(
          text(check.getUnmarked())
              + " of file data is marked as free or is not held by the group, so it could be"
              + " allocated again: stop all writes until the cause is known");
    }
    if (check.getLeaked() > 0) {
      problems.add(
          text(check.getLeaked()) + " is marked as used but has no owner: the space is leaked");
    }
    long owned = check.getUsed() + check.getReserved() + check.getQuarantined();
    if (problems.isEmpty() && check.getSet() != owned) {
      problems.add(
          ("the counters do not add up: %s blocks are marked as used, and %s are used, reserved"
                  + " or in quarantine")
              .formatted(check.getSet(), owned));
    }
    if (stray > 0) {
      problems.add(
          "of the block groups that it holds, "
              + text(stray)
              + " is not assigned to it in the coordinator's table, so another group may use it"
              + " too: stop all writes until the cause is known");
    }
    problems.addAll(check.getProblemsList());
    return problems.stream().map(problem -> "Raft group " + group + ": " + problem).toList();
  }

  /**
   * Returns the blocks that are assigned but not yet held: new block groups, or parts of an
   * expanded volume.
   */
  private long inTransit() {
    return assigned - (held - stray);
  }

  JsonObject toJson() {
    return new JsonObject()
        .with("raft_group", group)
        .with("files", check.getFiles())
        .with("extents", check.getExtents())
        .with("marked_blocks", check.getSet())
        .with("used_blocks", check.getUsed())
        .with("reserved_blocks", check.getReserved())
        .with("quarantined_blocks", check.getQuarantined())
        .with("leaked_blocks", check.getLeaked())
        .with("doubly_owned_blocks", check.getDoublyOwned())
        .with("unmarked_blocks", check.getUnmarked())
        .with("held_blocks", held)
        .with("given_blocks", assigned)
        .with("stray_blocks", stray)
        .with("problems", problems());
  }

  /** Summarizes all groups in one line. */
  public static String summary(List<GroupSpaceCheckResult> verdicts) {
    List<SpaceCheck> checks = verdicts.stream().map(GroupSpaceCheckResult::check).toList();
    long onTheWay = verdicts.stream().mapToLong(GroupSpaceCheckResult::inTransit).sum();
    return ("%d files in %d extents: %s used, %s reserved, %s in quarantine; %s held by %d"
                + " Raft group%s")
            .formatted(
                checks.stream().mapToLong(SpaceCheck::getFiles).sum(),
                checks.stream().mapToLong(SpaceCheck::getExtents).sum(),
                text(checks.stream().mapToLong(SpaceCheck::getUsed).sum()),
                text(checks.stream().mapToLong(SpaceCheck::getReserved).sum()),
                text(checks.stream().mapToLong(SpaceCheck::getQuarantined).sum()),
                text(verdicts.stream().mapToLong(GroupSpaceCheckResult::held).sum()),
                verdicts.size(),
                verdicts.size() == 1 ? "" : "s")
        + (onTheWay == 0
            ? ""
            : ", and " + text(onTheWay) + " is in transit and arrives within a minute");
  }
}
