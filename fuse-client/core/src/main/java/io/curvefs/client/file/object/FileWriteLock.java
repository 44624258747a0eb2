package io.curvefs.client.file.object;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.client.file.DirtyDataRetryPolicy;
import io.curvefs.client.file.FileIo;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;

/**
 * The lock that protects all parts of one file's {@link UncommittedFileWrites}. It also provides
 * timed waits for a change of that state, and records the failures that end such waits.
 */
public final class FileWriteLock {
  private final ObjectIoContext store;
  private final InodeId inode;

  /** The number of upload and commit attempts that failed and will be retried. */
  @GuardedBy("this")
  private long attemptsFailed;

  /** The error of the last failed attempt. */
  @GuardedBy("this")
  private String attemptFailure = "";

  @GuardedBy("this")
  private ErrorCode attemptErrorCode = ErrorCode.EIO;

  /** How often dirty data was dropped. */
  @GuardedBy("this")
  private long failures;

  FileWriteLock(ObjectIoContext store, InodeId inode) {
    this.store = store;
    this.inode = inode;
  }

  synchronized long failures() {
    return failures;
  }

  synchronized long attemptsFailed() {
    return attemptsFailed;
  }

  synchronized void dataDropped() {
    failures++;
    notifyAll();
  }

  /**
   * Records a failed upload or commit. The block stays pending, and callers waiting for it fail.
   */
  synchronized void attemptFailed(PendingBlock block, Throwable cause) {
    block.attemptFailed(++attemptsFailed);
    attemptFailure = String.valueOf(cause.getMessage());
    attemptErrorCode = DirtyDataRetryPolicy.errorCodeOf(cause);
    notifyAll();
  }

  /**
   * Throws if an upload or commit has failed, after the attempt with the given number, for a
   * pending block up to the given sequence number.
   */
  synchronized void requireNoFailedAttemptSince(
      long before, SealedBlockQueue pending, long sequence) throws ErrorCodeException {
    if (attemptsFailed > before
        && pending.hasUpTo(sequence, block -> block.hasFailedSince(before))) {
      throw ErrorCodeException.forAdmin(
          attemptErrorCode, "inode " + inode + " cannot be flushed yet: " + attemptFailure);
    }
  }

  synchronized void requireNoFailureSince(long failuresBefore) throws ErrorCodeException {
    if (failures > failuresBefore) {
      throw FileIo.dataDropped(inode);
    }
  }

  synchronized void awaitChange(long deadline) throws ErrorCodeException {
    if (!tryAwaitChange(deadline)) {
      throw new ErrorCodeException(
          ErrorCode.EIO,
          "writing inode " + inode + " has been stuck for " + store.buffer().stallTimeout());
    }
  }

  /** Waits for a change. Returns false if the deadline has already passed. */
  synchronized boolean tryAwaitChange(long until) throws ErrorCodeException {
    long left = until - store.scheduler().nanoTime();
    if (left <= 0) {
      return false;
    }
    try {
      store.scheduler().waitOn(this, left);
      return true;
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new ErrorCodeException(ErrorCode.EINTR);
    }
  }

  /** Returns the deadline for a wait that starts now. */
  long stallDeadline() {
    return store.scheduler().nanoTime() + store.buffer().stallTimeout().toNanos();
  }
}
