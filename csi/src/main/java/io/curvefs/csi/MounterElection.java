package io.curvefs.csi;

import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.channels.FileLock;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import org.jspecify.annotations.Nullable;

/**
 * Decides which of a node's mounters is active: the one that started last and is still running. The
 * others are on standby. Uses record locks, which work across containers and end with their
 * process. A terminating mounter is active only while all others are terminating too. Not
 * thread-safe, and a process may have only one instance for a file.
 */
final class MounterElection implements AutoCloseable {
  // The offsets of the locked bytes. Mounters of different versions must agree on them.
  private static final int ACTIVE = 0;

  /** Held by a mounter from its start until it is first active. */
  private static final int NEW = 1;

  /** Shared by all mounters that are neither active nor terminating. */
  private static final int WAITING = 2;

  /** Shared by all terminating mounters. */
  private static final int TERMINATING = 3;

  private final FileChannel file;
  private @Nullable FileLock active;
  private @Nullable FileLock starting;
  private @Nullable FileLock waiting;
  private @Nullable FileLock terminating;

  MounterElection(Path path) throws IOException {
    file =
        FileChannel.open(
            path, StandardOpenOption.CREATE, StandardOpenOption.READ, StandardOpenOption.WRITE);
    waiting = file.lock(WAITING, 1, true);
    starting = file.lock(NEW, 1, false);
  }

  /** Becomes active, unless another mounter is active or takes precedence. */
  boolean tryActivate() throws IOException {
    if (starting == null && hasSuccessor()) {
      return false;
    }
    active = file.tryLock(ACTIVE, 1, false);
    if (active == null) {
      return false;
    }
    release(starting);
    release(waiting);
    starting = null;
    waiting = null;
    return true;
  }

  /** Whether the active mounter should step down. */
  boolean hasSuccessor() throws IOException {
    // A shared probe of NEW, so that two mounters do not mistake each other's probe for a newer
    // one.
    return isTerminating() ? !canLock(WAITING, false) : !canLock(NEW, true);
  }

  /** Whether another mounter is running. This one must be active and not terminating. */
  boolean hasStandby() throws IOException {
    return !canLock(WAITING, false) || !canLock(TERMINATING, false);
  }

  /** Goes on standby. */
  void stepDown() throws IOException {
    if (!isTerminating()) {
      waiting = file.lock(WAITING, 1, true);
    }
    release(active);
    active = null;
  }

  /** Gives precedence to the other mounters from now on. */
  void beginTermination() throws IOException {
    terminating = file.lock(TERMINATING, 1, true);
    release(starting);
    release(waiting);
    starting = null;
    waiting = null;
  }

  boolean isTerminating() {
    return terminating != null;
  }

  /** For a terminating mounter: whether another one is active or waits to be. */
  boolean hasOtherMounter() throws IOException {
    // In this order, because a mounter becomes active before it stops waiting.
    return !canLock(WAITING, false) || (active == null && !canLock(ACTIVE, true));
  }

  private boolean canLock(int offset, boolean shared) throws IOException {
    try (FileLock probe = file.tryLock(offset, 1, shared)) {
      return probe != null;
    }
  }

  private static void release(@Nullable FileLock lock) throws IOException {
    if (lock != null) {
      lock.release();
    }
  }

  @Override
  public void close() throws IOException {
    file.close();
  }
}
