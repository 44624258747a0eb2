package io.curvefs.metaserver.group;

import static io.curvefs.metaserver.group.CommittedTransactions.WINDOW;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.proto.FinishTransaction;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.TransactionId;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;

class CommittedTransactionsTest {
  private final CommittedTransactions transactions = new CommittedTransactions();

  @Test
  void only_transactions_that_committed_are_refused() {
    finish(id(1, 5, 9), true);
    finish(id(1, 5, 7), true);
    finish(id(1, 5, 8), false);

    assertThat(refusedNumbers(1, 12)).containsExactly(7, 9);
    assertThat(isRefused(id(2, 5, 7))).as("another home").isFalse();
    assertThat(isRefused(id(1, 6, 7))).as("a later term").isFalse();
  }

  @Test
  void numbers_below_the_window_are_refused_and_their_bits_are_reused() {
    finish(id(1, 5, 2), true);
    finish(id(1, 5, WINDOW + 4), true);
    finish(id(1, 5, 3), true);

    assertThat(refusedNumbers(1, WINDOW + 9)).containsExactly(1, 2, 3, 4, WINDOW + 4);
  }

  @Test
  void a_later_term_of_the_home_ends_the_earlier_ones() {
    finish(id(1, 5, 1), true);
    finish(id(1, 4, 2), true);

    assertThat(isRefused(id(1, 4, 3))).isTrue();
    assertThat(refusedNumbers(1, 3)).containsExactly(1);
  }

  private long[] refusedNumbers(long first, long last) {
    return LongStream.rangeClosed(first, last).filter(n -> isRefused(id(1, 5, n))).toArray();
  }

  private boolean isRefused(TransactionId id) {
    return transactions.unlessCommitted(id, () -> false, true);
  }

  private void finish(TransactionId id, boolean commit) {
    transactions.record(
        LogEntry.newBuilder()
            .setFinish(FinishTransaction.newBuilder().setId(id).setCommit(commit))
            .build());
  }

  private static TransactionId id(int home, long term, long number) {
    return TransactionId.newBuilder().setHomeGroup(home).setTerm(term).setNumber(number).build();
  }
}
