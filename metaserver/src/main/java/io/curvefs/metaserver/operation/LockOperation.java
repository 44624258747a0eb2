package io.curvefs.metaserver.operation;

import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.id.InodeId;
import io.curvefs.posix.LockList;
import io.curvefs.proto.Effect;
import io.curvefs.proto.FileLock;
import io.curvefs.proto.HeldLocks;
import io.curvefs.proto.ReclaimLocks;
import io.curvefs.proto.SetLock;
import java.util.List;

/**
 * flock(2), and F_SETLK of fcntl(2). Never waits: a blocking caller retries. The response includes
 * the inode, so that the new lock holder sees the previous holder's writes.
 */
final class LockOperation {
  /** Maximum number of locks per file, because they are stored in one row. */
  private static final int LOCKS_MAX = 4096;

  private LockOperation() {}

  static Plan plan(SetLock set, int session, Surroundings surroundings)
      throws RefusedException, CannotPlanYetException {
    InodeId id = Checks.id(set.getInode());
    FileLock wanted = set.getLock().toBuilder().setSession(session).build();
    if (wanted.getFirst() < 0
        || wanted.getLast() < wanted.getFirst()
        || wanted.getType() == FileLock.Type.UNRECOGNIZED) {
      throw new RefusedException(Refusal.EINVAL);
    }
    if (wanted.getType() != FileLock.Type.NONE) {
      Checks.inode(surroundings, id);
    }
    List<FileLock> held = surroundings.locks(id).getLocksList();
    if (LockList.conflict(held, wanted) != null) {
      throw new RefusedException(Refusal.EAGAIN);
    }
    if (held.size() >= LOCKS_MAX && LockList.with(held, wanted).size() > held.size()) {
      throw new RefusedException(Refusal.ENOLCK);
    }
    return Plan.of(id, Effect.newBuilder().setSetLock(set.toBuilder().clearReclaimed()));
  }

  /**
   * Reacquires the locks of an expired session in a single entry. Each lock is an ordinary effect,
   * so a replica of an earlier version that replays the entry holds the same locks.
   */
  static Plan plan(ReclaimLocks reclaim, int session, Surroundings surroundings)
      throws RefusedException, CannotPlanYetException {
    InodeId id = Checks.id(reclaim.getInode());
    Checks.inode(surroundings, id);
    HeldLocks row = surroundings.locks(id);
    List<Integer> earlier = reclaim.getSessionsList();
    Plan.Builder plan = Plan.builder().reply(id, null);
    if (row.getLocksList().stream().anyMatch(lock -> lock.getSession() == session)) {
      return plan.build();
    }
    if (row.getLocksList().stream().anyMatch(lock -> earlier.contains(lock.getSession()))) {
      throw new RefusedException(Refusal.BUSY, "the earlier session has not expired here yet");
    }
    int last =
        row.getExpiredList().stream()
            .map(FileLock::getSession)
            .filter(earlier::contains)
            .findFirst()
            .orElseThrow(() -> new RefusedException(Refusal.ENOLCK));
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
