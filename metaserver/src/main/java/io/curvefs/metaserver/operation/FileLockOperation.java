package io.curvefs.metaserver.operation;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.posix.LockList;
import io.curvefs.proto.Effect;
import io.curvefs.proto.FileLock;
import io.curvefs.proto.HeldLocks;
import io.curvefs.proto.ReclaimLocks;
import io.curvefs.proto.SetLock;
import java.util.List;

/**
 * flock(2), and F_SETLK of fcntl(2). Never waits: a blocking caller queues for its turn. The
 * response includes the inode, so that the new lock holder sees the previous holder's writes.
 */
final class FileLockOperation {
  /**
   * Maximum number of locks per file, because they are stored in one row. Only the leader checks
   * it, so replicas may differ in it.
   */
  private static final int LOCKS_MAX = 16_384;

  private FileLockOperation() {}

  static MutationPlan plan(SetLock set, int session, MutationPlanningContext context)
      throws ErrorCodeException, CannotPlanYetException {
    InodeId id = OperationChecks.id(set.getInode());
    FileLock wanted = set.getLock().toBuilder().setSession(session).build();
    if (wanted.getFirst() < 0
        || wanted.getLast() < wanted.getFirst()
        || wanted.getType() == FileLock.Type.UNRECOGNIZED) {
      throw new ErrorCodeException(ErrorCode.EINVAL);
    }
    if (wanted.getType() != FileLock.Type.NONE) {
      OperationChecks.inode(context, id);
    }
    List<FileLock> held = context.locks(id).getLocksList();
    if (LockList.conflict(held, wanted) != null) {
      throw new ErrorCodeException(ErrorCode.EAGAIN);
    }
    if (held.size() >= LOCKS_MAX && LockList.with(held, wanted).size() > held.size()) {
      throw new ErrorCodeException(ErrorCode.ENOLCK);
    }
    return MutationPlan.of(id, Effect.newBuilder().setSetLock(set.toBuilder().clearReclaimed()));
  }

  /**
   * Reacquires the locks of an expired session in a single entry. Each lock is an ordinary effect,
   * so a replica of an earlier version that replays the entry holds the same locks.
   */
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
