package io.curvefs.metaserver.supply;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.error.ErrorCodeException;
import io.curvefs.metaserver.group.LeaderState;
import io.curvefs.metaserver.state.BlockRangeProtoConverter;
import io.curvefs.metaserver.state.VolumeSpaceRows;
import io.curvefs.metaserver.testing.LocalGroup;
import io.curvefs.metaserver.transaction.ParticipantRequestHandler;
import io.curvefs.proto.EndLoans;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.ParticipateRequest;
import io.curvefs.proto.RequestLoan;
import io.curvefs.runtime.rpc.NotLeaderException;
import io.curvefs.runtime.time.WallClock;
import io.curvefs.space.BlockRange;
import java.util.List;
import java.util.concurrent.ExecutionException;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.RepetitionInfo;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Loans whose messages are lost, or come late. */
@Timeout(120)
class LostLoansTest extends SpaceBorrowerFixture {
  /** Group 2 lends blocks to group 1, which does not hear of it. */
  private void loseLoan(int blocks) throws Exception {
    LocalGroup lender = groups.get(2);
    get(
        ParticipantRequestHandler.handle(
            lender.group(),
            ParticipateRequest.newBuilder()
                .setTime(WallClock.SYSTEM.now())
                .setRequestLoan(
                    RequestLoan.newBuilder()
                        .setFileSystem(LocalGroup.FILE_SYSTEM)
                        .setBorrower(1)
                        .setBlocks(blocks))
                .build(),
            Runnable::run));
  }

  @Test
  void a_loan_whose_answer_is_lost_comes_back() throws Exception {
    loseLoan(50);
    assertThat(free(2)).isLessThanOrEqualTo(BLOCKS - 50);
    groups.get(1).restart();
    reconcile(1);
    assertThat(free(2)).isEqualTo(BLOCKS);
    assertThat(loansOf(2)).isEmpty();
  }

  @Test
  void a_loan_that_a_former_leader_asked_for_late_comes_back() throws Exception {
    reconcile(1);
    loseLoan(50);
    reconcile(1);
    assertThat(free(2)).isEqualTo(BLOCKS);
  }

  @Test
  void a_former_leader_returns_nothing_that_the_next_may_have_borrowed() throws Exception {
    loseLoan(50);
    LocalGroup local = groups.get(1);
    LeaderState former = local.leadership();
    local.restart();
    assertThatThrownBy(() -> get(loans.reconcile(local.group(), former, LocalGroup.FILE_SYSTEM)))
        .hasCauseInstanceOf(NotLeaderException.class);
    assertThat(count(rows(2).lentTo(1).ranges())).isGreaterThanOrEqualTo(50);
  }

  @Test
  void a_late_copy_of_an_end_ends_no_later_loan() throws Exception {
    reserve(1, BLOCKS);
    reserve(1, 1);
    VolumeSpaceRows.LentBlocks first = rows(2).lentTo(1);
    giveBack(1);
    reserve(1, 60);
    VolumeSpaceRows.LentBlocks second = rows(2).lentTo(1);
    assertThat(second.lastNumber()).isGreaterThan(first.lastNumber());
    EndLoans.Builder late =
        EndLoans.newBuilder()
            .setFileSystem(LocalGroup.FILE_SYSTEM)
            .setBorrower(1)
            .setNumberMax(first.lastNumber());
    first.ranges().forEach(range -> late.addRanges(BlockRangeProtoConverter.message(range)));
    groups.get(2).apply(LogEntry.newBuilder().setEndLoans(late));
    assertThat(rows(2).lentTo(1).lastNumber()).isEqualTo(second.lastNumber());
    assertThat(count(rows(2).lentTo(1).ranges())).isGreaterThanOrEqualTo(60);
    checkRows();
  }

  @Test
  void a_lost_loan_of_what_a_lender_has_grown_by_comes_back() throws Exception {
    reserve(1, BLOCKS + 10);
    assertThat(free(2)).as("not lent").isZero();
    grow(2);
    loseLoan(50);
    assertThat(free(2)).isLessThanOrEqualTo(GROWN - 50);
    reconcile(1);
    assertThat(free(2)).isEqualTo(GROWN);
    checkRows();
  }

  @RepeatedTest(3)
  @Tag("extended")
  void no_block_is_two_groups_and_none_is_lost_whatever_gets_lost_on_the_way(
      RepetitionInfo repetition) throws Exception {
    random.setSeed(seed + repetition.getCurrentRepetition());
    way.faulty = true;
    for (int step = 0; step < 400; step++) {
      int id = 1 + random.nextInt(GROUPS);
      try {
        switch (random.nextInt(12)) {
          case 0, 1, 2, 3, 4 -> reserve(id, 1 + random.nextInt(60));
          case 5, 6, 7 -> {
            List<BlockRange> own = reserved.get(id);
            if (!own.isEmpty()) {
              free(id, own.get(random.nextInt(own.size())));
            }
          }
          case 8 -> giveBack(id);
          case 9 -> reconcile(id);
          case 10 -> {
            if (!way.late.isEmpty()) {
              way.late.remove().run();
            }
          }
          default -> {
            if (random.nextInt(6) == 0) {
              groups.get(id).restart();
            } else {
              freeAll(id);
            }
          }
        }
      } catch (ExecutionException e) {
        assertThat(e)
            .as("seed %d, step %d", seed, step)
            .hasCauseInstanceOf(ErrorCodeException.class);
      }
      checkRows();
    }
    way.faulty = false;
    way.late.forEach(Runnable::run);
    for (int id = 1; id <= GROUPS; id++) {
      freeAll(id);
      groups.get(id).restart();
    }
    for (int round = 0; round < 3; round++) {
      for (int id = 1; id <= GROUPS; id++) {
        reconcile(id);
        giveBack(id);
      }
    }
    checkRows();
    for (int id = 1; id <= GROUPS; id++) {
      assertThat(loansOf(id)).as("seed %d", seed).isEmpty();
      assertThat(free(id)).as("seed %d, group %d", seed, id).isEqualTo(BLOCKS);
    }
  }
}
