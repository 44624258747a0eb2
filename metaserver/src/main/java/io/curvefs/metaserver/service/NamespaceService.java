package io.curvefs.metaserver.service;

import io.curvefs.metaserver.group.MetadataRaftGroup;
import io.curvefs.metaserver.group.PartitionPlacement;
import io.curvefs.metaserver.supply.BlockGroupAcquirer;
import io.curvefs.metaserver.transaction.TransactionDriver;
import io.curvefs.proto.KeepOpenReply;
import io.curvefs.proto.KeepOpenRequest;
import io.curvefs.proto.MutateReply;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.rpc.RpcErrors;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.ScheduledExecutorService;
import java.util.function.BooleanSupplier;

/** Serves client requests to a data group. Never blocks. Thread-safe. */
public final class NamespaceService {
  /**
   * A group with this many pending read barriers admits no read or mutation, and with this many
   * pending proposals no mutation. Heartbeats and lease polls wait in the same Raft queues.
   */
  static final int RAFT_BACKLOG_MAX = 2048;

  private final NamespaceReadService reads;
  private final MutationService mutations;
  private final EmptyTrashService trash;
  private final FileLockService locks;
  private final MappedFileService mappedFiles;
  private final OpenFileReportService openReports;
  private final RequestOutcomeService lostReplies;

  /**
   * Creates the service.
   *
   * @param readers the executor for large reads
   * @param checkers the executor for scans of all rows of a file system, which take minutes
   * @param transactionThreads the executor for changes that wait for other groups; its threads are
   *     mostly blocked
   * @param timer runs short tasks only
   */
  public NamespaceService(
      PartitionPlacement placement,
      SessionLivenessQuery liveSessions,
      TransactionDriver transactions,
      Executor readers,
      Executor checkers,
      Executor transactionThreads,
      BlockGroupAcquirer supply,
      ScheduledExecutorService timer) {
    SessionAdmission admission = new SessionAdmission(liveSessions);
    this.reads =
        new NamespaceReadService(
            new DirectoryPageReader(transactions.scheduler()),
            admission,
            new SpaceQueryService(placement, readers, checkers),
            new PendingWriteService(liveSessions, readers, timer),
            readers,
            timer);
    this.mutations =
        new MutationService(
            new MutationQueue(),
            placement,
            admission,
            transactions,
            readers,
            transactionThreads,
            supply,
            timer);
    this.trash = new EmptyTrashService(mutations, placement, transactions.groups(), readers);
    this.locks = new FileLockService(mutations, timer);
    this.mappedFiles = new MappedFileService(mutations, admission);
    this.openReports = new OpenFileReportService(placement, admission);
    this.lostReplies = new RequestOutcomeService(placement, liveSessions);
  }

  public CompletableFuture<ReadReply> read(
      MetadataRaftGroup group, ReadRequest request, Deadline deadline) {
    if (group.raft().pendingBarriers() >= RAFT_BACKLOG_MAX) {
      return RpcErrors.failed(RpcErrors.overloaded());
    }
    if (request.hasAwaitMappedRecall()) {
      return mappedFiles.poll(group, request);
    }
    if (request.getGetLocks().hasWanted()) {
      return locks.await(group, request);
    }
    if (request.hasGetLocks()) {
      return locks.list(group, request, deadline, () -> reads.handle(group, request, deadline));
    }
    return request.hasGetLostReply()
        ? lostReplies.handle(group, request)
        : reads.handle(group, request, deadline);
  }

  public CompletableFuture<MutateReply> mutate(
      MetadataRaftGroup group, MutateRequest request, Deadline deadline) {
    if (Math.max(group.raft().pendingBarriers(), group.raft().pendingProposals())
        >= RAFT_BACKLOG_MAX) {
      return RpcErrors.failed(RpcErrors.overloaded());
    }
    if (request.hasEmptyTrash()) {
      return trash.handle(group, request, deadline);
    }
    if (request.hasSetMapped()) {
      return mappedFiles.set(group, request, deadline);
    }
    return request.hasSetLock()
        ? locks.set(group, request, deadline)
        : mutations.handle(group, request, deadline);
  }

  public CompletableFuture<KeepOpenReply> keepOpen(
      MetadataRaftGroup group, KeepOpenRequest request) {
    return keepOpen(group, request, () -> false);
  }

  /** Handles one part of a {@link SharedPoll}. */
  public CompletableFuture<KeepOpenReply> keepOpen(
      MetadataRaftGroup group, KeepOpenRequest request, BooleanSupplier isAbandoned) {
    return openReports.handle(group, request, isAbandoned);
  }
}
