package io.curvefs.client.vfs;

import io.curvefs.posix.LockList;
import io.curvefs.proto.FileLock;

/**
 * The owner of a lock on this host.
 *
 * @param number the kernel's id of the process or open file
 * @param isFlock whether it locks with flock(2) rather than fcntl(2)
 */
record LockOwner(long number, boolean isFlock) {
  static LockOwner of(FileLock lock) {
    return new LockOwner(lock.getOwner(), lock.getFlock());
  }

  boolean owns(FileLock lock) {
    return of(lock).equals(this);
  }

  /** Returns the lock change that releases all of this owner's locks. */
  FileLock unlock() {
    return FileLock.newBuilder().setOwner(number).setFlock(isFlock).setLast(LockList.END).build();
  }
}
