package io.curvefs.client.fuse.jnr;

import io.curvefs.client.accesslog.AccessLog;
import io.curvefs.client.accesslog.AccessRecord;
import io.curvefs.client.activity.JobAccounting;
import io.curvefs.client.fuse.jnr.FuseCallbackTable.FuseOperation;
import io.curvefs.client.fuse.jnr.FuseCallbackTable.NativeCallback;
import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.error.ErrorCode;
import io.curvefs.runtime.libc.NativeMemory;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.util.Locale;

/**
 * Wraps the FUSE callbacks to record each request in the access log. Mounts without an access log
 * do not install it. Thread-safe.
 */
final class AccessLoggingFuseCallbacks {
  private final AccessLog log;
  private final LibFuse libFuse;
  private final JobAccounting jobs;

  /** The errno returned for this thread's request; 0 if none. */
  private final ThreadLocal<int[]> errno = ThreadLocal.withInitial(() -> new int[1]);

  AccessLoggingFuseCallbacks(AccessLog log, LibFuse libFuse, JobAccounting jobs) {
    this.log = log;
    this.libFuse = libFuse;
    this.jobs = jobs;
  }

  /** Records that this thread's request fails with an errno. */
  void failed(int code) {
    errno.get()[0] = code;
  }

  NativeCallback traced(FuseOperation operation, NativeCallback inner) {
    return (request, b, c, d, e, f) -> {
      errno.get()[0] = 0;
      // Read before the reply, which makes libfuse free the request. struct fuse_ctx: uid, gid,
      // pid, umask
      long context = libFuse.fuse_req_ctx(request);
      long uid = Integer.toUnsignedLong(NativeMemory.getInt(context));
      long gid = Integer.toUnsignedLong(NativeMemory.getInt(context + 4));
      long pid = jobs.processOf((int) uid, NativeMemory.getInt(context + 8));
      int umask = NativeMemory.getInt(context + 12);
      Instant time = Instant.now();
      long begun = System.nanoTime();
      inner.call(request, b, c, d, e, f);
      int code = errno.get()[0];
      log.add(
          new AccessRecord(
              time,
              uid,
              gid,
              pid,
              operation.name().toLowerCase(Locale.ROOT),
              // the only operation whose directory is not the first argument
              operation == FuseOperation.SYMLINK ? c : b,
              details(operation, umask, b, c, d, e),
              code == 0 ? AccessRecord.OK : ErrorCode.ofCode(code).name(),
              (System.nanoTime() - begun) / 1000));
    };
  }

  /** Formats the callback's arguments, whose memory stays valid until the callback returns. */
  private static String details(
      FuseOperation operation, int umask, long b, long c, long d, long e) {
    return switch (operation) {
      case LOOKUP, UNLINK, RMDIR, GETXATTR, REMOVEXATTR -> name(c);
      case MKNOD, MKDIR, CREATE -> name(c) + ", mode " + Integer.toOctalString((int) d & ~umask);
      case RENAME -> name(c) + " to inode " + d + ", " + name(e);
      case LINK -> "to inode " + c + ", " + name(d);
      case READ, READDIR -> c + " B at " + d;
      case WRITE -> d + " B at " + e;
      case SETXATTR -> name(c) + ", " + e + " B";
      case FLOCK -> "operation " + (int) d;
      case FALLOCATE -> e + " B at " + d + ", mode " + c;
      case SYMLINK -> name(d) + " to " + name(b);
      case GETATTR,
          SETATTR,
          READLINK,
          OPEN,
          FLUSH,
          RELEASE,
          FSYNC,
          OPENDIR,
          RELEASEDIR,
          FSYNCDIR,
          STATFS,
          COPY_FILE_RANGE,
          LSEEK,
          GETLK,
          SETLK,
          LISTXATTR ->
          "";
    };
  }

  /** Quotes a name. Control characters, quotes and backslashes are escaped as {@code \xNN}. */
  private static String name(long address) {
    String text = new String(NativeMemory.string(address), StandardCharsets.UTF_8);
    StringBuilder quoted = new StringBuilder(text.length() + 2).append('\'');
    for (int i = 0; i < text.length(); i++) {
      char next = text.charAt(i);
      if (Character.isISOControl(next) || next == '\'' || next == '\\') {
        quoted.append(String.format(Locale.ROOT, "\\x%02x", (int) next));
      } else {
        quoted.append(next);
      }
    }
    return TerminalEscaper.escape(quoted.append('\'').toString()); // bidi and line separators
  }
}
