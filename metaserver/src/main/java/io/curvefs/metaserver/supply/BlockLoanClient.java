package io.curvefs.metaserver.supply;

import io.curvefs.id.RaftGroupId;
import io.curvefs.proto.EndLoans;
import io.curvefs.proto.Loan;
import io.curvefs.proto.RenewLoans;
import io.curvefs.proto.RequestLoan;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * Sends loan requests to the other Raft groups of a file system, which may have free blocks when
 * the coordinator has no block group left. Thread-safe. Never blocks. A request may be duplicated
 * or delayed. Fails with an error code if no response arrives within a few seconds; the outcome of
 * the request is then unknown.
 */
public interface BlockLoanClient {
  /**
   * Returns all Raft groups of the file system except the borrower, in an order specific to that
   * borrower.
   */
  List<RaftGroupId> others(int fileSystem, RaftGroupId borrower);

  CompletableFuture<Loan> lend(RaftGroupId lender, RequestLoan ask);

  /** Returns all blocks lent to the borrower, under a new loan number. */
  CompletableFuture<Loan> renew(RaftGroupId lender, RenewLoans renew);

  CompletableFuture<@Nullable Void> end(RaftGroupId lender, EndLoans end);
}
