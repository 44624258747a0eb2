package io.curvefs.metaserver.gc;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.error.ErrorCode;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.group.MetadataRaftGroup;
import io.curvefs.metaserver.session.SessionOpenInodeTracker;
import io.curvefs.metaserver.state.NamespaceRows;
import io.curvefs.metaserver.testing.LocalGroup;
import io.curvefs.metaserver.testing.MemoryBlockGroups;
import io.curvefs.proto.BlockExtent;
import io.curvefs.proto.BlockRange;
import io.curvefs.proto.ChunkBlocks;
import io.curvefs.proto.CommitBlocks;
import io.curvefs.proto.Effect;
import io.curvefs.proto.Inode;
import io.curvefs.proto.MutateReply;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.Mutation;
import io.curvefs.proto.Outcome;
import io.curvefs.proto.Reserve;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.time.WallClock;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Blocks of files that are moved to other places of their volumes. */
@Timeout(120)
class BlockMovesTest extends SpaceFixture {
  /** A file of two pieces, with another's blocks between them. */
  private long fragmented() throws Exception {
    long file = create("f");
    List<BlockRange> blocks = reserve(file, 300, 300).getReservedList();
    assertThat(blocks).hasSize(1);
    long first = blocks.get(0).getAddress();
    commit(file, List.of(range(first, 100), range(first + 200, 100)));
    return file;
  }

  private MutateReply reserveToMove(long inode, int blocks, int rangesMax) throws Exception {
    return mutate(
        MutateRequest.newBuilder()
            .setReserve(
                Reserve.newBuilder()
                    .setInode(inode)
                    .setBlocks(blocks)
                    .setBlocksMin(blocks)
                    .setRangesMax(rangesMax)
                    .setMoving(true)));
  }

  private static CommitBlocks.Builder move(long inode, long version, int place, BlockRange to) {
    return CommitBlocks.newBuilder()
        .setInode(inode)
        .setBasedOn(version)
        .setMoved(true)
        .addChunks(
            ChunkBlocks.newBuilder()
                .addBlocks(
                    BlockExtent.newBuilder()
                        .setChunkBlock(place)
                        .setCount(to.getCount())
                        .setAddress(to.getAddress())));
  }

  private Inode inode(long id) {
    return new NamespaceRows(local.group().rows(), LocalGroup.FILE_SYSTEM).inode(new InodeId(id));
  }

  @Test
  void a_move_is_two_entries_changes_no_time_and_the_old_blocks_rest() throws Exception {
    long file = fragmented();
    Inode before = inode(file);
    long index = index();
    BlockRange to = reserveToMove(file, 200, 1).getReserved(0);
    commit(move(file, before.getDataVersion(), 0, to));

    assertThat(index()).isEqualTo(index + 2);
    assertThat(inode(file))
        .isEqualTo(
            before.toBuilder()
                .setVersion(before.getVersion() + 1)
                .setDataVersion(before.getDataVersion() + 1)
                .build());
    assertThat(usage().getQuarantined()).isEqualTo(200);
    assertThat(
            new NamespaceRows(local.group().rows(), LocalGroup.FILE_SYSTEM)
                .chunk(inode(file), 0)
                .getBlocksList())
        .containsExactly(
            BlockExtent.newBuilder().setCount(200).setAddress(to.getAddress()).build());
    long free = free();
    releaseRested();
    pass(REST_SECONDS + 6);
    releaseRested();
    assertThat(free()).isEqualTo(free + 200);
  }

  @Test
  void a_file_that_may_be_open_is_not_moved() throws Exception {
    long file = fragmented();
    long version = inode(file).getDataVersion();
    BlockRange to = reserveToMove(file, 200, 1).getReserved(0);
    SessionOpenInodeTracker.FileKey opened =
        new SessionOpenInodeTracker.FileKey(LocalGroup.FILE_SYSTEM, new InodeId(file));
    local.leadership().opens().open(opened, new SessionId(SESSION), 1);
    long index = index();
    assertRefused(ErrorCode.EBUSY, () -> reserveToMove(file, 200, 1));
    assertRefused(ErrorCode.EBUSY, () -> commit(move(file, version, 0, to)));
    assertThat(index()).isEqualTo(index);

    local.leadership().opens().close(opened, new SessionId(SESSION), 1);
    commit(move(file, version, 0, to));
    assertThat(local.leadership().opens().open(opened, new SessionId(SESSION), 2))
        .as("once it is moved")
        .isTrue();
  }

  @Test
  void who_opens_a_file_between_plan_and_entry_keeps_it_where_it_is() throws Exception {
    long file = fragmented();
    BlockRange to = reserveToMove(file, 200, 1).getReserved(0);
    SessionOpenInodeTracker.FileKey opened =
        new SessionOpenInodeTracker.FileKey(LocalGroup.FILE_SYSTEM, new InodeId(file));
    local.leadership().opens().open(opened, new SessionId(SESSION), 1);
    Mutation.Builder planned =
        Mutation.newBuilder()
            .setFileSystem(LocalGroup.FILE_SYSTEM)
            .addEffects(
                Effect.newBuilder()
                    .setCommitBlocks(move(file, inode(file).getDataVersion(), 0, to)));
    long index = index();
    assertThat(
            local
                .group()
                .decide(
                    local.leadership(),
                    WallClock.SYSTEM.now(),
                    planned,
                    null,
                    0,
                    Deadline.in(Duration.ofMinutes(1)))
                .thenApply(MetadataRaftGroup.ChangeResult::outcome)
                .get(60, TimeUnit.SECONDS)
                .getKind())
        .isEqualTo(Outcome.Kind.CONFLICT);
    assertThat(index()).isEqualTo(index);
  }

  @Test
  void a_move_is_of_one_version_and_of_blocks_that_are_there() throws Exception {
    long file = fragmented();
    long version = inode(file).getDataVersion();
    BlockRange to = reserveToMove(file, 200, 1).getReserved(0);
    assertRefused(ErrorCode.CHANGED, () -> commit(move(file, version - 1, 0, to)));
    assertRefused(ErrorCode.BAD_REQUEST, () -> commit(move(file, version, 1, to)));
    assertRefused(ErrorCode.BAD_REQUEST, () -> commit(move(file, version, 0, to).clearBasedOn()));
    assertRefused(ErrorCode.BAD_REQUEST, () -> commit(move(file, version, 0, to).setLength(1)));
    assertThat(inode(file).getDataVersion()).isEqualTo(version);
  }

  @Test
  void blocks_to_move_to_come_in_few_ranges_or_not_at_all() throws Exception {
    use(new MemoryBlockGroups(1, 1000));
    long file = create("f");
    List<BlockRange> all = reserve(file, 1000, 1000).getReservedList();
    assertThat(all).hasSize(1);
    long first = all.get(0).getAddress();
    for (int i = 0; i < 5; i++) {
      giveBack(List.of(range(first + i * 200L, 100))); // free: five pieces of 100
    }
    long index = index();
    assertRefused(ErrorCode.SPACE_QUARANTINED, () -> reserveToMove(file, 150, 1));
    assertRefused(ErrorCode.SPACE_QUARANTINED, () -> reserveToMove(file, 250, 2));
    assertThat(index()).isEqualTo(index);
    assertThat(free()).isEqualTo(500);
    assertThat(reserveToMove(file, 150, 2).getReservedList()).hasSize(2);
    assertThat(free()).isEqualTo(350);
  }

  @Test
  void block_groups_are_got_once_for_a_long_range_and_not_all_of_them() throws Exception {
    use(new MemoryBlockGroups(1000, 100));
    long file = create("f");
    assertRefused(ErrorCode.ENOSPC, () -> reserveToMove(file, 101, 1));
    assertThat(coordinator.questions).isEqualTo(1);
    assertThat(reserveToMove(file, 100, 1).getReservedList()).hasSize(1);
  }
}
