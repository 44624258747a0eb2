package io.curvefs.client.fuse.jnr;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.curvefs.client.fuse.jnr.FuseCallbackTable.FuseOperation;
import io.curvefs.client.vfs.NameResolver;
import io.curvefs.client.vfs.Vfs;
import io.curvefs.error.ErrorCode;
import io.curvefs.id.InodeId;
import io.curvefs.runtime.libc.NativeMemory;
import java.io.IOException;
import java.util.EnumSet;
import java.util.Set;

/**
 * Runs FUSE request handlers, turns their failures into errno replies, and decodes inode numbers
 * and names. Thread-safe.
 */
final class FuseRequestRunner {
  /** The kernel's number for the root of the mount, whichever directory that is. */
  static final long KERNEL_ROOT = 1;

  /**
   * The operations on an inode that the kernel found by name. Another host may have replaced it
   * under that name. ESTALE makes the kernel repeat the lookup, whereas ENOENT would reach the
   * application although the name always existed.
   */
  private static final Set<FuseOperation> ON_NAMED_INODE =
      EnumSet.of(
          FuseOperation.GETATTR,
          FuseOperation.SETATTR,
          FuseOperation.READLINK,
          FuseOperation.LINK,
          FuseOperation.OPEN,
          FuseOperation.OPENDIR,
          FuseOperation.GETXATTR,
          FuseOperation.LISTXATTR,
          FuseOperation.REMOVEXATTR);

  private final InodeId root;
  private final FuseReplies replies;
  private final FuseMetrics metrics;

  private final NameResolver paths;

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
    try {
      replies.startRequest(operation, request);
      work.run();
    } catch (Throwable failure) {
      // No exception may propagate into libfuse, and every request needs a reply.
      int errno = ErrnoMapper.of(operation, failure);
      if (errno == ErrorCode.ENOENT.code() && ON_NAMED_INODE.contains(operation)) {
        errno = ErrorCode.ESTALE.code();
      }
      // Linux retries only system calls that take a path.
      if (errno == ErrorCode.ESTALE.code() && operation != FuseOperation.READ) {
        paths.expectRetry(replies.callerThread(request));
      }
      replies.error(request, errno);
    } finally {

      metrics.done(); // a blocking lock request is replied to later, by another thread
    }
  }

  InodeId inode(long kernelInode) {
    return kernelInode == KERNEL_ROOT ? root : new InodeId(kernelInode);
  }

  static ByteString name(long address) {
    return UnsafeByteOperations.unsafeWrap(NativeMemory.string(address));
  }
}
