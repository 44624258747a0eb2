package io.curvefs.client.fuse.jnr;

import io.curvefs.client.fuse.jnr.FuseCallbackTable.FuseOperation;
import io.curvefs.client.vfs.FileLocks;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.posix.LockList;
import io.curvefs.proto.FileLock;
import io.curvefs.runtime.libc.NativeMemory;
import java.io.IOException;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/**
 * Maps FUSE lock requests to VFS calls. Without these callbacks the kernel manages locks locally.
 * Thread-safe.
 */
final class FuseLockCallbacks {
  /** struct flock: type and whence as shorts, start, length, pid. */
  private static final int START = 8;

  private static final int LENGTH = 16;
  private static final int PID = 24;

  /** F_RDLCK, F_WRLCK and F_UNLCK, indexed by their numeric values. */
  private static final List<FileLock.Type> TYPES =
      List.of(FileLock.Type.SHARED, FileLock.Type.EXCLUSIVE, FileLock.Type.NONE);

  /** Operation flags of flock(2). */
  private static final int LOCK_SH = 1;

  private static final int LOCK_EX = 2;
  private static final int LOCK_NB = 4;

  private final FileLocks locks;
  private final FuseReplies replies;
  private final InFlightFuseRequests inFlight;
  private final FuseMetrics metrics;
  private final ErrnoMapper errnos;

  FuseLockCallbacks(
      FileLocks locks,
      FuseReplies replies,
      InFlightFuseRequests inFlight,
      FuseMetrics metrics,
      ErrnoMapper errnos) {
    this.errnos = errnos;
    this.metrics = metrics;
    this.inFlight = inFlight;
    this.locks = locks;
    this.replies = replies;
  }

  void install(FuseCallbackTable callbacks) {
    callbacks.set(FuseOperation.GETLK, this::getlk);
    callbacks.set(FuseOperation.SETLK, this::setlk);
    callbacks.set(FuseOperation.FLOCK, this::flock);
  }

  private static FileLock read(long fileInfo, long lock) {
    long start = NativeMemory.getLong(lock + START);
    long length = NativeMemory.getLong(lock + LENGTH);
    return FileLock.newBuilder()
        .setOwner(FuseReplies.lockOwner(fileInfo))
        .setType(TYPES.get((short) NativeMemory.getInt(lock)))
        .setFirst(start)
        .setLast(length == 0 ? LockList.END : start + length - 1)
        .setPid(NativeMemory.getInt(lock + PID))
        .build();
  }

  private void getlk(long request, long inode, long fileInfo, long lock) throws IOException {
    FileLock found = locks.test(FuseReplies.handle(fileInfo), read(fileInfo, lock));
    NativeMemory.putInt(lock, TYPES.indexOf(found == null ? FileLock.Type.NONE : found.getType()));
    if (found != null) {
      NativeMemory.putLong(lock + START, found.getFirst());
      NativeMemory.putLong(
          lock + LENGTH,
          found.getLast() == LockList.END ? 0 : found.getLast() - found.getFirst() + 1);
      NativeMemory.putInt(lock + PID, found.getPid());
    }
    replies.lock(request, lock);
  }

  private void setlk(long request, long inode, long fileInfo, long lock, long waits)
      throws IOException {
    set(
        FuseOperation.SETLK,
        request,
        inode,
        FuseReplies.handle(fileInfo),
        read(fileInfo, lock),
        (int) waits != 0);
  }

  private void flock(long request, long inode, long fileInfo, long operation) throws IOException {
    FileLock.Type type =
        switch ((int) operation & ~LOCK_NB) {
          case LOCK_SH -> FileLock.Type.SHARED;
          case LOCK_EX -> FileLock.Type.EXCLUSIVE;
          default -> FileLock.Type.NONE;
        };
    FileLock lock =
        FileLock.newBuilder()
            .setOwner(FuseReplies.lockOwner(fileInfo))
            .setFlock(true)
            .setType(type)
            .setLast(LockList.END)
            .build();
    set(
        FuseOperation.FLOCK,
        request,
        inode,
        FuseReplies.handle(fileInfo),
        lock,
        (operation & LOCK_NB) == 0);
  }

  private void set(
      FuseOperation place, long request, long inode, long handle, FileLock lock, boolean waits)
      throws IOException {
    InFlightFuseRequests.InFlightRequest pending = inFlight.defer();
    CompletableFuture<Boolean> answered = new CompletableFuture<>();
    FileLocks.LockWaiter waiter =
        new FileLocks.LockWaiter() {
          @Override
          public boolean isInterrupted() {
            return replies.isInterrupted(request);
          }

          @Override
          public void granted() {
            answered.complete(true);
            replies.done(request);
            pending.end();
          }

          @Override
          public void failed(Exception why) {
            answered.complete(false);
            replies.error(request, errnos.of(place, why));
            pending.end();
          }
        };
    try {
      if (waits) {
        locks.await(handle, lock, waiter);
        if (!answered.isDone()) {
          metrics.waitsForLock(answered);
        }
      } else {
        locks.set(handle, lock, waiter);
      }
    } catch (IOException | RuntimeException e) {
      if (e instanceof ErrorCodeException why && why.errorCode() == ErrorCode.EAGAIN) {
        metrics.lockDenied(inode);
      }
      pending.end();
      throw e;
    }
  }
}
