package io.curvefs.client.vfs;

import io.curvefs.client.meta.Attributes;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.posix.LockList;
import io.curvefs.proto.FileLock;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The locks that a mount takes on behalf of programs whose own locks cannot reach other hosts. A
 * <em>guard lock</em> is an ordinary fcntl(2) lock on the last possible byte, so it expires, is
 * reclaimed, fences and survives the worker like any other. Thread-safe.
 */
interface GuardLocks {
  // The kernel's owner ids are pseudo-random 64-bit numbers. Workers pass these on.
  LockOwner SQLITE = new LockOwner(0x53514c697465574cL, false);
  LockOwner LMDB = new LockOwner(0x4c4d44425f575254L, false);
  LockOwner DIRECTORY = new LockOwner(0x4449525f464c434bL, false);

  static boolean isGuard(FileLock lock) {
    return SQLITE.owns(lock) || LMDB.owns(lock) || DIRECTORY.owns(lock);
  }

  static FileLock lock(LockOwner guard, FileLock.Type type) {
    return guard.unlock().toBuilder().setFirst(LockList.END).setType(type).build();
  }

  /**
   * Acquires a guard lock exclusively. Repeatable. After an error it may be held.
   *
   * @param patience how long to wait for another mount, whose release follows its program's close
   * @return the inode's attributes at the grant, or null if it no longer exists
   * @throws ErrorCodeException EAGAIN if another mount has it
   */
  @Nullable Attributes acquire(InodeId inode, LockOwner guard, Duration patience)
      throws IOException;

  /**
   * Gives up a guard lock, if it is held. Never blocks.
   *
   * @return the action that tells the metaservers, which blocks. A later {@link #acquire} may
   *     overtake it
   */
  Runnable abandon(InodeId inode, LockOwner guard);

  /** Asks the metaservers whether another mount has a guard lock. */
  boolean isHeldElsewhere(InodeId inode, LockOwner guard) throws IOException;

  /** Returns the locks that this mount holds on an inode. */
  List<FileLock> heldOn(InodeId inode);

  /** Returns the inodes on which this mount holds locks. */
  List<InodeId> lockedInodes();

  /** Runs a task in about a second, on a thread that may block. */
  void later(Runnable task);
}
