package io.curvefs.client.vfs;

import io.curvefs.posix.LockList;
import io.curvefs.proto.FileLock;

/**
 * Whose a lock is on this host.
 *
 * @param number of a process or an open file, as the asking side names it
 * @param isFlock whether it locks by flock(2) rather than fcntl(2)
 */
record LockOwner(long number, boolean isFlock) {
  static LockOwner of(FileLock lock) {
    return new LockOwner(lock.getOwner(), lock.getFlock());
  }

  boolean has(FileLock lock) {
    return of(lock).equals(this);
  }

  /** The change by which it lets go of all. */
  FileLock unlock() {
    return FileLock.newBuilder().setOwner(number).setFlock(isFlock).setLast(LockList.END).build();
  }
}
