package io.curvefs.metaserver.server;

import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.membership.ClusterMap;
import io.curvefs.metaserver.supply.BlockLoanClient;
import io.curvefs.metaserver.transaction.GroupLeaderClient;
import io.curvefs.proto.EndLoans;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.Loan;
import io.curvefs.proto.ParticipateReply;
import io.curvefs.proto.ParticipateRequest;
import io.curvefs.proto.RenewLoans;
import io.curvefs.proto.RequestLoan;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.time.HostClock;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/** Requests loans of free blocks from the leaders of other Raft groups. Thread-safe. */
record RpcBlockLoanClient(HostClock clock, ClusterMap map, GroupLeaderClient groups)
    implements BlockLoanClient {
  private static final Duration RESPONSE_TIMEOUT = Duration.ofSeconds(5);

  /**
   * Lists the groups with a higher ID than the borrower first, so that borrowers spread over the
   * lenders.
   */
  @Override
  public List<RaftGroupId> others(int fileSystem, RaftGroupId borrower) {
    FileSystem found = map.activeFileSystems().get(fileSystem);
    return found == null
        ? List.of()
        : found.getPartitionGroupsList().stream()
            .distinct()
            .filter(group -> group != borrower.value())
            .sorted(
                Comparator.<Integer, Boolean>comparing(group -> group < borrower.value())
                    .thenComparing(Comparator.naturalOrder()))
            .map(RaftGroupId::new)
            .toList();
  }

  @Override
  public CompletableFuture<Loan> lend(RaftGroupId lender, RequestLoan wanted) {
    return send(lender, ParticipateRequest.newBuilder().setRequestLoan(wanted))
        .thenApply(ParticipateReply::getLoan);
  }

  @Override
  public CompletableFuture<Loan> renew(RaftGroupId lender, RenewLoans renew) {
    return send(lender, ParticipateRequest.newBuilder().setRenewLoans(renew))
        .thenApply(ParticipateReply::getLoan);
  }

  @Override
  public CompletableFuture<@Nullable Void> end(RaftGroupId lender, EndLoans end) {
    return send(lender, ParticipateRequest.newBuilder().setEndLoans(end)).thenApply(done -> null);
  }

  private CompletableFuture<ParticipateReply> send(
      RaftGroupId lender, ParticipateRequest.Builder request) {
    return groups.send(
        lender, request.setTime(clock.now()).build(), Deadline.in(clock, RESPONSE_TIMEOUT));
  }
}
