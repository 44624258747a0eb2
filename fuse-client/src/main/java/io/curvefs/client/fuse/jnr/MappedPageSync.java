package io.curvefs.client.fuse.jnr;

import com.google.protobuf.ByteString;
import io.curvefs.cache.queue.AbandonableCallRunner;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.id.InodeId;
import io.curvefs.runtime.libc.LibC;
import io.curvefs.runtime.libc.NativeThreads;
import io.curvefs.slice.ChunkLayout;
import java.nio.file.Path;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.IntConsumer;
import org.jspecify.annotations.Nullable;

/**
 * Waits until the kernel has sent a file's mapped pages, and has all replies. Before Linux 6.16,
 * the kernel queues copies of the pages that it writes back, and no notification waits for those.
 * fsync(2) does, so this process opens the file through its own mount, under a name in the root
 * that only the calling thread can resolve. It also lowers the kernel's length that way, which no
 * notification can. Thread-safe.
 *
 * <p>The threads wait for this process, like those of {@link KernelNotifier}. They too have their
 * own descriptors, and the name by which the supervisor knows such threads.
 */
final class MappedPageSync {
  /** The handle of such an open. No {@code HandleTable} has it. */
  static final long HANDLE = -1;

  /** The lookup needs the root's lock in the kernel, whose holder may be waiting for this sync. */
  private static final long OPEN_SECONDS_MAX = 10;

  private static final int STANDARD_ERROR = 2;

  private final Path mountPoint;
  private final String prefix = ".curvefs-sync-" + UUID.randomUUID() + "-";
  private final Map<Long, InodeId> byThread = new ConcurrentHashMap<>();
  private final ExecutorService threads =
      Executors.newCachedThreadPool(
          work -> AbandonableCallRunner.daemon("fuse-notify", () -> runIsolated(work)));
  private final ExecutorService waiters =
      Executors.newCachedThreadPool(work -> AbandonableCallRunner.daemon("length-reset", work));

  MappedPageSync(Path mountPoint) {
    this.mountPoint = mountPoint.toAbsolutePath();
  }

  /** Whether munmap(2) of this release of Linux returns before its pages are written back. */
  static boolean isNeeded(String release) {
    String[] numbers = release.split("\\D+", -1);
    return Integer.parseInt(numbers[0]) * 1000 + Integer.parseInt(numbers[1]) < 6016;
  }

  private static void runIsolated(Runnable work) {
    LibC.INSTANCE.fsync(LibC.INSTANCE.open(new byte[1], 0, 0)); // loads the classes behind them
    LibC.INSTANCE.ftruncate(-1, 0);
    NativeThreads.keepOnlyDescriptor(STANDARD_ERROR);
    work.run();
  }

  /**
   * Blocks while the kernel writes back a file. The caller must not serve a request that holds the
   * kernel's lock of the file, such as a rename or lseek.
   *
   * @return false if the file cannot be opened, for example because the mount point has moved
   */
  boolean sync(InodeId inode) {
    CompletableFuture<Boolean> opened = new CompletableFuture<>();
    CompletableFuture<?> ended = withFile(inode, 0, opened, MappedPageSync::fsync);
    try {
      if (!opened.get(OPEN_SECONDS_MAX, TimeUnit.SECONDS)) {
        return false;
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      return false;
    } catch (ExecutionException | TimeoutException e) {
      return false;
    }
    ended.join();
    return true;
  }

  private static void fsync(int descriptor) {
    if (LibC.INSTANCE.fsync(descriptor) != 0) {
      LibC.INSTANCE.fsync(descriptor); // the first has returned an earlier error, without waiting
    }
  }

  /**
   * Sends a truncation that the mount answers with the actual length. The kernel excludes writes
   * meanwhile. Its own length is invalid, so that it can never be executed as it is.
   *
   * @param then runs afterwards, on a thread that has the process's descriptors
   */
  void resetLength(InodeId inode, Runnable then) {
    IntConsumer truncate =
        descriptor -> LibC.INSTANCE.ftruncate(descriptor, ChunkLayout.FILE_BYTES_MAX + 1);
    CompletableFuture<?> ended =
        withFile(inode, LibC.O_WRONLY, new CompletableFuture<>(), truncate);
    waiters.execute(
        () -> {
          try {
            ended.join();
          } finally {
            then.run();
          }
        });
  }

  private CompletableFuture<?> withFile(
      InodeId inode, int flags, CompletableFuture<Boolean> opened, IntConsumer use) {
    byte[] path = FileNameCodec.cString(mountPoint.resolve(prefix + inode));
    return CompletableFuture.runAsync(
        () -> {
          long thread = NativeThreads.currentId();
          byThread.put(thread, inode);
          int descriptor = LibC.INSTANCE.open(path, LibC.O_CLOEXEC | flags, 0);
          opened.complete(descriptor >= 0);
          if (descriptor >= 0) {
            use.accept(descriptor);
            LibC.INSTANCE.close(descriptor);
          }
          byThread.remove(thread);
        },
        threads);
  }

  /**
   * Returns the file that a request's caller is opening or using here; null for any other caller.
   */
  @Nullable InodeId openedBy(FuseReplies replies, long request) {
    return byThread.isEmpty() ? null : byThread.get((long) replies.callerThread(request));
  }

  /** Like {@link #openedBy}, for the lookup of a name. */
  @Nullable InodeId resolve(FuseReplies replies, long request, ByteString name) {
    InodeId inode = openedBy(replies, request);
    return inode != null && name.toStringUtf8().startsWith(prefix) ? inode : null;
  }
}
