package io.curvefs.client.meta.locks;

import io.curvefs.client.meta.session.HeldFileLocks;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileLock;
import org.jspecify.annotations.Nullable;

/**
 * Excludes the other tree jobs that want this lock on a directory, on all hosts. It ends with the
 * mount's session. Not thread-safe.
 */
public final class DirectoryJobLock implements AutoCloseable {
  /** The owner is fixed, so that a restarted worker can take over the lock of its predecessor. */
  private static final FileLock LOCK =
      FileLock.newBuilder().setOwner(1).setType(FileLock.Type.EXCLUSIVE).build();

  private final LockClient locks;
  private final HeldFileLocks claim;

  private DirectoryJobLock(LockClient locks, HeldFileLocks claim) {
    this.locks = locks;
    this.claim = claim;
  }

  /** Returns null if another job holds the lock. */
  public static @Nullable DirectoryJobLock tryAcquire(LockClient locks, InodeId directory)
      throws ErrorCodeException {
    if (!locks.lockedByJobs().add(directory)) {
      return null;
    }
    LockClient.FirstLockResult result;
    try {
      result = locks.first(directory, LOCK);
    } catch (ErrorCodeException e) {
      locks.lockedByJobs().remove(directory);
      if (e.errorCode() == ErrorCode.EAGAIN) {
        return null;
      }
      throw e;
    }
    DirectoryJobLock lock = new DirectoryJobLock(locks, result.claim());
    ErrorCodeException doubt = result.doubt();
    if (doubt != null) {
      lock.close();
      throw doubt;
    }
    return lock;
  }

  public void requireHeld() throws ErrorCodeException {
    if (!locks.holds(claim)) {
      throw new ErrorCodeException(
          ErrorCode.EIO, "the mount has lost its session: run the command again");
    }
  }

  @Override
  public void close() throws ErrorCodeException {
    try {
      locks.set(claim, LOCK.toBuilder().setType(FileLock.Type.NONE).build());
    } finally {
      locks.end(claim);
      locks.lockedByJobs().remove(claim.file());
    }
  }
}
