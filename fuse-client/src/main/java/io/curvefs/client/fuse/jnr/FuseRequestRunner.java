package io.curvefs.client.fuse.jnr;

import com.github.benmanes.caffeine.cache.Cache;
import com.github.benmanes.caffeine.cache.Caffeine;
import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.curvefs.client.fuse.jnr.FuseCallbackTable.FuseOperation;
import io.curvefs.client.vfs.CloseToOpenNameResolver;
import io.curvefs.client.vfs.Vfs;
import io.curvefs.error.ErrorCode;
import io.curvefs.id.InodeId;
import io.curvefs.runtime.libc.NativeMemory;
import java.io.IOException;

/**
 * Runs FUSE request handlers, turns their failures into errno replies, and decodes inode numbers
 * and names. Thread-safe.
 */
final class FuseRequestRunner {
  /** The kernel's number for the root of the mount, whichever directory that is. */
  static final long KERNEL_ROOT = 1;

  private static final int RETRYING_MAX = 10_000;

  private final InodeId root;
  private final FuseReplies replies;
  private final FuseMetrics metrics;

  private final CloseToOpenNameResolver paths;

  /** Threads that got ESTALE and may be retrying: Linux retries a system call only once. */
  private final Cache<Integer, Boolean> retrying =
      Caffeine.newBuilder()
          .maximumSize(RETRYING_MAX)
          .expireAfterWrite(CloseToOpenNameResolver.RETRY_PERIOD)
          .executor(Runnable::run)
          .build();

  FuseRequestRunner(Vfs vfs, FuseReplies replies, FuseMetrics metrics) {
    this.root = vfs.root();
    this.paths = vfs.paths();
    this.replies = replies;
    this.metrics = metrics;
  }

  @FunctionalInterface
  interface RequestAction {
    void run() throws IOException;
  }

  /** Runs a request handler, and replies with an errno if it fails. */
  void run(FuseOperation operation, long request, RequestAction work) {
    metrics.start(operation);

    try {
      work.run();
    } catch (Throwable failure) {
      // No exception may propagate into libfuse, and every request needs a reply.
      int errno = ErrnoMapper.of(operation, failure);
      if (errno == ErrorCode.ENOENT.code() && operation.targetsNamedInode()) {
        errno = ErrorCode.ESTALE.code();
      }
      // Linux retries only system calls that take a path.
      if (errno == ErrorCode.ESTALE.code() && operation != FuseOperation.READ) {
        paths.startRetryPeriod();
        retrying.put(replies.callerThread(request), true);
      }
      replies.error(request, errno);
    } finally {

      metrics.done(); // a blocking lock request is replied to later, by another thread
    }
  }

  /** Whether an open may be the retry after an ESTALE. All unknown threads share the id 0. */
  boolean isRetry(int thread) {
    return retrying.getIfPresent(thread) != null
        && (thread == 0 || retrying.asMap().remove(thread) != null);
  }

  InodeId inode(long kernelInode) {
    return kernelInode == KERNEL_ROOT ? root : new InodeId(kernelInode);
  }

  static ByteString name(long address) {
    return UnsafeByteOperations.unsafeWrap(NativeMemory.string(address));
  }
}
