package io.curvefs.client.fuse.jnr;

import static io.curvefs.client.vfs.OpenFlags.ACCESS_MODE;
import static io.curvefs.client.vfs.OpenFlags.READ_ONLY;
import static io.curvefs.client.vfs.OpenFlags.WRITE_ONLY;

import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.session.DeleterScope;
import io.curvefs.client.tree.control.CallerProcess;
import io.curvefs.client.vfs.OpenMode;
import io.curvefs.client.vfs.OpenResult;
import io.curvefs.client.vfs.Vfs;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.SetAttributes;
import io.curvefs.runtime.time.WallClock;
import java.io.IOException;
import org.jspecify.annotations.Nullable;

/**
 * Serves an open with O_CREAT whose name another host may have created since the kernel's lookup.
 *
 * <p>The first such race is left to the kernel, which repeats the lookup after ESTALE. It does so
 * only once, so after a second race the mount opens the existing file. The kernel assumes that the
 * file is new, and leaves the permission check and O_TRUNC to this class. Thread-safe.
 *
 * @param acls whether the kernel enforces ACLs
 */
record CreateRaceResolver(Vfs vfs, FuseReplies replies, WallClock clock, boolean acls) {
  /** Flags of open(2). */
  private static final int EXCLUSIVE = 0200;

  private static final int TRUNCATE = 01000;

  /** Each further attempt needs another host to create and remove the name once more. */
  private static final int ATTEMPTS_MAX = 100;

  /** Returns the open file, or null if the kernel must repeat the lookup. */
  @Nullable OpenResult createOrOpen(
      long request, InodeId parent, ByteString name, int permissions, int flags)
      throws IOException {
    for (int attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      try {
        return vfs.handles().createOpen(replies.caller(request), parent, name, permissions);
      } catch (ErrorCodeException e) {
        if (e.errorCode() != ErrorCode.EEXIST || (flags & EXCLUSIVE) != 0) {
          throw e;
        }
      }
      vfs.paths().invalidateName(parent, name);
      if (!vfs.paths().mayBeRetrying(replies.callerThread(request))) {
        return null;
      }
      try {
        return openExisting(request, parent, vfs.paths().lookupAndHold(parent, name), flags);
      } catch (ErrorCodeException e) {
        if (e.errorCode() != ErrorCode.ENOENT) {
          throw e;
        }
      }
    }
    return null;
  }

  private @Nullable OpenResult openExisting(
      long request, InodeId parent, Attributes file, int flags) throws IOException {
    if (file.isDirectory()) {
      throw new ErrorCodeException(ErrorCode.EISDIR);
    }
    if (!file.isRegular()) {
      return null; // only the kernel can follow a symbolic link or open a special file
    }
    int access =
        ((flags & ACCESS_MODE) == WRITE_ONLY ? 0 : JobCaller.READ)
            | ((flags & (ACCESS_MODE | TRUNCATE)) == READ_ONLY ? 0 : JobCaller.WRITE);
    JobCaller caller = CallerProcess.of(replies.credentials(request), false, acls).credentials();
    if (!caller.may(file, access) || isProtected(parent, file, caller)) {
      if (caller.groups() == null) {
        return null; // only the kernel knows the caller's groups and capabilities
      }
      throw new ErrorCodeException(ErrorCode.EACCES);
    }
    OpenMode mode = (access & JobCaller.WRITE) == 0 ? OpenMode.READ : OpenMode.WRITE;
    long handle = vfs.handles().openInLockedDirectory(file.id(), mode).handle();
    try {
      if ((flags & TRUNCATE) != 0) {
        truncate(request, file.id(), caller);
      }
    } catch (IOException | RuntimeException e) {
      vfs.handles().release(handle);
      throw e;
    }
    return new OpenResult(handle, false, false);
  }

  /** Whether the sysctl fs.protected_regular, which most distributions set, forbids the open. */
  private boolean isProtected(InodeId parent, Attributes file, JobCaller caller)
      throws ErrorCodeException {
    Attributes directory = vfs.attributes().get(parent);
    return directory.isSticky() && file.uid() != caller.uid() && file.uid() != directory.uid();
  }

  private void truncate(long request, InodeId file, JobCaller caller) throws IOException {
    SetAttributes.Builder set =
        SetAttributes.newBuilder().setInode(file.value()).setLength(0).setMtime(clock.now());
    if (!caller.mayKeepSetuid()) {
      vfs.attributes().clearSetuidBits(set, replies.credentials(request));
    }
    DeleterScope.run(
        replies.credentials(request).asDeleter(),
        () -> vfs.pageCache().beforeTruncateReply(vfs.attributes().set(set)));
  }
}
