package io.curvefs.metaserver.testing;

import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.supply.BlockLoanClient;
import io.curvefs.proto.EndLoans;
import io.curvefs.proto.Loan;
import io.curvefs.proto.RenewLoans;
import io.curvefs.proto.RequestLoan;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/** A file system with one raft group. */
public final class NoLenders implements BlockLoanClient {
  @Override
  public List<RaftGroupId> others(int fileSystem, RaftGroupId borrower) {
    return List.of();
  }

  @Override
  public CompletableFuture<Loan> lend(RaftGroupId lender, RequestLoan ask) {
    throw new AssertionError("there is no other raft group");
  }

  @Override
  public CompletableFuture<Loan> renew(RaftGroupId lender, RenewLoans renew) {
    throw new AssertionError("there is no other raft group");
  }

  @Override
  public CompletableFuture<Void> end(RaftGroupId lender, EndLoans end) {
    throw new AssertionError("there is no other raft group");
  }
}
