package io.curvefs.metaserver.supply;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.entry;

import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.space.AllocationRequest;
import io.curvefs.metaserver.space.VolumePool;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.supply.SpaceBorrower.BorrowResult;
import io.curvefs.metaserver.testing.LocalGroup;
import io.curvefs.proto.BlockExtent;
import io.curvefs.proto.BlockGroup;
import io.curvefs.proto.ChunkBlocks;
import io.curvefs.proto.CommitBlocks;
import io.curvefs.proto.Effect;
import io.curvefs.proto.FileType;
import io.curvefs.proto.HoldBlockGroups;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InsertInode;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.PunchHole;
import io.curvefs.proto.RequestLoan;
import io.curvefs.space.BlockRange;
import io.curvefs.space.VolumeSet;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Raft groups with real logs that lend each other blocks, over a way that loses and repeats. */
@Timeout(120)
class SpaceBorrowerTest extends SpaceBorrowerFixture {
  @Test
  void one_group_can_use_every_block_and_gives_back_what_it_has_borrowed() throws Exception {
    for (int i = 0; i < GROUPS * BLOCKS / 10; i++) {
      assertThat(reserve(1, 10)).as("request %d", i).isEqualTo(BorrowResult.SOME);
    }
    assertThat(reserve(1, 1)).as("it alone has reserved some").isEqualTo(BorrowResult.NONE);
    assertThat(reserve(2, 1)).isEqualTo(BorrowResult.SOON);
    checkRows();

    freeAll(1);
    giveBack(1);
    for (int id = 1; id <= GROUPS; id++) {
      assertThat(free(id)).as("group %d", id).isEqualTo(BLOCKS);
      assertThat(loansOf(id)).isEmpty();
    }
  }

  @Test
  void all_is_full_when_clients_have_reserved_nothing_in_any_group() throws Exception {
    for (int id = 1; id <= GROUPS; id++) {
      reserve(id, BLOCKS);
    }
    for (int id = 1; id <= GROUPS; id++) {
      assertThat(reserve(1, 1)).as("group %d has reserved", id).isEqualTo(BorrowResult.SOON);
      commitAll(id);
    }
    assertThat(reserve(1, 1)).isEqualTo(BorrowResult.NONE);
  }

  @Test
  void what_was_freed_elsewhere_a_moment_ago_is_known() throws Exception {
    for (int id = 1; id <= GROUPS; id++) {
      reserve(id, BLOCKS);
      commitAll(id);
    }
    assertThat(borrow(1, POOL, 1)).isEqualTo(BorrowResult.NONE);
    PunchHole.Builder punch = PunchHole.newBuilder().setInode(2).setCount(1);
    groups.get(3).apply(Effect.newBuilder().setPunchHole(punch));
    assertThat(borrow(1, POOL, 1)).isEqualTo(BorrowResult.SOON);
  }

  @Test
  void blocks_that_are_free_in_a_lenders_rows_alone_are_waited_for() throws Exception {
    for (int id = 1; id < GROUPS; id++) {
      reserve(id, BLOCKS);
      commitAll(id);
    }
    AllocationRequest all = new AllocationRequest(BLOCKS, BLOCKS, 0, 1, false);
    assertThat(groups.get(GROUPS).leadership().space().allocate(POOL, all)).hasSize(1);
    assertThat(borrow(1, POOL, 1)).isEqualTo(BorrowResult.SOON);
  }

  /** What is reserved becomes a file's. */
  private void commitAll(int id) throws Exception {
    CommitBlocks.Builder commit = CommitBlocks.newBuilder().setInode(2);
    ChunkBlocks.Builder chunk = commit.addChunksBuilder();
    int at = 0;
    for (BlockRange range : reserved.get(id)) {
      chunk.addBlocks(
          BlockExtent.newBuilder()
              .setChunkBlock(at)
              .setCount(range.count())
              .setAddress(range.address()));
      at += range.count();
    }
    Inode file = Inode.newBuilder().setId(2).setType(FileType.REGULAR).setNlink(1).build();
    groups
        .get(id)
        .apply(
            Effect.newBuilder().setInsertInode(InsertInode.newBuilder().setInode(file)),
            Effect.newBuilder().setCommitBlocks(commit));
  }

  @Test
  void who_lacks_blocks_gets_those_that_others_have_borrowed_and_do_not_use() throws Exception {
    reserve(1, BLOCKS);
    assertThat(reserve(1, 150)).isEqualTo(BorrowResult.SOME);
    freeAll(1);
    assertThat(reserve(2, BLOCKS)).isEqualTo(BorrowResult.SOME);
    assertThat(reserve(3, BLOCKS)).isEqualTo(BorrowResult.SOME);
    checkRows();
  }

  @Test
  void blocks_that_come_home_while_their_owner_asks_for_some_are_its_own() throws Exception {
    reserve(3, BLOCKS);
    commitAll(3);
    reserve(2, BLOCKS);
    assertThat(reserve(2, 50)).as("of group 1").isEqualTo(BorrowResult.SOME);
    commitAll(2);
    reserve(1, (int) free(1));
    commitAll(1);
    assertThat(free(2)).isPositive();
    BorrowResult supplied;
    do {
      supplied = reserve(1, 1);
    } while (supplied == BorrowResult.SOON); // a client asks again
    assertThat(supplied).isEqualTo(BorrowResult.SOME);
  }

  @Test
  void the_volume_is_not_full_while_returned_blocks_have_not_reached_their_lender()
      throws Exception {
    reserve(3, BLOCKS);
    commitAll(3);
    reserve(2, BLOCKS);
    reserve(2, 50);
    commitAll(2);
    reserve(1, (int) free(1));
    commitAll(1);
    int returned = (int) free(2);
    way.delaysReturns = true;
    giveBack(2);

    for (int id = 1; id <= GROUPS; id++) {
      assertThat(reserve(id, 1)).as("group %d", id).isEqualTo(BorrowResult.SOON);
    }
    way.late.remove().run();
    assertThat(reserve(1, returned)).isEqualTo(BorrowResult.SOME);
    assertThat(reserve(1, 1)).isEqualTo(BorrowResult.NONE);
  }

  @Test
  void the_volume_is_not_full_while_lent_blocks_have_not_reached_their_borrower() throws Exception {
    for (int id = 2; id <= GROUPS; id++) {
      reserve(id, BLOCKS);
      commitAll(id);
    }
    RequestLoan all =
        RequestLoan.newBuilder()
            .setFileSystem(LocalGroup.FILE_SYSTEM)
            .setBorrower(2)
            .setBlocks(BLOCKS)
            .build();
    assertThat(get(way.lend(new RaftGroupId(1), all)).getRangesList()).isNotEmpty();

    for (int id = 1; id <= GROUPS; id++) {
      assertThat(reserve(id, 1)).as("group %d", id).isEqualTo(BorrowResult.SOON);
    }
    reconcile(2);
    assertThat(reserve(3, BLOCKS)).isEqualTo(BorrowResult.SOME);
    assertThat(reserve(3, 1)).isEqualTo(BorrowResult.NONE);
  }

  @Test
  void who_does_not_answer_is_passed_over_and_is_no_reason_to_say_that_all_is_full()
      throws Exception {
    way.silent = 2;
    assertThat(reserve(1, 2 * BLOCKS)).isEqualTo(BorrowResult.SOME);
    assertThatThrownBy(() -> reserve(1, 1)).hasCauseInstanceOf(ErrorCodeException.class);
    way.silent = 0;
    assertThat(reserve(1, BLOCKS)).isEqualTo(BorrowResult.SOME);
    assertThat(reserve(1, 1)).isEqualTo(BorrowResult.NONE);
  }

  @Test
  void what_is_in_the_trash_is_asked_for_when_nobody_has_anything_else() throws Exception {
    long file = 50;
    reserve(2, 5);
    BlockRange blocks = reserved.get(2).remove(0);
    Effect.Builder insert = Effect.newBuilder();
    insert.getInsertInodeBuilder().getInodeBuilder().setId(file).setNlink(1);
    Effect.Builder commit = Effect.newBuilder();
    commit
        .getCommitBlocksBuilder()
        .setInode(file)
        .addChunksBuilder()
        .addBlocksBuilder()
        .setAddress(blocks.address())
        .setCount(blocks.count());
    Effect.Builder remove = Effect.newBuilder();
    remove.getChangeLinksBuilder().setInode(file).setDelta(-1).getTrashBuilder().setParent(1);
    groups.get(2).apply(insert, commit, remove);

    assertThat(reserve(1, GROUPS * BLOCKS - blocks.count())).isEqualTo(BorrowResult.SOME);
    assertThat(wantedOfTrash(2)).isEmpty();
    assertThat(reserve(1, 3)).isEqualTo(BorrowResult.SOON);
    assertThat(wantedOfTrash(2)).containsExactly(entry(POOL, 3));
    assertThat(reserve(2, 4)).as("whose trash it is").isEqualTo(BorrowResult.SOON);
    assertThat(wantedOfTrash(2)).containsExactly(entry(POOL, 4));
    checkRows();
  }

  private Map<VolumePool, Integer> wantedOfTrash(int id) {
    return groups.get(id).leadership().space().drainTrashPurgeRequests(LocalGroup.FILE_SYSTEM);
  }

  @Test
  void who_does_not_reach_a_volume_is_lent_none_of_it_and_hears_when_the_others_are_full()
      throws Exception {
    BlockGroup other = BlockGroup.newBuilder().setAddress(2L << 48).setBlocks(BLOCKS).build();
    groups
        .get(2)
        .apply(
            LogEntry.newBuilder()
                .setHoldBlockGroups(
                    HoldBlockGroups.newBuilder()
                        .setFileSystem(LocalGroup.FILE_SYSTEM)
                        .addGroups(other)));
    VolumePool reached = new VolumePool(LocalGroup.FILE_SYSTEM, "", VolumeSet.of(List.of(1)));
    for (int i = 0; i < GROUPS * BLOCKS / 10; i++) {
      assertThat(reserve(1, reached, 10)).as("request %d", i).isEqualTo(BorrowResult.SOME);
    }
    assertThat(reserved.get(1)).allMatch(range -> range.volume().value() == 1);
    assertThat(reserve(1, reached, 1)).isEqualTo(BorrowResult.NONE);
    assertThat(reserve(1, BLOCKS)).as("who reaches both").isEqualTo(BorrowResult.SOME);
    checkRows();
  }

  @Test
  void a_loan_costs_an_entry_each_side_and_so_does_its_end() throws Exception {
    reserve(1, BLOCKS);
    long lender = index(2);
    long borrower = index(1);
    assertThat(reserve(1, 1)).isEqualTo(BorrowResult.SOME);
    assertThat(index(2)).as("the lender's log").isEqualTo(lender + 1);
    assertThat(index(1)).as("loan and reservation").isEqualTo(borrower + 2);
    giveBack(1);
    assertThat(index(2)).isEqualTo(lender + 2);
    assertThat(index(1)).isEqualTo(borrower + 3);
    for (int id = 1; id <= GROUPS; id++) {
      reconcile(id);
      reconcile(id);
    }
    assertThat(index(2)).as("to look costs none").isEqualTo(lender + 2);
  }

  private long index(int id) {
    byte[] stored = groups.get(id).group().rows().get(RowKeys.appliedIndex());
    return ByteBuffer.wrap(stored).getLong();
  }

  @Test
  void what_a_lender_has_grown_by_is_lent_as_well() throws Exception {
    assertThat(reserve(1, BLOCKS + 10)).isEqualTo(BorrowResult.SOME);
    grow(2);
    for (int i = 0; i < (GROUPS - 1) * BLOCKS - 10 + GROWN; i++) {
      assertThat(reserve(1, 1)).as("block %d", i).isEqualTo(BorrowResult.SOME);
    }
    assertThat(reserve(1, 1)).isEqualTo(BorrowResult.NONE);
    checkRows();
    freeAll(1);
    giveBack(1);
    assertThat(free(2)).isEqualTo(BLOCKS + GROWN);
  }
}
