package io.curvefs.metaserver.operation;

import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.proto.MutateRequest;

/** Dispatches a mutation request to the operation that plans it. */
public final class Planner {
  private Planner() {}

  /**
   * Plans a request.
   *
   * @throws RefusedException with the errno of the operation
   */
  public static Plan plan(MutateRequest request, Surroundings surroundings)
      throws RefusedException, CannotPlanYetException {
    return switch (request.getKindCase()) {
      case CREATE -> CreateOperation.plan(request.getCreate(), surroundings);
      case UNLINK -> UnlinkOperation.plan(request.getUnlink(), surroundings);
      case REMOVE_DIR -> RemoveDirOperation.plan(request.getRemoveDir(), surroundings);
      case LINK -> LinkOperation.plan(request.getLink(), surroundings);
      case RENAME -> RenameOperation.plan(request.getRename(), true, surroundings);
      case RENAME_TO_NEW -> RenameOperation.plan(request.getRenameToNew(), false, surroundings);
      case EXCHANGE -> RenameOperation.exchange(request.getExchange(), surroundings);
      case SET_LOCK ->
          LockOperation.plan(request.getSetLock(), request.getTarget().getSession(), surroundings);
      case RECLAIM_LOCKS ->
          LockOperation.plan(
              request.getReclaimLocks(), request.getTarget().getSession(), surroundings);
      case SET_RIGHTS -> RightsOperation.plan(request.getSetRights(), surroundings);
      case PROMISE -> PromiseOperation.plan(request.getPromise(), surroundings);
      case SHARE_CHUNKS -> ShareOperation.plan(request.getShareChunks(), surroundings);
      case SET_QUOTA -> QuotaOperation.plan(request.getSetQuota(), surroundings);
      case RECOUNT -> QuotaOperation.plan(request.getRecount(), surroundings);
      case COMPACT -> CompactOperation.plan(request.getCompact(), surroundings);
      case SET_ATTRIBUTES -> SetAttributesOperation.plan(request.getSetAttributes(), surroundings);
      case COMMIT ->
          SetAttributesOperation.with(
              request, CommitOperation.plan(request.getCommit(), surroundings));
      case SET_XATTR -> XattrOperation.plan(request.getSetXattr(), surroundings);
      case REMOVE_XATTR -> XattrOperation.plan(request.getRemoveXattr(), surroundings);
      case RESERVE -> ReserveOperation.plan(request.getReserve(), surroundings);
      case COMMIT_BLOCKS ->
          SetAttributesOperation.with(
              request, CommitBlocksOperation.plan(request.getCommitBlocks(), surroundings));
      case RETURN_BLOCKS -> ReturnOperation.plan(request.getReturnBlocks(), surroundings);
      case PUNCH_HOLE -> PunchHoleOperation.plan(request.getPunchHole(), surroundings);
      case RESTORE -> RestoreOperation.plan(request.getRestore(), surroundings);
      case EMPTY_TRASH -> EmptyTrashOperation.plan(request.getEmptyTrash());
      case KIND_NOT_SET ->
          throw new RefusedException(
              Refusal.BAD_REQUEST, "this metaserver does not support the operation");
    };
  }
}
