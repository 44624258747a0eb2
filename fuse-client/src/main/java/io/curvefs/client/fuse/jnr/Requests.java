package io.curvefs.client.fuse.jnr;

import com.github.benmanes.caffeine.cache.Cache;
import com.github.benmanes.caffeine.cache.Caffeine;
import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.curvefs.client.fuse.jnr.Callbacks.Place;
import io.curvefs.client.vfs.PathResolver;
import io.curvefs.client.vfs.Vfs;
import io.curvefs.error.Refusal;
import io.curvefs.id.InodeId;
import io.curvefs.libc.NativeMemory;
import java.io.IOException;

/** How requests of the kernel are carried out, and what names inodes in them. Thread-safe. */
final class Requests {
  /** The kernel's number for the root of the mount, whichever directory that is. */
  static final long KERNEL_ROOT = 1;

  private static final int RETRYING_MAX = 10_000;

  private final InodeId root;
  private final Replies replies;
  private final FuseMetrics metrics;

  private final PathResolver paths;

  /** Threads that got ESTALE and may be retrying: Linux retries a system call only once. */
  private final Cache<Integer, Boolean> retrying =
      Caffeine.newBuilder()
          .maximumSize(RETRYING_MAX)
          .expireAfterWrite(PathResolver.RETRY_PERIOD)
          .executor(Runnable::run)
          .build();

  Requests(Vfs vfs, Replies replies, FuseMetrics metrics) {
    this.root = vfs.root();
    this.paths = vfs.paths();
    this.replies = replies;
    this.metrics = metrics;
  }

  @FunctionalInterface
  interface Work {
    void run() throws IOException;
  }

  /** Carries out a request; one that fails is answered with its errno. */
  void run(Place operation, long request, Work work) {
    metrics.begun(operation);

    try {
      work.run();
    } catch (Throwable failure) {
      // Nothing may be thrown into libfuse, and each request needs its answer.
      int errno = Errnos.of(operation, failure);
      if (errno == Refusal.ENOENT.code() && operation.isOnNamed()) {
        errno = Refusal.ESTALE.code();
      }
      if (errno == Refusal.ESTALE.code()) {
        paths.startRetryPeriod();
        retrying.put(replies.thread(request), true);
      }
      replies.error(request, errno);
    } finally {

      metrics.done(); // a lock that waits is answered later, by another thread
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
