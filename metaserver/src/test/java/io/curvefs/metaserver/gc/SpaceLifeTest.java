package io.curvefs.metaserver.gc;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCode;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.group.LeaderState;
import io.curvefs.metaserver.session.SessionOpenInodeTracker;
import io.curvefs.metaserver.space.AllocationRequest;
import io.curvefs.metaserver.space.FreeBlockAllocator;
import io.curvefs.metaserver.space.VolumePool;
import io.curvefs.metaserver.state.VolumeSpaceRows;
import io.curvefs.metaserver.supply.BlockGroupReconciler;
import io.curvefs.metaserver.supply.SpaceLender;
import io.curvefs.metaserver.testing.LocalGroup;
import io.curvefs.metaserver.testing.MemoryBlockGroups;
import io.curvefs.proto.AssignBlockGroups;
import io.curvefs.proto.BlockGroup;
import io.curvefs.proto.BlockRange;
import io.curvefs.proto.CheckSpace;
import io.curvefs.proto.GetSpace;
import io.curvefs.proto.HoldBlockGroups;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.MutateReply;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.RequestLoan;
import io.curvefs.proto.Reserve;
import io.curvefs.proto.SpaceCheck;
import io.curvefs.proto.SpaceUsage;
import io.curvefs.proto.Unlink;
import io.curvefs.runtime.rpc.NotLeaderException;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.space.VolumeSet;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Blocks from the coordinator to a file, into quarantine and back, in a group with a real log. */
@Timeout(120)
class SpaceLifeTest extends SpaceFixture {
  private void unlink(String name) throws Exception {
    mutate(
        MutateRequest.newBuilder()
            .setUnlink(
                Unlink.newBuilder()
                    .setParent(InodeId.ROOT.value())
                    .setName(ByteString.copyFromUtf8(name))));
  }

  private static int count(List<BlockRange> ranges) {
    return ranges.stream().mapToInt(BlockRange::getCount).sum();
  }

  private void freeDeleted() throws Exception {
    DeletedFileBlockReclaimer deleted = new DeletedFileBlockReclaimer(Scheduler.SYSTEM);
    while (deleted.free(local.group(), local.leadership(), LocalGroup.FILE_SYSTEM)) {
      // more steps
    }
  }

  @Test
  void blocks_of_a_deleted_file_rest_and_are_used_again() throws Exception {
    long file = create("f");
    List<BlockRange> blocks = reserve(file, 20_000, 20_000).getReservedList();
    assertThat(count(blocks)).isEqualTo(20_000);
    assertThat(commit(file, blocks).getInode().getAllocated()).isEqualTo(20_000 * 4096L);
    long held = local.leadership().space().free(POOL) + 20_000;
    unlink("f");
    freeDeleted();
    assertThat(usage().getQuarantined()).isEqualTo(20_000);
    assertThat(usage().getUsed()).isZero();

    releaseRested();
    pass(REST_SECONDS + 4);
    releaseRested();
    assertThat(free()).as("they rest for a while").isEqualTo(held - 20_000);
    pass(2);
    releaseRested();
    assertThat(free()).isEqualTo(held);
    long other = create("g");
    assertThat(count(reserve(other, (int) held, (int) held).getReservedList())).isEqualTo(held);
  }

  @Test
  void each_operation_is_one_entry_once_there_is_space() throws Exception {
    long file = create("f");
    giveBack(reserve(file, 10, 10).getReservedList());
    long before = index();
    List<BlockRange> blocks = reserve(file, 10, 10).getReservedList();
    assertThat(index()).isEqualTo(before + 1);
    commit(file, blocks);
    assertThat(index()).isEqualTo(before + 2);
    unlink("f");
    assertThat(index()).isEqualTo(before + 3);
    freeDeleted();
    assertThat(index()).isEqualTo(before + 4);
    releaseRested();
    pass(60);
    releaseRested();
    assertThat(index()).isEqualTo(before + 5);
  }

  @Test
  void a_next_leader_knows_what_is_free_and_blocks_rest_anew() throws Exception {
    long file = create("f");
    commit(file, reserve(file, 5000, 5000).getReservedList());
    reserve(file, 300, 300);
    unlink("f");
    freeDeleted();
    releaseRested();
    long free = free();
    pass(60);
    local.restart();
    assertThat(free()).isEqualTo(free);

    releaseRested();
    assertThat(free()).isEqualTo(free);
    pass(60);
    releaseRested();
    assertThat(free()).isEqualTo(free + 5000);
  }

  @Test
  void nothing_is_known_to_be_free_once_the_term_is_over() throws Exception {
    reserve(create("f"), 1, 1);
    LeaderState before = local.leadership();
    assertThat(before.space().free(POOL)).isPositive();
    local.restart();
    assertThat(before.space().free(POOL)).isZero();

    RequestLoan ask =
        RequestLoan.newBuilder().setFileSystem(LocalGroup.FILE_SYSTEM).setPoolSet(POOL_SET).build();
    assertThat(SpaceLender.lend(local.group(), before, ask, threads))
        .failsWithin(Duration.ofSeconds(60))
        .withThrowableThat()
        .withCauseInstanceOf(NotLeaderException.class);
  }

  @Test
  void what_a_client_has_reserved_is_committed_after_a_change_of_leaders() throws Exception {
    long file = create("f");
    List<BlockRange> blocks = reserve(file, 100, 100).getReservedList();
    local.restart();
    commit(file, blocks);

    assertThat(usage().getUsed()).isEqualTo(100);
  }

  @Test
  void a_request_that_comes_again_gets_the_first_blocks_and_takes_no_others() throws Exception {
    long file = create("f");
    MutateReply first = reserve(file, 100, 100);
    long free = free();
    sequence--;
    MutateReply second = reserve(file, 100, 100);

    assertThat(second.getReservedList()).isEqualTo(first.getReservedList());
    assertThat(free()).isEqualTo(free);
  }

  @Test
  void blocks_of_a_session_that_is_over_cannot_be_committed() throws Exception {
    long file = create("f");
    List<BlockRange> blocks = reserve(file, 100, 100).getReservedList();
    giveBack(blocks);
    assertRefused(ErrorCode.NOT_RESERVED, () -> commit(file, blocks));

    List<BlockRange> others = reserve(file, 100, 100).getReservedList();
    local.expire(SESSION);
    assertRefused(ErrorCode.SESSION_EXPIRED, () -> commit(file, others));
    assertThat(usage().getQuarantined()).isEqualTo(100);
  }

  @Test
  void malformed_requests_are_refused() throws Exception {
    long file = create("f");
    List<BlockRange> blocks = reserve(file, 100, 100).getReservedList();
    assertRefused(ErrorCode.BAD_REQUEST, () -> commit(file, List.of(blocks.get(0), blocks.get(0))));
    assertRefused(ErrorCode.BAD_REQUEST, () -> reserve(file, 1, 2));
    assertRefused(
        ErrorCode.BAD_REQUEST,
        () -> commit(file, List.of(BlockRange.newBuilder().setAddress(5).setCount(1).build())));
    assertRefused(ErrorCode.EINVAL, () -> reserve(InodeId.ROOT.value(), 1, 1));
    assertRefused(ErrorCode.ENOENT, () -> reserve(999, 1, 1));
  }

  @Test
  void when_all_is_full_a_writer_hears_whether_waiting_helps() throws Exception {
    use(new MemoryBlockGroups(2, 1000));
    long file = create("f");
    List<BlockRange> all = reserve(file, 1500, 1).getReservedList();
    while (count(all) < 2000) {
      MutateReply more = reserve(file, 1500, 1);
      all = new ArrayList<>(all);
      all.addAll(more.getReservedList());
    }
    // Who has reserved them may give some back.
    assertRefused(ErrorCode.SPACE_QUARANTINED, () -> reserve(file, 1, 1));
    commit(file, all);
    assertRefused(ErrorCode.ENOSPC, () -> reserve(file, 1, 1));
    unlink("f");
    long other = create("g");
    assertRefused(ErrorCode.SPACE_QUARANTINED, () -> reserve(other, 1, 1));
    freeDeleted();
    assertRefused(ErrorCode.SPACE_QUARANTINED, () -> reserve(other, 1, 1));
    releaseRested();
    pass(60);
    releaseRested();
    assertThat(count(reserve(other, 1500, 1500).getReservedList())).isEqualTo(1500);
  }

  @Test
  void who_asks_while_the_last_blocks_come_free_is_not_told_that_all_is_full() throws Exception {
    use(new MemoryBlockGroups(1, 1000));
    long file = create("f");
    commit(file, reserve(file, 999, 999).getReservedList());
    // Free in the rows, and not here yet.
    assertThat(local.leadership().space().allocate(POOL, new AllocationRequest(1, 1, 0, 1, false)))
        .hasSize(1);
    assertRefused(ErrorCode.SPACE_QUARANTINED, () -> reserve(file, 1, 1));
    pass(1); // the borrower reuses its last result for half a second
    assertRefused(ErrorCode.ENOSPC, () -> reserve(file, 2, 2));
  }

  @Test
  void who_writes_to_a_full_volume_hears_that_a_removed_file_is_held_open() throws Exception {
    use(new MemoryBlockGroups(1, 1000));
    long file = create("f");
    long other = create("g");
    commit(file, reserve(file, 1000, 1000).getReservedList());
    SessionOpenInodeTracker.FileKey opened =
        new SessionOpenInodeTracker.FileKey(LocalGroup.FILE_SYSTEM, new InodeId(file));
    local.leadership().opens().open(opened, new SessionId(SESSION), 1);
    assertRefused(ErrorCode.ENOSPC, () -> reserve(other, 1, 1));
    unlink("f");
    assertRefused(ErrorCode.SPACE_HELD_OPEN, () -> reserve(other, 1, 1));
    local.leadership().opens().close(opened, new SessionId(SESSION), 1);
    assertRefused(ErrorCode.SPACE_QUARANTINED, () -> reserve(other, 1, 1));
  }

  /** The group holds some blocks of the second volume. */
  private void holdSecond(String poolSet, int blocks) throws Exception {
    BlockGroup.Builder second =
        BlockGroup.newBuilder().setAddress(2 * FIRST).setBlocks(blocks).setPoolSet(poolSet);
    local.apply(
        LogEntry.newBuilder()
            .setHoldBlockGroups(
                HoldBlockGroups.newBuilder()
                    .setFileSystem(LocalGroup.FILE_SYSTEM)
                    .addGroups(second)));
  }

  @Test
  void nobody_waits_for_what_comes_free_in_another_pool_set() throws Exception {
    use(new MemoryBlockGroups(1, 1000));
    holdSecond("slow", 500);
    long file = create("f");
    commit(file, reserve(file, 1000, 1000).getReservedList());
    long slow = create("slow");
    Reserve.Builder reserve =
        Reserve.newBuilder().setInode(slow).setBlocks(500).setBlocksMin(500).setPoolSet("slow");
    commit(slow, mutate(MutateRequest.newBuilder().setReserve(reserve)).getReservedList());
    SessionOpenInodeTracker.FileKey opened =
        new SessionOpenInodeTracker.FileKey(LocalGroup.FILE_SYSTEM, new InodeId(slow));
    local.leadership().opens().open(opened, new SessionId(SESSION), 1);
    unlink("slow");
    assertRefused(ErrorCode.ENOSPC, () -> reserve(file, 1, 1)); // it is held open
    local.leadership().opens().close(opened, new SessionId(SESSION), 1);
    assertRefused(ErrorCode.ENOSPC, () -> reserve(file, 1, 1)); // its end is near
    new OrphanReclaimer(Scheduler.SYSTEM).reclaim(local.group(), local.leadership());
    assertRefused(ErrorCode.ENOSPC, () -> reserve(file, 1, 1)); // it is garbage
    reserve.setInode(file);
    assertRefused(
        ErrorCode.SPACE_QUARANTINED, () -> mutate(MutateRequest.newBuilder().setReserve(reserve)));
    freeDeleted();
    assertRefused(ErrorCode.ENOSPC, () -> reserve(file, 1, 1)); // its blocks rest
  }

  private List<BlockRange> reserveOn(long inode, int blocks, int blocksMin, Integer... volumes)
      throws Exception {
    return mutate(
            MutateRequest.newBuilder()
                .setReserve(
                    Reserve.newBuilder()
                        .setInode(inode)
                        .setBlocks(blocks)
                        .setBlocksMin(blocksMin)
                        .addAllVolumes(List.of(volumes))))
        .getReservedList();
  }

  @Test
  void who_does_not_reach_a_volume_gets_none_of_its_blocks_and_every_other() throws Exception {
    use(new MemoryBlockGroups(1, 1000));
    holdSecond(POOL_SET, 500);
    long file = create("f");
    commit(file, reserveOn(file, 500, 500, 2));
    assertRefused(ErrorCode.ENOSPC, () -> reserveOn(file, 1, 1, 2));
    assertThat(coordinator.given).as("of the first volume").isEmpty();

    long other = create("g");
    List<BlockRange> first = reserveOn(other, 2000, 1, 1);
    assertThat(first).containsExactly(range(FIRST, 1000));
    commit(other, first);
    unlink("f");
    assertRefused(ErrorCode.ENOSPC, () -> reserveOn(other, 1, 1, 1));
    assertRefused(ErrorCode.SPACE_QUARANTINED, () -> reserveOn(other, 1, 1, 1, 2));
  }

  @Test
  void when_space_is_scarce_nobody_gets_more_than_needed_and_all_are_told() throws Exception {
    use(new MemoryBlockGroups(1, 4000));
    long file = create("f");
    reserve(file, 100, 100); // asks for more, in vain
    pass(1);
    reserve(file, 100, 100);
    MutateReply reply = reserve(file, 2000, 10);

    assertThat(count(reply.getReservedList())).isEqualTo(10);
    assertThat(reply.getLowSpace()).isTrue();
  }

  @Test
  void space_is_scarce_where_little_is_free_of_the_volumes_that_somebody_reaches()
      throws Exception {
    holdSecond(POOL_SET, 500);
    long file = create("f");
    reserveOn(file, 1, 1, 1); // so that the first volume has much more
    FreeBlockAllocator space = local.leadership().space();
    VolumePool second = new VolumePool(LocalGroup.FILE_SYSTEM, POOL_SET, VolumeSet.of(List.of(2)));
    space.setExhausted(second, true);
    assertThat(space.isScarce(second, 1)).isFalse();
    assertThat(space.allocate(second, new AllocationRequest(480, 480, 0, 1, true))).hasSize(1);
    assertThat(space.isScarce(second, 1)).isTrue();
  }

  @Test
  void a_streaming_writer_waits_for_the_first_block_group_alone() throws Exception {
    use(new MemoryBlockGroups(20, GROUP_BLOCKS));
    long file = create("f");
    reserve(file, 1000, 1);
    for (int i = 0; i < 60; i++) {
      assertThat(free()).as("asked ahead of need").isGreaterThanOrEqualTo(2000);
      assertThat(count(reserve(file, 2000, 1).getReservedList())).isEqualTo(2000);
    }
    assertThat(coordinator.questions).isLessThan(6);
  }

  @Test
  void a_coordinator_that_does_not_answer_is_no_reason_for_enospc() throws Exception {
    long file = create("f");
    coordinator.silent = true;
    assertRefused(ErrorCode.UNREACHABLE, () -> reserve(file, 1, 1));
    coordinator.silent = false;
    assertThat(count(reserve(file, 1, 1).getReservedList())).isEqualTo(1);
  }

  @Test
  void what_was_given_and_is_not_held_is_taken_again_by_the_next_leader() throws Exception {
    long file = create("f");
    reserve(file, 10, 10);
    BlockGroupReconciler keeper = new BlockGroupReconciler(coordinator);
    coordinator.assign(AssignBlockGroups.newBuilder().setPoolSet(POOL_SET).setCount(1).build());
    long lost = coordinator.given.lastKey();
    long number = coordinator.given.get(lost).getAssignmentIndex();
    local.restart();
    keeper
        .reconcile(local.group(), local.leadership(), LocalGroup.FILE_SYSTEM)
        .get(60, TimeUnit.SECONDS);

    VolumeSpaceRows rows = new VolumeSpaceRows(local.group().rows(), LocalGroup.FILE_SYSTEM);
    assertThat(rows.heldBlockGroup(lost).getAssignmentIndex()).isGreaterThan(number);
    assertThat(free()).isEqualTo(coordinator.given.size() * (long) GROUP_BLOCKS - 10);
  }

  @Test
  void empty_block_groups_go_back_but_for_a_spare_one() throws Exception {
    BlockGroupReconciler keeper = new BlockGroupReconciler(coordinator);
    long file = create("f");
    List<BlockRange> blocks = reserve(file, 3 * GROUP_BLOCKS, 3 * GROUP_BLOCKS).getReservedList();
    int most = coordinator.given.size();
    giveBack(blocks);
    reserve(file, 1, 1);
    for (int round = 0; round < 2; round++) {
      assertThat(coordinator.given).hasSize(most);
      keeper
          .releaseEmpty(local.group(), local.leadership(), LocalGroup.FILE_SYSTEM)
          .get(60, TimeUnit.SECONDS);
    }

    assertThat(coordinator.given).hasSize(2);
    assertThat(free()).isEqualTo(2 * GROUP_BLOCKS - 1);
    assertThat(new VolumeSpaceRows(local.group().rows(), LocalGroup.FILE_SYSTEM).heldBlockGroups())
        .extracting(VolumeSpaceRows.HeldBlockGroupRow::address)
        .containsExactlyElementsOf(coordinator.given.keySet());
  }

  @Test
  void a_block_group_that_grows_on_its_way_back_is_held_only_if_it_is_given() throws Exception {
    use(new MemoryBlockGroups(4, 30_000));
    SlowList slow = new SlowList();
    BlockGroupReconciler keeper = new BlockGroupReconciler(slow);
    long file = create("f");
    List<BlockRange> blocks = reserve(file, 90_000, 90_000).getReservedList();
    giveBack(blocks);
    reserve(file, 1, 1);
    keeper
        .releaseEmpty(local.group(), local.leadership(), LocalGroup.FILE_SYSTEM)
        .get(60, TimeUnit.SECONDS);
    coordinator.expand(GROUP_BLOCKS);
    CompletableFuture<Void> compared =
        keeper.reconcile(local.group(), local.leadership(), LocalGroup.FILE_SYSTEM);
    CompletableFuture<Void> gone =
        keeper.releaseEmpty(local.group(), local.leadership(), LocalGroup.FILE_SYSTEM);
    slow.list.complete(new ArrayList<>(coordinator.given.values()));
    gone.get(60, TimeUnit.SECONDS);
    compared.get(60, TimeUnit.SECONDS);

    assertThat(new VolumeSpaceRows(local.group().rows(), LocalGroup.FILE_SYSTEM).heldBlockGroups())
        .isNotEmpty()
        .extracting(VolumeSpaceRows.HeldBlockGroupRow::address)
        .isSubsetOf(coordinator.given.keySet());
  }

  @Test
  void usage_and_check_tell_what_is_in_the_rows() throws Exception {
    long file = create("f");
    commit(file, reserve(file, 70, 70).getReservedList());
    reserve(file, 30, 30);
    SpaceUsage usage =
        read(ReadRequest.newBuilder().setGetSpace(GetSpace.newBuilder().setByBlockGroup(true)))
            .getSpace(0);

    assertThat(usage.getPoolSet()).isEqualTo(POOL_SET);
    assertThat(usage.getUsed()).isEqualTo(70);
    assertThat(usage.getReserved()).isEqualTo(30);
    assertThat(usage.getBlockGroups(0).getAddress()).isEqualTo(FIRST);
    assertThat(usage.getBlockGroups(0).getUsed()).isEqualTo(70);
    assertThat(usage.getBlockGroups(0).getReserved()).isEqualTo(30);
    assertThat(usage.getBlockGroups(0).getBitmap().size()).isEqualTo(GROUP_BLOCKS / 8);
    SpaceCheck check =
        read(ReadRequest.newBuilder().setCheckSpace(CheckSpace.newBuilder().setNumber(1)))
            .getSpaceCheck();
    assertThat(check.getProblemsList()).isEmpty();
    assertThat(check.getFiles()).isEqualTo(1);
    assertThat(check.getSet()).isEqualTo(100);
    assertThat(check.getUsed()).isEqualTo(70);
    assertThat(check.getReserved()).isEqualTo(30);
  }

  @Test
  void more_block_groups_than_fit_into_an_answer_come_in_several() throws Exception {
    HoldBlockGroups.Builder hold =
        HoldBlockGroups.newBuilder().setFileSystem(LocalGroup.FILE_SYSTEM);
    for (int i = 0; i < 2100; i++) {
      hold.addGroups(
          BlockGroup.newBuilder().setAddress(FIRST + (long) i * GROUP_BLOCKS).setBlocks(8));
    }
    local.apply(LogEntry.newBuilder().setHoldBlockGroups(hold));

    List<Long> addresses = new ArrayList<>();
    List<Integer> sizes = new ArrayList<>();
    long after = 0;
    do {
      ReadReply reply =
          read(
              ReadRequest.newBuilder()
                  .setGetSpace(GetSpace.newBuilder().setByBlockGroup(true).setAfter(after)));
      reply.getSpace(0).getBlockGroupsList().forEach(group -> addresses.add(group.getAddress()));
      sizes.add(reply.getSpace(0).getBlockGroupsCount());
      after = reply.getSpaceAfter();
    } while (after != 0);

    assertThat(sizes).containsExactly(1024, 1024, 52);
    assertThat(addresses).isSorted().doesNotHaveDuplicates().startsWith(FIRST);
  }

  private List<BlockRange> reserveFor(long file, int runBlocks) throws Exception {
    return mutate(
            MutateRequest.newBuilder()
                .setReserve(
                    Reserve.newBuilder()
                        .setInode(file)
                        .setPoolSet(POOL_SET)
                        .setBlocks(1000)
                        .setBlocksMin(1)
                        .setRunBlocks(runBlocks)))
        .getReservedList();
  }

  @Test
  void large_files_get_a_new_block_group_if_there_is_one_and_small_files_the_gaps()
      throws Exception {
    long file = create("f");
    reserve(file, 1, 1);
    coordinator.silent = true;
    reserve(file, GROUP_BLOCKS - 1, GROUP_BLOCKS - 1);
    giveBack(IntStream.range(0, 300).mapToObj(i -> range(FIRST + i * 101L, 100)).toList());
    assertThat(reserveFor(file, 5000)).as("without a coordinator").hasSize(10);

    coordinator.silent = false;
    int questions = coordinator.questions;
    reserveFor(file, 5000);
    assertThat(coordinator.questions).isEqualTo(questions + 1);
    assertThat(reserveFor(file, 5000)).hasSize(1);
    assertThat(reserveFor(file, 0)).as("an older mount").hasSize(1);
    assertThat(reserveFor(file, 98))
        .hasSize(10)
        .allMatch(gap -> gap.getAddress() < FIRST + GROUP_BLOCKS);
  }
}
