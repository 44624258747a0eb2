package io.curvefs.client.fuse.jnr;

import com.github.benmanes.caffeine.cache.Cache;
import com.github.benmanes.caffeine.cache.Caffeine;
import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.curvefs.client.fuse.jnr.Callbacks.Place;
import io.curvefs.error.Refusal;
import io.curvefs.id.InodeId;
import java.io.IOException;
import java.time.Duration;

/** How requests of the kernel are carried out, and what names inodes in them. Thread-safe. */
final class Requests {
  /** The kernel's number for the root of the mount, whichever directory that is. */
  static final long KERNEL_ROOT = 1;

  private static final Duration WALK_MAX = Duration.ofSeconds(1);
  private static final int WALKING_MAX = 10_000;

  private final InodeId root;
  private final Replies replies;
  private final FuseMetrics metrics;
  private final RequestThreads threads;

  /**
   * Threads that were answered with ESTALE a moment ago. To them no name is answered from memory:
   * the kernel walks the path once more, and any directory on it may be another by now.
   */
  private final Cache<Integer, Boolean> walking =
      Caffeine.newBuilder()
          .maximumSize(WALKING_MAX)
          .expireAfterWrite(WALK_MAX)
          .executor(Runnable::run)
          .build();

  /**
   * @param root of the mount
   */
  Requests(InodeId root, Replies replies, FuseMetrics metrics, RequestThreads threads) {
    this.root = root;
    this.replies = replies;
    this.metrics = metrics;
    this.threads = threads;
  }

  @FunctionalInterface
  interface Work {
    void run() throws IOException;
  }

  /** Carries out a request; one that fails is answered with its errno. */
  void run(Place operation, long request, Work work) {
    metrics.begun(operation);
    threads.begun();
    try {
      work.run();
    } catch (Throwable failure) {
      // Nothing may be thrown into libfuse, and each request needs its answer.
      int errno = Errnos.of(operation, failure);
      if (errno == Refusal.ENOENT.code() && operation.isOnNamed()) {
        errno = Refusal.ESTALE.code();
      }
      if (errno == Refusal.ESTALE.code()) {
        walking.put(replies.thread(request), true);
      }
      replies.error(request, errno);
    } finally {
      threads.ended();
      metrics.done(); // a lock that waits is answered later, by another thread
    }
  }

  /** Whether a thread was answered with ESTALE a moment ago. */
  boolean isWalking(int thread) {
    return walking.getIfPresent(thread) != null;
  }

  InodeId inode(long kernelInode) {
    return kernelInode == KERNEL_ROOT ? root : new InodeId(kernelInode);
  }

  static ByteString name(long address) {
    return UnsafeByteOperations.unsafeWrap(Memory.string(address));
  }
}
