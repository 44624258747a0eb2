package io.curvefs.client.fuse.jnr;

import io.curvefs.client.fuse.jnr.FuseCallbackTable.FuseOperation;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.vfs.CallerIdentity;
import io.curvefs.client.vfs.ControlXattrs.CallerCredentials;
import io.curvefs.client.vfs.KernelNodes;
import io.curvefs.error.ErrorCode;
import io.curvefs.runtime.libc.NativeMemory;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.function.Function;
import java.util.function.IntConsumer;
import java.util.stream.IntStream;
import jnr.ffi.Pointer;
import jnr.ffi.Runtime;
import jnr.ffi.Struct;
import ru.serce.jnrfuse.struct.FuseFileInfo;
import ru.serce.jnrfuse.struct.Statvfs;

/**
 * Sends replies to FUSE requests. Each request gets exactly one reply. Thread-safe: each thread has
 * its own scratch memory.
 */
final class FuseReplies {
  /** struct fuse_entry_param: ino, generation, attr, attr_timeout, entry_timeout. */
  private static final int ENTRY_ATTR = 16;

  private static final int ENTRY_BYTES = ENTRY_ATTR + StatLayout.BYTES + 16;

  /** The maximum size in bytes of one read, write or readdir request; whole pages. */
  static final int DATA_BYTES_MAX = 1 << 20;

  /** Lets the disk cache read into a reply with O_DIRECT. */
  private static final int DATA_ALIGNMENT = 4096;

  /** Used only to obtain field offsets. */
  private static final FuseFileInfo FILE_INFO =
      FuseFileInfo.of(Pointer.wrap(Runtime.getSystemRuntime(), 0L));

  private static final long FLAGS = FILE_INFO.flags.offset();
  static final long HANDLE = FILE_INFO.fh.offset();

  /** Offset of the bit field just before the handle, which jnr-fuse models as padding. */
  private static final long BITS = HANDLE - 4;

  /** Offset of the writepage field, which jnr-fuse does not expose. */
  private static final long WRITE_PAGE = HANDLE - 8;

  /** The kernel's struct fuse_open_out: handle, flags, backing file id. */
  private static final int OPEN_OUT_BYTES = 16;

  /** This flag and the next have the same bits in struct fuse_file_info. */
  static final int FOPEN_DIRECT_IO = 1;

  static final int FOPEN_KEEP_CACHE = 1 << 1;

  /** Added in Linux 4.20 and unknown to libfuse 2. */
  static final int FOPEN_CACHE_DIR = 1 << 3;

  /** Added in Linux 5.16 and unknown to libfuse 2. Older kernels ignore it. */
  static final int FOPEN_NO_FLUSH = 1 << 5;

  /** Makes the kernel read from a local backing file; see {@link PassthroughFiles}. */
  static final int FOPEN_PASSTHROUGH = 1 << 7;

  private static final int USAGE_BLOCK_BYTES = 4096;

  private static final int NAME_BYTES_MAX = 255;

  /** The maximum number of supplementary groups checked; more are very rare. */
  private static final int GROUPS_MAX = 1024;

  private final LibFuse libFuse;
  private final Function<Attributes, Duration> attributeTimeouts;
  private final double negativeSeconds;
  private final FuseMetrics metrics;
  private final boolean seesCallers;
  private final IntConsumer errorListener;
  private final ThreadLocal<ScratchBuffers> scratch = ThreadLocal.withInitial(ScratchBuffers::new);

  /** Per-thread native buffers. */
  private static final class ScratchBuffers {
    final long entry = NativeMemory.allocate(ENTRY_BYTES);
    final long statvfs =
        NativeMemory.allocate(Struct.size(new Statvfs(Runtime.getSystemRuntime())));
    final long dataMemory = NativeMemory.allocateUninitialized(DATA_BYTES_MAX + DATA_ALIGNMENT);
    final long data = (dataMemory + DATA_ALIGNMENT - 1) & -DATA_ALIGNMENT;
    final ByteBuffer dataBuffer = NativeMemory.buffer(data, DATA_BYTES_MAX);
  }

  /**
   * Creates the reply sender for one mount.
   *
   * @param attributeTimeouts called just before each reply with attributes; must not block
   * @param seesCallers see {@link IdmapCaller#seesCallers}
   * @param errorListener called with each errno before the reply is sent
   */
  FuseReplies(
      LibFuse libFuse,
      Function<Attributes, Duration> attributeTimeouts,
      double negativeSeconds,
      FuseMetrics metrics,
      boolean seesCallers,
      IntConsumer errorListener) {
    this.seesCallers = seesCallers;
    this.libFuse = libFuse;
    this.metrics = metrics;
    this.errorListener = errorListener;
    this.attributeTimeouts = attributeTimeouts;
    this.negativeSeconds = negativeSeconds;
  }

  /** Marks the request as started in the metrics. */
  void startRequest(FuseOperation operation, long request) {
    long context = libFuse.fuse_req_ctx(request);
    int uid = NativeMemory.getInt(context);
    boolean isVisible = seesCallers || uid != CallerCredentials.UNKNOWN;
    metrics.start(operation, uid, isVisible ? NativeMemory.getInt(context + 8) : 0);
  }

  /** Marks the request as done in the metrics. Every reply goes through this method. */
  private LibFuse completeRequest() {
    metrics.done();
    return libFuse;
  }

  void error(long request, int errno) {
    errorListener.accept(errno);
    completeRequest().fuse_reply_err(request, errno);
  }

  /** Replies ENOSYS, after which the kernel stops sending this operation. */
  void notImplemented(long request) {
    completeRequest().fuse_reply_err(request, ErrorCode.ENOSYS.code());
  }

  void done(long request) {
    completeRequest().fuse_reply_err(request, 0);
  }

  /**
   * Replies with a directory entry.
   *
   * @param timeout how long the kernel may cache the entry
   */
  void entry(long request, long node, Attributes attributes, Duration timeout) {
    completeRequest().fuse_reply_entry(request, entry(node, attributes, timeout));
  }

  private long entry(long node, Attributes attributes, Duration timeout) {
    long entry = scratch.get().entry;
    NativeMemory.putLong(entry, node);
    // The kernel compares 32 bits of the generation, and requires 0 for the root.
    NativeMemory.putLong(entry + 8, node == KernelNodes.ROOT ? 0 : attributes.generation());
    StatLayout.write(entry + ENTRY_ATTR, attributes);
    NativeMemory.putDouble(entry + ENTRY_ATTR + StatLayout.BYTES, attributeSeconds(attributes));
    NativeMemory.putDouble(entry + ENTRY_ATTR + StatLayout.BYTES + 8, timeout.toNanos() / 1e9);
    return entry;
  }

  /** Replies that the name does not exist. The kernel may cache the negative entry. */
  void negativeEntry(long request) {
    negativeEntry(request, negativeSeconds);
  }

  /** Like {@link #negativeEntry(long)}, with another timeout than that of the mount. */
  void negativeEntry(long request, double seconds) {
    if (seconds <= 0) {
      error(request, ErrorCode.ENOENT.code());
      return;
    }
    errorListener.accept(ErrorCode.ENOENT.code());
    long entry = scratch.get().entry;
    NativeMemory.clear(entry, ENTRY_BYTES);
    NativeMemory.putDouble(entry + ENTRY_ATTR + StatLayout.BYTES + 8, seconds);
    completeRequest().fuse_reply_entry(request, entry);
  }

  void attributes(long request, Attributes attributes) {
    long stat = scratch.get().entry + ENTRY_ATTR;
    StatLayout.write(stat, attributes);
    completeRequest().fuse_reply_attr(request, stat, attributeSeconds(attributes));
  }

  /** Replies with struct fuse_statx_out: the timeout, flags, two spare words and the attributes. */
  void statx(long request, Attributes attributes) {
    Duration timeout = attributeTimeouts.apply(attributes);
    ByteBuffer data = dataBuffer().order(ByteOrder.nativeOrder());
    data.putLong(timeout.toSeconds()).putInt(timeout.toNanosPart()).putInt(0).putLong(0).putLong(0);
    StatLayout.putFuseStatx(data, attributes);
    data(request);
  }

  private double attributeSeconds(Attributes attributes) {
    return attributeTimeouts.apply(attributes).toNanos() / 1e9;
  }

  void link(long request, byte[] target) {
    long data = scratch.get().data;
    NativeMemory.putString(data, target);
    completeRequest().fuse_reply_readlink(request, data);
  }

  /**
   * Replies to an open request.
   *
   * @param localFile the id of the passthrough backing file, or 0 for none
   * @return whether the reply was delivered; false if the calling process was interrupted or has
   *     exited
   */
  boolean opened(long request, long handle, int flags, int localFile) {
    long out = scratch.get().entry;
    NativeMemory.putLong(out, handle);
    NativeMemory.putInt(out + 8, flags);
    NativeMemory.putInt(out + 12, localFile);
    return completeRequest().fuse_reply_buf(request, out, OPEN_OUT_BYTES) == 0;
  }

  /** Replies to a create request; see {@link #opened}. */
  boolean created(
      long request,
      long fileInfo,
      long handle,
      int flags,
      long node,
      Attributes attributes,
      Duration timeout) {
    NativeMemory.putLong(fileInfo + HANDLE, handle);
    NativeMemory.putInt(fileInfo + BITS, flags);
    return completeRequest().fuse_reply_create(request, entry(node, attributes, timeout), fileInfo)
        == 0;
  }

  static long handle(long fileInfo) {
    return NativeMemory.getLong(fileInfo + HANDLE);
  }

  /** Returns the id of the process or open file that is locking or closing. */
  static long lockOwner(long fileInfo) {
    return NativeMemory.getLong(fileInfo + HANDLE + Long.BYTES);
  }

  /**
   * Replies to a getlk request.
   *
   * @param lock the address of a struct flock
   */
  void lock(long request, long lock) {
    completeRequest().fuse_reply_lock(request, lock);
  }

  /** Whether a signal has interrupted the process that waits for the reply. */
  boolean isInterrupted(long request) {
    return libFuse.fuse_req_interrupted(request) != 0;
  }

  void offset(long request, long offset) {
    completeRequest().fuse_reply_bmap(request, offset);
  }

  /** O_ flags of open(2). */
  static int flags(long fileInfo) {
    return NativeMemory.getInt(fileInfo + FLAGS);
  }

  /** Whether the kernel issued the write to flush pages of a memory-mapped file. */
  static boolean isMmapWriteback(long fileInfo) {
    return NativeMemory.getInt(fileInfo + WRITE_PAGE) != 0;
  }

  void written(long request, int count) {
    completeRequest().fuse_reply_write(request, count);
  }

  /** This thread's buffer for {@link #data}, empty and writable to its end. */
  ByteBuffer dataBuffer() {
    return scratch.get().dataBuffer.clear();
  }

  /** Replies with the content of {@link #dataBuffer}. */
  void data(long request) {
    ScratchBuffers own = scratch.get();
    completeRequest().fuse_reply_buf(request, own.data, own.dataBuffer.position());
  }

  /** Replies with the remaining content of a direct buffer. */
  void data(long request, ByteBuffer buffer) {
    completeRequest().fuse_reply_buf(request, NativeMemory.address(buffer), buffer.remaining());
  }

  /** Replies with the content of direct buffers, without an intermediate copy. */
  void data(long request, List<ByteBuffer> buffers) {
    long vector = scratch.get().data; // struct iovec: base, length
    for (int i = 0; i < buffers.size(); i++) {
      NativeMemory.putLong(vector + 16L * i, NativeMemory.address(buffers.get(i)));
      NativeMemory.putLong(vector + 16L * i + 8, buffers.get(i).remaining());
    }
    completeRequest().fuse_reply_iov(request, vector, buffers.size());
  }

  /** Starts the reply to a READDIRPLUS in {@link #dataBuffer}. */
  ReaddirPlusReply readdirPlus(ByteBuffer data) {
    return new ReaddirPlusReply(data, attributeTimeouts);
  }

  /** Returns the pages of the calling thread's data buffer to the system, between two requests. */
  void discardScratch() {
    NativeMemory.discard(scratch.get().data, DATA_BYTES_MAX);
  }

  /** Frees the calling thread's scratch memory before the thread exits. */
  void releaseScratch() {
    ScratchBuffers own = scratch.get();
    scratch.remove();
    NativeMemory.free(own.entry);
    NativeMemory.free(own.statvfs);
    NativeMemory.free(own.dataMemory);
  }

  void xattrBytes(long request, int count) {
    completeRequest().fuse_reply_xattr(request, count);
  }

  /** Replies with the file system's capacity and usage; see statvfs(3). */
  void usage(long request, long totalBytes, long usedBytes, long totalFiles, long usedFiles) {
    long address = scratch.get().statvfs;
    Statvfs statvfs = Statvfs.of(Pointer.wrap(Runtime.getSystemRuntime(), address));
    statvfs.f_bsize.set(USAGE_BLOCK_BYTES);
    statvfs.f_frsize.set(USAGE_BLOCK_BYTES);
    long total = totalBytes / USAGE_BLOCK_BYTES;
    long used = (usedBytes + USAGE_BLOCK_BYTES - 1) / USAGE_BLOCK_BYTES;
    statvfs.f_blocks.set(total);
    statvfs.f_bfree.set(Math.max(0, total - used));
    statvfs.f_bavail.set(Math.max(0, total - used));
    statvfs.f_files.set(totalFiles);
    statvfs.f_ffree.set(Math.max(0, totalFiles - usedFiles));
    statvfs.f_favail.set(Math.max(0, totalFiles - usedFiles));
    statvfs.f_namemax.set(NAME_BYTES_MAX);
    completeRequest().fuse_reply_statfs(request, address);
  }

  /** Returns the kernel thread id of the caller. */
  int callerThread(long request) {
    return NativeMemory.getInt(libFuse.fuse_req_ctx(request) + 8);
  }

  /** Returns the caller's identity from struct fuse_ctx: uid, gid, pid and umask. */
  CallerIdentity caller(long request) {
    long context = libFuse.fuse_req_ctx(request);
    return new CallerIdentity(
        NativeMemory.getInt(context),
        NativeMemory.getInt(context + 4),
        NativeMemory.getInt(context + 12) & 0777);
  }

  /**
   * Returns the caller's identity including its supplementary groups, which are looked up on
   * demand.
   */
  CallerCredentials credentials(long request) {
    CallerIdentity caller = caller(request);
    if (caller.uid() == CallerCredentials.UNKNOWN) {
      int thread = seesCallers ? callerThread(request) : 0;
      return new IdmapCaller(Path.of("/proc"), thread, () -> metrics.jobOf(caller.uid(), thread));
    }
    return new CallerCredentials() {
      @Override
      public int uid() {
        return caller.uid();
      }

      @Override
      public int gid() {
        return caller.gid();
      }

      @Override
      public int thread() {
        return callerThread(request);
      }

      @Override
      public String job() {
        return metrics.jobOf(caller.uid(), thread());
      }

      @Override
      public boolean isInGroup(int gid) {
        if (caller.gid() == gid) {
          return true;
        }
        int[] groups = new int[GROUPS_MAX];
        int count = Math.min(GROUPS_MAX, libFuse.fuse_req_getgroups(request, GROUPS_MAX, groups));
        return IntStream.range(0, Math.max(0, count)).anyMatch(i -> groups[i] == gid);
      }
    };
  }
}
