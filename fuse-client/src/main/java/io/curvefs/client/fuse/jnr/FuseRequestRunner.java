package io.curvefs.client.fuse.jnr;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.curvefs.client.file.IoAction;
import io.curvefs.client.fuse.jnr.FuseCallbackTable.FuseOperation;
import io.curvefs.client.vfs.KernelNodes;
import io.curvefs.client.vfs.NameResolver;
import io.curvefs.client.vfs.Vfs;
import io.curvefs.error.ErrorCode;
import io.curvefs.id.InodeId;
import io.curvefs.runtime.libc.NativeMemory;
import java.util.EnumSet;
import java.util.Set;

/**
 * Runs FUSE request handlers, turns their failures into errno replies, and decodes inode numbers
 * and names. Thread-safe.
 */
final class FuseRequestRunner {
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

  /** The operations whose ESTALE means that their directory has been removed. */
  private static final Set<FuseOperation> IN_DIRECTORY =
      EnumSet.of(
          FuseOperation.LOOKUP,
          FuseOperation.MKNOD,
          FuseOperation.MKDIR,
          FuseOperation.UNLINK,
          FuseOperation.RMDIR,
          FuseOperation.SYMLINK,
          FuseOperation.RENAME,
          FuseOperation.LINK,
          FuseOperation.CREATE,
          FuseOperation.OPENDIR);

  private final KernelNodes nodes;
  private final FuseReplies replies;
  private final FuseMetrics metrics;
  private final ErrnoMapper errnos;

  private final NameResolver paths;

  FuseRequestRunner(Vfs vfs, FuseReplies replies, FuseMetrics metrics, ErrnoMapper errnos) {
    this.errnos = errnos;
    this.nodes = vfs.nodes();
    this.paths = vfs.paths();
    this.replies = replies;
    this.metrics = metrics;
  }

  /**
   * Runs a request handler, and replies with an errno if it fails.
   *
   * @param node the handler's first argument, which is a node id for all operations on an inode
   */
  void run(FuseOperation operation, long request, long node, IoAction work) {
    try {
      replies.startRequest(operation, request);
      work.run();
    } catch (Throwable failure) {
      // No exception may propagate into libfuse, and every request needs a reply.
      fail(operation, request, node, errnos.of(operation, failure));
    } finally {

      metrics.done(); // a blocking lock request is replied to later, by another thread
    }
  }

  private void fail(FuseOperation operation, long request, long node, int errno) {
    boolean isStale = errno == ErrorCode.ESTALE.code();
    boolean isDirectoryGone = isStale && IN_DIRECTORY.contains(operation);
    if (isDirectoryGone
        || (errno == ErrorCode.ENOENT.code() && ON_NAMED_INODE.contains(operation))) {
      if (paths.isRemovalFinal(replies.callerThread(request), node, isDirectoryGone)) {
        replies.error(request, ErrorCode.ENOENT.code());
      } else {
        retry(request);
      }
    } else if (isStale && operation == FuseOperation.READDIR) {
      replies.error(request, ErrorCode.ENOENT.code()); // libc takes it for the end of the listing
    } else if (isStale && operation != FuseOperation.READ) {
      retry(request);
    } else {
      replies.error(request, errno);
    }
  }

  /** Replies ESTALE, after which Linux repeats a system call that takes a path, but only once. */
  void retry(long request) {
    paths.expectRetry(replies.callerThread(request));
    replies.error(request, ErrorCode.ESTALE.code());
  }

  InodeId inode(long node) {
    return nodes.inodeOf(node);
  }

  static ByteString name(long address) {
    return UnsafeByteOperations.unsafeWrap(NativeMemory.string(address));
  }
}
