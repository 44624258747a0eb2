package io.curvefs.admin.volume;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.admin.check.BlockLoanCheckResult;
import io.curvefs.admin.check.GroupSpaceCheckResult;
import io.curvefs.admin.volume.VolumeUsageClient.OwnedBlockGroup;
import io.curvefs.cli.volume.VolumeUsageCommand;
import io.curvefs.proto.BlockGroup;
import io.curvefs.proto.BlockGroupUsage;
import io.curvefs.proto.LoanCheck;
import io.curvefs.proto.SpaceCheck;
import io.curvefs.proto.SpaceUsage;
import io.curvefs.proto.Volume;
import io.curvefs.space.BlockRange;
import io.curvefs.space.VolumeLayout;
import io.curvefs.space.VolumeNumber;
import java.util.BitSet;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;

/** Sums, pictures and verdicts of what the groups say about their space. */
class SpaceReportTest {
  private static final int GROUP = VolumeLayout.GROUP_BLOCKS;

  private static Volume volume(int number, String poolSet, long blocks) {
    return Volume.newBuilder().setNumber(number).setPoolSet(poolSet).setBlocks(blocks).build();
  }

  private static long at(int volume, long group) {
    return BlockRange.of(new VolumeNumber(volume), group * GROUP, 1).address();
  }

  private static BlockGroup given(int volume, long group, int blocks, String poolSet) {
    return BlockGroup.newBuilder()
        .setAddress(at(volume, group))
        .setBlocks(blocks)
        .setPoolSet(poolSet)
        .build();
  }

  private static SpaceUsage held(String poolSet, long used, long largestFree) {
    return SpaceUsage.newBuilder()
        .setPoolSet(poolSet)
        .setUsed(used)
        .setReserved(10)
        .setQuarantined(1)
        .setLargestFree(largestFree)
        .build();
  }

  @Test
  void what_no_raft_group_holds_is_free_too() {
    List<PoolSetUsage> sums =
        PoolSetUsage.of(
            List.of(volume(1, "hdd", 3 * GROUP), volume(2, "ssd", GROUP + 5)),
            List.of(
                given(1, 0, GROUP, "hdd"), given(1, 1, GROUP, "hdd"), given(2, 0, GROUP, "ssd")),
            List.of(
                held("hdd", 100, 7).toBuilder().setLent(100).build(),
                held("hdd", 200, 9).toBuilder().setBorrowed(60).build(),
                held("ssd", 3, 2)));

    assertThat(sums)
        .containsExactly(
            new PoolSetUsage("hdd", 3 * GROUP, 300, 20, 2, GROUP, GROUP, 0, 40),
            new PoolSetUsage("ssd", GROUP + 5, 3, 10, 1, 5, 5, 0, 0));
    assertThat(sums.get(0).free()).isEqualTo(3 * GROUP - 322);
    assertThat(sums.get(0).toJson())
        .containsEntry("free_bytes", (3L * GROUP - 322) * 4096)
        .containsEntry("largest_free_bytes", (long) GROUP * 4096);
  }

  @Test
  void a_volume_of_which_nothing_is_given_is_free() {
    assertThat(PoolSetUsage.of(List.of(volume(1, "hdd", 5)), List.of(), List.of()))
        .containsExactly(new PoolSetUsage("hdd", 5, 0, 0, 0, 5, 5, 0, 0));
  }

  private static BlockGroupUsage usage(int blocks, int set) {
    BitSet bits = new BitSet();
    bits.set(0, set);
    return BlockGroupUsage.newBuilder()
        .setAddress(at(1, 0))
        .setBlocks(blocks)
        .setUsed(set)
        .setBitmap(ByteString.copyFrom(bits.toByteArray()))
        .build();
  }

  @Test
  void a_cell_is_darker_the_more_of_it_is_used_and_full_only_when_it_is() {
    int cell = GROUP / BlockGroupUsageBar.CELLS;
    assertThat(BlockGroupUsageBar.of(usage(GROUP, 0)).line()).isEqualTo("·".repeat(64));
    assertThat(BlockGroupUsageBar.of(usage(GROUP, GROUP)).line()).isEqualTo("█".repeat(64));
    assertThat(BlockGroupUsageBar.of(usage(GROUP, cell + 1)).line()).startsWith("█░·").hasSize(64);
    assertThat(BlockGroupUsageBar.of(usage(GROUP, 2 * cell - 1)).line()).startsWith("█▓·");
    assertThat(BlockGroupUsageBar.of(usage(GROUP, cell / 2)).line()).startsWith("▒·");
    assertThat(BlockGroupUsageBar.of(usage(GROUP, cell + cell / 2)).percents())
        .startsWith(100, 50, 0)
        .hasSize(64);
    assertThat(BlockGroupUsageBar.of(usage(5, 2)).line()).isEqualTo("██···");
    assertThat(BlockGroupUsageBar.of(usage(100, 100)).line()).isEqualTo("█".repeat(64));
  }

  @Test
  void the_picture_has_a_line_for_each_block_group_and_for_what_nobody_holds() {
    SortedMap<Long, BlockGroupUsageRow> lines = new TreeMap<>();
    lines.put(
        at(1, 1),
        BlockGroupUsageRow.of(2, usage(GROUP, 0).toBuilder().setAddress(at(1, 1)).build()));
    assertThat(
            VolumeUsageCommand.printMap(
                List.of(volume(1, "hdd", 4L * GROUP), volume(2, "hdd", 1)), lines))
        .containsExactly(
            "",
            BlockGroupUsageBar.LEGEND,
            "1/0          1 not in use by any Raft group",
            "1/1          " + "·".repeat(64),
            "1/2          2 not in use by any Raft group",
            "2/0          1 not in use by any Raft group");
  }

  private static SpaceCheck.Builder sound() {
    return SpaceCheck.newBuilder()
        .setFiles(2)
        .setExtents(3)
        .setSet(111)
        .setUsed(100)
        .setReserved(10)
        .setQuarantined(1);
  }

  @Test
  void a_sound_group_has_no_problems() {
    GroupSpaceCheckResult verdict = new GroupSpaceCheckResult(1, sound().build(), GROUP, GROUP, 0);
    assertThat(verdict.problems()).isEmpty();
    assertThat(GroupSpaceCheckResult.summary(List.of(verdict)))
        .isEqualTo(
            "2 files in 3 extents: 400.0 KiB used, 40.0 KiB reserved, 4.0 KiB in quarantine;"
                + " 128.0 MiB held by 1 Raft group");
  }

  @Test
  void everything_that_is_wrong_is_said_with_its_group() {
    assertThat(problem(sound().setLeaked(1))).contains("Raft group 7", "4.0 KiB", "leaked");
    assertThat(problem(sound().setDoublyOwned(2))).contains("8.0 KiB", "two owners");
    assertThat(problem(sound().setUnmarked(1))).contains("marked as free");
    assertThat(problem(sound().setSet(112))).contains("do not add up", "112", "111");
    assertThat(problem(sound().addProblems("counter of 1/0"))).contains("counter of 1/0");
  }

  private static SortedMap<Long, OwnedBlockGroup> table(OwnedBlockGroup... given) {
    SortedMap<Long, OwnedBlockGroup> table = new TreeMap<>();
    for (OwnedBlockGroup one : given) {
      table.put(one.block().getAddress(), one);
    }
    return table;
  }

  private static OwnedBlockGroup owned(int raftGroup, long index, int blocks) {
    return new OwnedBlockGroup(given(1, index, blocks, "hdd"), raftGroup);
  }

  @Test
  void a_block_group_that_has_not_reached_its_raft_group_or_not_as_large_is_no_problem() {
    List<GroupSpaceCheckResult> verdicts =
        GroupSpaceCheckResult.of(
            Map.of(7, sound().build()),
            List.of(owned(7, 0, GROUP), owned(7, 1, GROUP / 2)),
            table(owned(7, 0, GROUP), owned(7, 1, GROUP), owned(7, 2, GROUP)));
    assertThat(verdicts.get(0).problems()).isEmpty();
    assertThat(GroupSpaceCheckResult.summary(verdicts))
        .contains("192.0 MiB held", "192.0 MiB is in transit");
  }

  @Test
  void a_raft_group_may_hold_no_other_block_groups_than_its_own_however_many_they_are() {
    Map<Integer, SpaceCheck> checks = new TreeMap<>(Map.of(7, sound().build(), 8, sound().build()));
    SortedMap<Long, OwnedBlockGroup> given = table(owned(7, 0, GROUP), owned(8, 1, GROUP));
    List<GroupSpaceCheckResult> verdicts =
        GroupSpaceCheckResult.of(checks, List.of(owned(7, 1, GROUP), owned(8, 1, GROUP)), given);
    assertThat(verdicts.get(0).problems())
        .singleElement()
        .asString()
        .contains("Raft group 7", "128.0 MiB", "another group may use it too", "stop all writes");
    assertThat(verdicts.get(1).problems()).isEmpty();
  }

  private static SpaceCheck loan(LoanCheck.Builder loan) {
    return sound().addLoans(loan).build();
  }

  @Test
  void raft_groups_must_agree_on_what_they_have_lent() {
    LoanCheck.Builder lent = LoanCheck.newBuilder().setGroup(2).setLent(9).setLentSum(90);
    LoanCheck.Builder borrowed =
        LoanCheck.newBuilder().setGroup(1).setBorrowed(9).setBorrowedSum(90);
    assertThat(BlockLoanCheckResult.of(Map.of(1, loan(lent), 2, loan(borrowed))))
        .isEqualTo(new BlockLoanCheckResult(9, 0, List.of()));

    BlockLoanCheckResult onTheWay =
        BlockLoanCheckResult.of(Map.of(1, loan(lent), 2, sound().build()));
    assertThat(onTheWay).isEqualTo(new BlockLoanCheckResult(9, 9, List.of()));
    assertThat(onTheWay.isSettled()).isFalse();
    assertThat(onTheWay.summary()).get().asString().contains("36.0 KiB", "in transit");

    assertThat(BlockLoanCheckResult.of(Map.of(1, sound().build(), 2, loan(borrowed))).problems())
        .singleElement()
        .asString()
        .contains("Raft group 2 uses 36.0 KiB of Raft group 1", "stop all writes");
    assertThat(
            BlockLoanCheckResult.of(Map.of(1, loan(lent), 2, loan(borrowed.setBorrowedSum(91))))
                .problems())
        .as("not the same blocks")
        .hasSize(1);
  }

  @Test
  void a_block_group_is_as_free_as_its_raft_groups_say_together() {
    BlockGroupUsage lender = usage(GROUP, 100).toBuilder().setLargestFree(GROUP - 100).build();
    BitSet others = new BitSet(); // 60 to 100 are lent, and free
    others.set(0, 60);
    others.set(100, GROUP);
    BlockGroupUsage borrower =
        lender.toBuilder()
            .setLender(1)
            .setUsed(0)
            .setReserved(3)
            .setQuarantined(5)
            .setLargestFree(40)
            .setBitmap(ByteString.copyFrom(others.toByteArray()))
            .build();
    BlockGroupUsageRow first = BlockGroupUsageRow.of(1, lender);
    BlockGroupUsageRow second = BlockGroupUsageRow.of(2, borrower);
    for (BlockGroupUsageRow line : List.of(first.merge(second), second.merge(first))) {
      assertThat(line.group()).isEqualTo(1);
      assertThat(line.map().free()).isEqualTo(GROUP - 60);
      assertThat(line.largestFree()).isEqualTo(GROUP - 100);
      assertThat(List.of(line.used(), line.reserved(), line.quarantined()))
          .containsExactly(100, 3, 5);
    }
  }

  private static String problem(SpaceCheck.Builder check) {
    List<String> problems = new GroupSpaceCheckResult(7, check.build(), GROUP, GROUP, 0).problems();
    assertThat(problems).hasSize(1);
    return problems.get(0);
  }
}
