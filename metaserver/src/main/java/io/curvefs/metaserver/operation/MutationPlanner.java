package io.curvefs.metaserver.operation;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.MutateRequest;

/** Dispatches a mutation request to the operation that plans it. */
public final class MutationPlanner {
  private MutationPlanner() {}

  /**
   * Plans a request.
   *
   * @throws ErrorCodeException with the errno of the operation
   */
  public static MutationPlan plan(MutateRequest request, MutationPlanningContext context)
      throws ErrorCodeException, CannotPlanYetException {
    MutationPlan plan = planOperation(request, context);
    SnapshotChecks.check(plan, context);
    for (MutationPlan.PartitionEffect step : plan.steps()) {
      if (context.commitsGivenUpData(step.effect())) {
        throw new ErrorCodeException(
            ErrorCode.ESTALE,
            "'curvefs gc' has given up the data, because its writer's session had ended");
      }
    }
    return plan;
  }

  private static MutationPlan planOperation(MutateRequest request, MutationPlanningContext context)
      throws ErrorCodeException, CannotPlanYetException {
    return switch (request.getKindCase()) {
      case CREATE -> CreateOperation.plan(request.getCreate(), context);
      case CREATE_BATCH -> CreateBatchOperation.plan(request.getCreateBatch(), context);
      case UNLINK -> UnlinkOperation.plan(request.getUnlink(), context);
      case REMOVE_DIR -> RemoveDirOperation.plan(request.getRemoveDir(), context);
      case REMOVE_ENTRIES -> RemoveEntriesOperation.plan(request.getRemoveEntries(), context);
      case LINK -> LinkOperation.plan(request.getLink(), context);
      case RENAME -> RenameOperation.plan(request.getRename(), true, context);
      case RENAME_TO_NEW -> RenameOperation.plan(request.getRenameToNew(), false, context);
      case EXCHANGE -> RenameOperation.exchange(request.getExchange(), context);
      case SWAP_ENTRIES -> SwapEntriesOperation.plan(request.getSwapEntries(), context);
      case SET_LOCK -> FileLockOperation.plan(request, context);
      case SET_MAPPED -> FileLockOperation.plan(request.getSetMapped());
      case RECLAIM_LOCKS ->
          FileLockOperation.plan(
              request.getReclaimLocks(), request.getTarget().getSession(), context);
      case SET_SECURITY_ATTRIBUTES ->
          SetAclOperation.plan(request.getSetSecurityAttributes(), context);
      case PREALLOCATE -> FallocateOperation.plan(request.getPreallocate(), context);
      case SHARE_CHUNKS -> ShareChunksOperation.plan(request.getShareChunks(), context);
      case SHARE_FILES -> ShareChunksOperation.plan(request.getShareFiles(), context);
      case SET_QUOTA -> QuotaOperation.plan(request.getSetQuota(), context);
      case RECOUNT -> QuotaOperation.plan(request.getRecount(), context);
      case COMPACT -> CompactChunkOperation.plan(request.getCompact(), context);
      case SET_ATTRIBUTES -> SetAttributesOperation.plan(request.getSetAttributes(), context);
      case COMMIT ->
          SetAttributesOperation.withAttributes(
              request,
              CommitObjectDataOperation.plan(
                  request.getCommit(), request.getTarget().getSession(), context));
      case MARK_PENDING ->
          PendingWriteOperation.plan(
              request.getMarkPending(), request.getTarget().getSession(), context);
      case DISCARD_PENDING -> PendingWriteOperation.plan(request.getDiscardPending(), context);
      case SET_XATTR -> XattrOperation.plan(request.getSetXattr(), context);
      case REMOVE_XATTR -> XattrOperation.plan(request.getRemoveXattr(), context);
      case RESERVE -> ReserveBlocksOperation.plan(request.getReserve(), context);
      case COMMIT_BLOCKS ->
          SetAttributesOperation.withAttributes(
              request, CommitBlocksOperation.plan(request.getCommitBlocks(), context));
      case RETURN_BLOCKS -> ReturnBlocksOperation.plan(request.getReturnBlocks(), context);
      case PUT_WRITE_INTENT -> WriteIntentOperation.plan(request.getPutWriteIntent(), context);
      case END_WRITE_INTENTS -> WriteIntentOperation.plan(request.getEndWriteIntents(), context);
      case PUNCH_HOLE -> PunchHoleOperation.plan(request.getPunchHole(), context);
      case RESTORE -> RestoreFromTrashOperation.plan(request.getRestore(), context);
      case EMPTY_TRASH -> EmptyTrashOperation.plan(request.getEmptyTrash());
      case KIND_NOT_SET ->
          throw new ErrorCodeException(
              ErrorCode.BAD_REQUEST, "this metaserver does not support the operation");
    };
  }
}
