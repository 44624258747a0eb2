package io.curvefs.client.fuse.jnr;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.protobuf.ByteString;
import io.curvefs.cache.queue.AbandonableCallRunner;
import io.curvefs.client.fuse.jnr.InFlightFuseRequests.PageRead;
import io.curvefs.client.pagecache.Kernel;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.runtime.libc.Errno;
import io.curvefs.runtime.libc.LibC;
import io.curvefs.runtime.libc.NativeMemory;
import io.curvefs.runtime.libc.NativeThreads;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.function.IntConsumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Sends notifications to the kernel; see enum fuse_notify_code of linux/fuse.h. Errors are ignored:
 * they mean that the kernel has nothing cached, or that the mount is gone. Thread-safe.
 *
 * <p>Invalidating pages or a name waits, uninterruptibly, for requests in flight. If the process is
 * killed meanwhile, the waiting thread cannot exit until a successor answers those requests. Such
 * notifications are therefore sent by threads that do not share the process's descriptors, so that
 * the successor can get its file locks and ports.
 *
 * <p>Without a successor, such a thread keeps the connection alive. The requests in flight fail,
 * but a reader retries, and may lock the page again for a request that nobody answers. The reads
 * that are known to be in flight are therefore awaited in this process, where a kill ends the wait.
 */
public final class KernelNotifier implements Kernel {
  private static final Logger log = LoggerFactory.getLogger(KernelNotifier.class);

  /** Tests set the property to treat a new kernel like an old one. */
  private static final boolean QUEUES_MAPPED_PAGES =
      MappedPageSync.isNeeded(
          System.getProperty("curvefs.fuse.kernel_release", System.getProperty("os.version")));

  /** Tests set the property to treat every read like one that arrives during a notification. */
  private static final boolean IGNORES_READS = Boolean.getBoolean("curvefs.fuse.ignore_reads");

  private static final int INVAL_INODE = 2;
  private static final int INVAL_ENTRY = 3;
  private static final int STORE = 4;
  private static final int RESEND = 7;

  /** FUSE_INT_REQ_BIT: turns the id of a request into the id of its interrupt. */
  private static final long INTERRUPT_BIT = 1;

  /**
   * struct fuse_out_header: length, a notification's code or a reply's error, and the request id,
   * which is 0 in a notification.
   */
  private static final int HEADER_BYTES = 16;

  private final FuseConnection connection;
  private final ExecutorService isolatedThreads;
  private final boolean noOpen;
  final MappedPageSync pageSync;

  /** Null until the request threads exist. */
  volatile @Nullable IdleRequests idleRequests;

  public KernelNotifier(FuseConnection connection, Path mountPoint, boolean noOpen) {
    this.noOpen = noOpen;
    this.pageSync = new MappedPageSync(mountPoint);
    this.connection = connection;
    this.isolatedThreads =
        Executors.newCachedThreadPool(
            work -> AbandonableCallRunner.daemon("fuse-notify", () -> runIsolated(work)));
  }

  private void runIsolated(Runnable work) {
    write(-1, message(RESEND, 0, 0)); // loads the classes that sending needs
    LibC.INSTANCE.writev(-1, 0, 0);
    NativeThreads.keepOnlyDescriptor(connection.notificationDescriptor());
    work.run();
  }

  /** Has the kernel queue all requests again that were read but not answered. */
  static void resend(int descriptor) {
    write(descriptor, message(RESEND, 0, 0));
  }

  /**
   * Whether a request was read through this descriptor and has no reply. Only then does the kernel
   * accept a reply to the request's interrupt, which has no effect. Needs Linux 4.20.
   */
  static boolean awaitsReply(int descriptor, long requestId) {
    return (requestId & INTERRUPT_BIT) == 0
        && write(descriptor, message(0, requestId | INTERRUPT_BIT, 0));
  }

  /** Has the kernel send a request's interrupt again, if there was one. Needs Linux 4.20. */
  static void repeatInterrupt(int descriptor, long requestId) {
    write(descriptor, message(-Errno.EAGAIN, requestId | INTERRUPT_BIT, 0));
  }

  /** Fails a request, bypassing libfuse. */
  static void fail(int descriptor, long requestId, ErrorCode error) {
    write(descriptor, message(-error.code(), requestId, 0));
  }

  @Override
  public boolean skipsOpens() {
    return noOpen;
  }

  @Override
  public boolean queuesMappedPages() {
    return QUEUES_MAPPED_PAGES;
  }

  @Override
  public int pageBytes() {
    return NativeMemory.PAGE_BYTES;
  }

  @Override
  public void invalidateAttributes(long node) {
    write(connection.descriptor(), inodeMessage(node, -1));
  }

  @Override
  public void dropPages(InodeId inode, long from, long to) {
    List<PageRead> reads = pageReads(inode, from, to);
    if (!reads.isEmpty()) { // what precedes them must not wait
      long bytes = reads.stream().mapToLong(PageRead::offset).min().orElseThrow() - from;
      writeIsolated(inodeMessage(inode.value(), bytes > 0 ? from : -1).putLong(bytes));
      reads.forEach(read -> read.answered().join());
    }
    writeIsolated(inodeMessage(inode.value(), from).putLong(to == Long.MAX_VALUE ? 0 : to - from));
  }

  private List<PageRead> pageReads(InodeId inode, long from, long to) {
    IdleRequests requests = IGNORES_READS ? null : idleRequests;
    return requests == null ? List.of() : requests.inFlight().pageReads(inode.value(), from, to);
  }

  @Override
  public void resetLength(InodeId inode, Runnable then) {
    pageSync.resetLength(inode, then);
  }

  @Override
  public void syncPages(InodeId inode) {
    if (!pageSync.sync(inode)) {
      log.warn(
          "inode {}: cannot open it through the mount point to wait for its mapped pages, so a"
              + " reader may miss the last writes; call msync before munmap",
          inode);
      dropPages(inode, 0, Long.MAX_VALUE);
    }
  }

  @Override
  public void runIdle(Runnable wait) {
    try {
      Objects.requireNonNull(idleRequests).runIdle(cancellation -> wait.run());
    } catch (ErrorCodeException e) {
      // The caller was killed, and the kernel rejects the reply.
    }
  }

  @Override
  public void raiseLength(InodeId inode, long length) {
    pageReads(inode, length - 1, length).forEach(read -> read.answered().join());
    storeLastByte(inode, length);
  }

  @Override
  public boolean tryRaiseLength(InodeId inode, long length) {
    boolean isFree = pageReads(inode, length - 1, length).isEmpty();
    if (isFree) {
      storeLastByte(inode, length);
    }
    return isFree;
  }

  /**
   * Raises a file's cached length, which the kernel does for a store of the last byte. It ignores
   * an empty store, so the byte is announced but given a null address: the kernel sets the length
   * first, waits for a read of that page, and then fails the copy with EFAULT, leaving the page as
   * it was.
   */
  private void storeLastByte(InodeId inode, long length) {
    ByteBuffer store =
        message(STORE, 0, 3 * Long.BYTES + 1)
            .putLong(inode.value())
            .putLong(length - 1)
            .putInt(1)
            .putInt(0)
            .flip();
    int vectorBytes = 4 * Long.BYTES; // two of struct iovec: base, length
    long vector = NativeMemory.allocate(vectorBytes + (long) store.limit());
    NativeMemory.buffer(vector, vectorBytes + store.limit())
        .order(ByteOrder.nativeOrder())
        .putLong(vector + vectorBytes)
        .putLong(store.limit())
        .putLong(0)
        .putLong(1)
        .put(store);
    sendIsolated(descriptor -> LibC.INSTANCE.writev(descriptor, vector, 2));
    NativeMemory.free(vector);
  }

  @Override
  public void invalidateEntry(long kernelParent, ByteString name) {
    writeIsolated(
        message(INVAL_ENTRY, 0, 2 * Long.BYTES + name.size() + 1)
            .putLong(kernelParent)
            .putInt(name.size())
            .putInt(0)
            .put(name.asReadOnlyByteBuffer()));
  }

  /**
   * Fails a request with EINTR, bypassing libfuse, which ignores that its own later reply is
   * rejected.
   */
  void interrupt(long requestId) {
    connection
        .descriptorOf(requestId)
        .ifPresent(descriptor -> fail(descriptor, requestId, ErrorCode.EINTR));
  }

  private static ByteBuffer inodeMessage(long kernelInode, long offset) {
    return message(INVAL_INODE, 0, 3 * Long.BYTES).putLong(kernelInode).putLong(offset);
  }

  private static ByteBuffer message(int code, long requestId, int bodyBytes) {
    int bytes = HEADER_BYTES + bodyBytes;
    return ByteBuffer.allocate(bytes)
        .order(ByteOrder.nativeOrder())
        .putInt(bytes)
        .putInt(code)
        .putLong(requestId);
  }

  private void writeIsolated(ByteBuffer message) {
    sendIsolated(descriptor -> write(descriptor, message));
  }

  private void sendIsolated(IntConsumer send) {
    int descriptor = connection.notificationDescriptor();
    if (descriptor >= 0) { // a thread that started earlier would lack the descriptor
      CompletableFuture.runAsync(() -> send.accept(descriptor), isolatedThreads).join();
    }
  }

  @CanIgnoreReturnValue
  private static boolean write(int descriptor, ByteBuffer message) {
    byte[] bytes = new byte[message.capacity()];
    message.get(0, bytes);
    return LibC.INSTANCE.write(descriptor, bytes, bytes.length) == bytes.length;
  }
}
