package io.curvefs.space.device.local;

import io.curvefs.runtime.libc.Errno;
import io.curvefs.runtime.libc.LibC;
import io.curvefs.runtime.libc.NativeMemory;
import io.curvefs.space.device.BlockDevice;
import io.curvefs.space.device.DeviceOptions;
import io.curvefs.space.device.DeviceRange;
import io.curvefs.space.device.UnansweredWriteListener;
import io.curvefs.space.device.UnusableDeviceException;
import io.curvefs.space.device.flush.FlushCoalescer;
import io.curvefs.space.device.flush.UnflushedWriteTracker;
import java.io.IOException;
import java.lang.ref.Reference;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Set;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A plain file or a block device of this host, accessed through system calls.
 *
 * <p>A block device bypasses the page cache (O_DIRECT), because hosts that share a volume would
 * otherwise read stale cached data. A plain file uses the page cache, which all processes of the
 * host share, so it is safe for one host only. Only small reads that miss the page cache bypass it:
 * the caller waits for them directly ({@link AioReader}), and the mounted file system keeps the
 * data in its own page cache. A file on a file system that several hosts share, such as NFS, must
 * be opened with {@link CacheMode#DIRECT}, which {@link CacheMode#safeFor} selects.
 */
public final class LocalDevice implements BlockDevice {
  private static final Logger LOG = LoggerFactory.getLogger(LocalDevice.class);
  private static final LibC LIBC = LibC.INSTANCE;

  /** Maximum size of one discard call, so that each call finishes quickly. */
  private static final long DISCARD_BYTES_MAX = 1L << 30;

  /**
   * Writes of at least this size are treated as streaming and start writeback immediately. Smaller
   * ones may be overwritten before the kernel writes them.
   */
  private static final int WRITEBACK_BYTES_MIN = 1 << 20;

  /** Whether I/O uses the kernel's page cache. */
  public enum CacheMode {
    /** Through the page cache. */
    PAGES,
    /** O_DIRECT: every read goes to the device. */
    DIRECT;

    /** The statfs(2) types of the file systems that only one host can have mounted. */
    private static final Set<Long> LOCAL_TYPES =
        Set.of(
            0xef53L, // ext2 to ext4
            0x58465342L, // XFS
            0x9123683eL, // Btrfs
            0xca451a4eL, // bcachefs
            0xf2f52010L, // F2FS
            0x2fc12fc1L, // ZFS
            0xf15fL, // eCryptfs
            0x794c7630L, // overlay
            0x01021994L, // tmpfs
            0x858458f6L); // ramfs

    /** The buffer is larger than a struct statfs, whose first word is the type. */
    private static final int STATFS_WORDS = 32;

    /** Uses the page cache only if no other host can write to the file. */
    public static CacheMode safeFor(Path file) {
      long[] statfs = new long[STATFS_WORDS];
      boolean isKnown = LIBC.statfs(file.toString(), statfs) == 0;
      return isKnown && LOCAL_TYPES.contains(statfs[0]) ? PAGES : DIRECT;
    }
  }

  private final String name;
  private final LocalDeviceKind kind;
  private final int descriptor;

  /**
   * The descriptor for direct I/O: the main descriptor or a second one for the same file. Negative
   * if the file does not support direct I/O.
   */
  private final int directDescriptor;

  private final DescriptorIo transfers;
  private final boolean cached;
  private final BlockingIoPool ioPool;
  private final AioReader reads;
  private final long flushNanosMax;
  private final UnflushedWriteTracker writeTracker = new UnflushedWriteTracker();
  private final FlushCoalescer flushes = new FlushCoalescer();

  /** Number of fdatasync(2) calls in flight. */
  private final AtomicInteger syncs = new AtomicInteger();

  private final AtomicBoolean closed = new AtomicBoolean();

  private final long resendNanos;
  private volatile boolean discards;
  private volatile long size;

  private LocalDevice(
      String name,
      LocalDeviceKind kind,
      int descriptor,
      CacheMode caching,
      NbdMapping mapping,
      DeviceOptions options)
      throws IOException {
    this.name = name;
    this.kind = kind;
    this.descriptor = descriptor;
    this.size = sizeOf(descriptor);
    this.cached = caching == CacheMode.PAGES;
    this.transfers = new DescriptorIo(name, descriptor, !cached);
    this.ioPool = new BlockingIoPool(name, options.timeout(), options.leaseNanos());
    this.flushNanosMax = options.flushTimeout().toNanos();
    this.directDescriptor = cached ? LocalDeviceKind.openDirect(descriptor) : descriptor;
    this.reads = new AioReader(directDescriptor, ioPool);
    this.discards = options.discards() && mapping.mayDiscard();
    this.resendNanos = mapping.resendNanos();
  }

  /**
   * Opens an existing plain file.
   *
   * @param name the device's name for messages
   */
  public static LocalDevice file(String name, Path path, CacheMode caching, DeviceOptions options)
      throws IOException {
    return open(name, path, LocalDeviceKind.FILE, caching, NbdMapping.NONE, options);
  }

  /**
   * Opens a block device.
   *
   * @param name the device's name for messages
   * @throws UnusableDeviceException if this host has mapped it in a way that is unsafe to share
   */
  public static LocalDevice block(String name, Path path, DeviceOptions options)
      throws IOException {
    return block(name, path, options, Path.of("/"));
  }

  /**
   * Opens a block device with a custom system root.
   *
   * @param root the directory that contains /sys and /proc
   */
  static LocalDevice block(String name, Path path, DeviceOptions options, Path root)
      throws IOException {
    NbdMapping mapping = Files.exists(path) ? NbdMapping.of(root, path) : NbdMapping.NONE;
    if (mapping.isExclusive()) {
      throw new UnusableDeviceException(
          name
              + " is mapped without --no-exclusive, so this host could read zeros where other hosts"
              + " have written: map it again with 'curve-nbd map --no-exclusive'.");
    }
    return open(name, path, LocalDeviceKind.BLOCK, CacheMode.DIRECT, mapping, options);
  }

  private static LocalDevice open(
      String name,
      Path path,
      LocalDeviceKind kind,
      CacheMode caching,
      NbdMapping mapping,
      DeviceOptions options)
      throws IOException {
    int descriptor = kind.open(name, path, caching == CacheMode.DIRECT, options.unused());
    try {
      return new LocalDevice(name, kind, descriptor, caching, mapping, options);
    } catch (IOException | RuntimeException e) {
      LIBC.close(descriptor);
      throw e;
    }
  }

  @Override
  public String name() {
    return name;
  }

  @Override
  public long size() {
    return size;
  }

  @Override
  public long refreshSize() throws IOException {
    size = run("finding the size", () -> sizeOf(descriptor));
    return size;
  }

  private long sizeOf(int of) throws IOException {
    long end = LIBC.lseek(of, 0, LibC.SEEK_END);
    if (end < 0) {
      throw new IOException(name + ": finding the size: " + Errno.text(Errno.last()));
    }
    return end - end % BLOCK_BYTES;
  }

  @Override
  public void read(ByteBuffer into, long offset) throws IOException {
    requireOpen();
    DeviceRange range = DeviceRange.of(into, offset).within(this);
    long address = NativeMemory.address(into);
    try {
      long inMemory = cached ? readCached(address, range) : 0;
      long found = inMemory > 0 ? inMemory : reads.read(into, range.length(), range.offset());
      if (found < range.length()) {
        run(
            "a read",
            () -> {
              transfers.read(address + found, range.length() - found, offset + found);
              return into; // keeps the buffer reachable: the thread may outlast this call
            });
      }
    } finally {
      Reference.reachabilityFence(into);
    }
  }

  /** Reads from the page cache on the calling thread, without blocking. */
  private long readCached(long address, DeviceRange range) {
    if (!ioPool.tryEnter()) {
      return 0;
    }
    try {
      return transfers.readCached(address, range.length(), range.offset());
    } finally {
      ioPool.leave();
    }
  }

  @Override
  public void write(ByteBuffer from, long offset) throws IOException {
    write(from, offset, UnansweredWriteListener.NONE);
  }

  @Override
  public void write(ByteBuffer from, long offset, UnansweredWriteListener listener)
      throws IOException {
    DeviceRange range = DeviceRange.of(from, offset).within(this);
    long address = NativeMemory.address(from);
    long generation;
    do {
      generation = writeTracker.generation();
      requireOpen();
      ioPool.runWrite(
          "a write",
          resendNanos,
          listener,
          () -> {
            transfers.write(address, range.length(), offset);
            if (cached && range.length() >= WRITEBACK_BYTES_MIN) {
              transfers.beginWriteback(offset, range.length());
            }
            return from; // keeps the buffer reachable: the thread may outlast this call
          });
    } while (!writeTracker.recordWrite(generation));
  }

  @Override
  public void flush() throws IOException {
    requireOpen();
    flushes.flush(
        () -> {
          writeTracker.flushBegins();
          try {
            requireOpen();
            ioPool.run("a flush", flushNanosMax, this::sync);
          } catch (IOException e) {
            // After a failed flush, the kernel treats the pages as clean.
            writeTracker.flushFailed();
            throw e;
          }
          writeTracker.flushed();
        });
  }

  /**
   * Calls fdatasync. The kernel reports a write error only once, so a call that has timed out and
   * fails later must record the failure itself. While such a call is in flight, the success of a
   * later call proves nothing.
   */
  private Boolean sync() throws IOException {
    syncs.incrementAndGet();
    try {
      while (LIBC.fdatasync(descriptor) != 0) {
        int errno = Errno.last();
        if (errno != Errno.EINTR) {
          writeTracker.flushFailed();
          throw new IOException(name + ": flushing: " + Errno.text(errno));
        }
      }
      if (syncs.get() > 1) {
        throw new IOException(
            name + ": an earlier flush has not completed yet. " + BlockingIoPool.REMEDY);
      }
      return true;
    } finally {
      syncs.decrementAndGet();
    }
  }

  @Override
  public long epoch() {
    return writeTracker.epoch();
  }

  @Override
  public boolean discard(long offset, long length) throws IOException {
    return discard(offset, length, UnansweredWriteListener.NONE);
  }

  @Override
  public boolean discard(long offset, long length, UnansweredWriteListener listener)
      throws IOException {
    DeviceRange range = new DeviceRange(offset, length).within(this);
    for (long at = offset; at < range.end() && discards; at += DISCARD_BYTES_MAX) {
      long from = at;
      long piece = Math.min(DISCARD_BYTES_MAX, range.end() - at);
      requireOpen();
      discards =
          ioPool.runWrite(
              "a discard",
              resendNanos,
              listener,
              () -> kind.discard(name, descriptor, from, piece));
    }
    return discards;
  }

  @Override
  public boolean holdsMapping() {
    return kind == LocalDeviceKind.BLOCK;
  }

  @Override
  public boolean completesWritesOnExit() {
    return true;
  }

  @Override
  public boolean isSettled() {
    return ioPool.isSettled();
  }

  private <T> T run(String what, BlockingIoPool.BlockingCall<T> call) throws IOException {
    requireOpen();
    return ioPool.run(what, call);
  }

  private void requireOpen() throws IOException {
    if (closed.get()) {
      throw new IOException(name + " is closed");
    }
  }

  /** Closes the device after waiting for in-flight operations, at most for their timeout. */
  @Override
  public void close() {
    if (closed.getAndSet(true)) {
      return;
    }
    if (ioPool.shutDown()) {
      closeDescriptors();
    } else {
      // The descriptor number must not be reused while a system call may still use it.
      LOG.warn("{} stays open until its stuck operations end", name);
      ioPool.shutDownLater(this::closeDescriptors);
    }
  }

  private void closeDescriptors() {
    reads.close();
    if (directDescriptor != descriptor && directDescriptor >= 0) {
      LIBC.close(directDescriptor);
    }
    LIBC.close(descriptor);
  }
}
