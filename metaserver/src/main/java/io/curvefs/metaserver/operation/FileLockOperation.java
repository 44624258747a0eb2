package io.curvefs.metaserver.operation;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.state.FileLockRows;
import io.curvefs.posix.LockList;
import io.curvefs.proto.Effect;
import io.curvefs.proto.FileLock;
import io.curvefs.proto.HeldLocks;
import io.curvefs.proto.LockDelegation;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.ReclaimLocks;
import io.curvefs.proto.SetLock;
import io.curvefs.proto.SetMapped;
import java.util.ArrayList;
import java.util.List;

/**
 * flock(2), and F_SETLK of fcntl(2). Never waits: a blocking caller queues for its turn. The
 * response includes the inode, so that the new lock holder sees the previous holder's writes.
 */
public final class FileLockOperation {
  /**
   * Maximum number of locks per file, because they are stored in one row. Only the leader checks
   * it, so replicas may differ in it.
   */
  private static final int LOCKS_MAX = 16_384;

  private FileLockOperation() {}

  static MutationPlan plan(MutateRequest request, MutationPlanningContext context)
      throws ErrorCodeException, CannotPlanYetException {
    SetLock set = request.getSetLock();
    int session = request.getTarget().getSession();
    InodeId id = OperationChecks.id(set.getInode());
    FileLock wanted = checked(set.getLock(), session);
    if (wanted.getType() != FileLock.Type.NONE) {
      OperationChecks.inode(context, id);
    }
    HeldLocks row = context.locks(id);
    List<FileLock> held = row.getLocksList();
    if (request.hasReturnDelegation()) {
      return planReturn(id, held, request.getReturnDelegation(), session);
    }
    if (request.hasDelegate()) {
      List<FileLock> delegation = LockList.delegation(session, request.getDelegate().getId());
      if (held.containsAll(delegation)) { // taken in an earlier session, and reclaimed
        return replace(id, List.of(), List.of());
      }
      if (mayDelegate(row, request)) {
        return replace(id, held, delegation);
      }
    }
    if (wanted.getType() != FileLock.Type.NONE && LockList.isDelegated(held)) {
      throw new ErrorCodeException(ErrorCode.BUSY, "the file's locks have just been delegated");
    }
    if (LockList.conflict(held, wanted) != null) {
      throw new ErrorCodeException(ErrorCode.EAGAIN);
    }
    if (held.size() >= LOCKS_MAX && LockList.with(held, wanted).size() > held.size()) {
      throw new ErrorCodeException(ErrorCode.ENOLCK);
    }
    return MutationPlan.of(id, Effect.newBuilder().setSetLock(set.toBuilder().clearReclaimed()));
  }

  /** Adds or removes a mapped writer. */
  static MutationPlan plan(SetMapped set) throws ErrorCodeException {
    InodeId id = OperationChecks.id(set.getInode());
    return MutationPlan.of(
        id, Effect.newBuilder().setSetLock(FileLockRows.setMappedWriter(id, set.getMapped())));
  }

  private static FileLock checked(FileLock lock, int session) throws ErrorCodeException {
    if (lock.getFirst() < 0
        || lock.getLast() < lock.getFirst()
        || lock.getType() == FileLock.Type.UNRECOGNIZED
        || lock.getDelegation()) {
      throw new ErrorCodeException(ErrorCode.EINVAL);
    }
    return lock.toBuilder().setSession(session).build();
  }

  /**
   * Whether the request's delegation would replace only locks that its sender restores with the
   * return, and revoke no lock that another mount may reclaim.
   */
  public static boolean mayDelegate(HeldLocks row, MutateRequest request) {
    List<FileLock> known = request.getDelegate().getLocksList();
    return row.getExpiredCount() == 0
        && row.getLocksList().stream()
            .allMatch(
                lock ->
                    lock.getSession() == request.getTarget().getSession()
                        && known.contains(lock.toBuilder().clearSession().build()));
  }

  /** Changes nothing unless the session holds the delegation, so a mount may repeat the return. */
  private static MutationPlan planReturn(
      InodeId id, List<FileLock> held, LockDelegation returned, int session)
      throws ErrorCodeException {
    if (LockList.delegation(session, returned.getId()).stream().noneMatch(held::contains)) {
      return replace(id, List.of(), List.of());
    }
    List<FileLock> locks = new ArrayList<>();
    for (FileLock each : returned.getLocksList()) {
      FileLock lock = checked(each, session);
      if (locks.size() == LockList.DELEGATED_LOCKS_MAX || LockList.conflict(locks, lock) != null) {
        throw new ErrorCodeException(ErrorCode.EINVAL);
      }
      locks.add(lock);
    }
    return replace(id, held, locks);
  }

  private static MutationPlan replace(InodeId id, List<FileLock> before, List<FileLock> after) {
    MutationPlan.Builder plan = MutationPlan.builder().reply(id, null);
    SetLock.Builder set = SetLock.newBuilder().setInode(id.value());
    for (FileLock lock : before) {
      plan.step(id, Effect.newBuilder().setSetLock(set.setLock(LockList.unlock(lock))));
    }
    for (FileLock lock : after) {
      plan.step(id, Effect.newBuilder().setSetLock(set.setLock(lock)));
    }
    return plan.build();
  }

  /** Reacquires the locks of an expired session in a single entry. */
  static MutationPlan plan(ReclaimLocks reclaim, int session, MutationPlanningContext context)
      throws ErrorCodeException, CannotPlanYetException {
    InodeId id = OperationChecks.id(reclaim.getInode());
    OperationChecks.inode(context, id);
    HeldLocks row = context.locks(id);
    List<Integer> earlier = reclaim.getSessionsList();
    MutationPlan.Builder plan = MutationPlan.builder().reply(id, null);
    if (row.getLocksList().stream().anyMatch(lock -> lock.getSession() == session)) {
      return plan.build();
    }
    if (row.getLocksList().stream().anyMatch(lock -> earlier.contains(lock.getSession()))) {
      throw new ErrorCodeException(ErrorCode.BUSY, "the earlier session has not expired here yet");
    }
    int last =
        row.getExpiredList().stream()
            .map(FileLock::getSession)
            .filter(earlier::contains)
            .findFirst()
            .orElseThrow(() -> new ErrorCodeException(ErrorCode.ENOLCK));
    SetLock.Builder set = SetLock.newBuilder().setInode(id.value()).setReclaimed(last);
    for (FileLock lock : row.getExpiredList()) {
      if (lock.getSession() == last) {
        plan.step(id, Effect.newBuilder().setSetLock(set.setLock(lock)));
        set.clearReclaimed(); // the first effect removes all expired locks of that session
      }
    }
    return plan.build();
  }
}
