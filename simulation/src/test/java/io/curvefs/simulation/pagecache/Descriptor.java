package io.curvefs.simulation.pagecache;

import io.curvefs.client.pagecache.PageCacheContract.Flags;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.time.Duration;
import java.util.Arrays;

/**
 * The system calls on an open file. It is released once no descriptor, mapping or write uses it.
 */
final class Descriptor implements AutoCloseable {
  private static final int READ_BYTES = 1 << 20;

  /** How long a mount waits for the next part of an append. */
  private static final Duration PART_DELAY_MAX = Duration.ofSeconds(1);

  final long handle;
  final Flags flags;

  /** FOPEN_DIRECT_IO. */
  final boolean isDirect;

  private final SimulatedKernel kernel;
  private final KernelInode inode;
  private int references = 1;
  private int reportedErrors;

  /** When a write was split whose parts have not all followed in time, or -1. */
  private long splitAt = -1;

  @FunctionalInterface
  private interface Call {
    void run() throws IOException;
  }

  Descriptor(
      SimulatedKernel kernel, KernelInode inode, Flags flags, long handle, boolean isDirect) {
    this.kernel = kernel;
    this.inode = inode;
    this.flags = flags;
    this.handle = handle;
    this.isDirect = isDirect;
    reportedErrors = inode.writeBackErrors();
  }

  private void withInodeLock(Call call) throws IOException {
    inode.lock.acquireUninterruptibly();
    try {
      call.run();
    } finally {
      inode.lock.release();
    }
  }

  byte[] pread(long offset, int count) throws IOException {
    kernel.mayReclaim(inode);
    if (isDirect) {
      return kernel.requests().read(inode.id, handle, offset, count, false);
    }
    if (offset + count > inode.length() && !inode.hasLength()) {
      kernel.fetchAttributes(inode.id, () -> kernel.requests().getattrForRead(inode.id, handle));
    }
    return inode.read(handle, offset, count);
  }

  /** Returns the length that the mount reports. */
  long fstat() throws IOException {
    return kernel.requests().getattr(inode.id);
  }

  /** Reads until a read returns nothing. */
  byte[] readToEnd(long offset) throws IOException {
    ByteArrayOutputStream content = new ByteArrayOutputStream();
    byte[] read;
    do {
      read = pread(offset + content.size(), READ_BYTES);
      content.writeBytes(read);
    } while (read.length > 0);
    return content.toByteArray();
  }

  /** Since Linux 6.5, it uses the cached length even if that is invalid. */
  byte[] sendfile(long offset, int count) throws IOException {
    return kernel.isOld() || isDirect ? pread(offset, count) : inode.read(handle, offset, count);
  }

  /** With O_APPEND, the kernel replaces the offset by its length, without revalidating that. */
  void pwrite(long offset, byte[] bytes) throws IOException {
    kernel.mayReclaim(inode);
    withInodeLock(
        () -> {
          long at = flags.appends() ? inode.length() : offset;
          if (isDirect) {
            writeDirect(at, bytes);
          } else {
            inode.write(this, at, bytes);
          }
        });
  }

  void onWriteSplit() {
    splitAt = splitAt < 0 ? kernel.process.simulation().nanos() : splitAt;
  }

  void onWriteEnded() {
    if (kernel.process.simulation().nanos() - splitAt < PART_DELAY_MAX.toNanos()) {
      splitAt = -1;
    }
  }

  /** Whether the page cache has split a write, of which a part has failed or is late. */
  boolean mayHaveTornWrite() {
    return splitAt >= 0;
  }

  /** fuse_direct_write_iter. Linux 6.1 leaves the cached pages of the range alone. */
  private void writeDirect(long offset, byte[] bytes) throws IOException {
    if (!kernel.isOld()) {
      inode.dropPages(offset, offset + bytes.length - 1);
    }
    long end = 0;
    try {
      kernel.requests().write(inode.id, this, offset, bytes);
      end = offset + bytes.length;
    } finally {
      inode.onWritten(end);
    }
  }

  void ftruncate(long length) throws IOException {
    withInodeLock(() -> inode.truncate(length));
  }

  /** Also msync(2). */
  void fsync() throws IOException {
    withInodeLock(
        () -> {
          inode.startWriteBack();
          inode.awaitWriteBack();
          reportWriteBackErrors();
          kernel.requests().fsync(handle);
        });
  }

  private void reportWriteBackErrors() throws ErrorCodeException {
    if (reportedErrors != inode.writeBackErrors()) {
      reportedErrors = inode.writeBackErrors();
      throw new ErrorCodeException(ErrorCode.EIO);
    }
  }

  /** A reader has FOPEN_NO_FLUSH. */
  @Override
  public void close() throws IOException {
    try {
      if (flags != Flags.O_RDONLY) {
        inode.startWriteBack();
        if (kernel.isOld()) {
          withInodeLock(inode::awaitWriteBack);
        } else {
          inode.awaitWriteBack();
        }
        reportWriteBackErrors();
        kernel.requests().flush(inode.id, handle);
      }
    } finally {
      release();
    }
  }

  void retain() {
    references++;
  }

  /** Nobody waits for the request. */
  void release() {
    if (--references == 0) {
      inode.mappedWriters.remove(this);
      kernel.process.spawn(() -> kernel.requests().release(handle));
    }
  }

  /** Maps the file, shared, and writable if the descriptor is. */
  Mapping mmap() throws ErrorCodeException {
    if (isDirect) {
      throw new ErrorCodeException(ErrorCode.ENODEV);
    }
    if (flags == Flags.O_RDWR && !inode.mappedWriters.contains(this)) {
      inode.mappedWriters.add(this);
    }
    retain();
    return new Mapping();
  }

  /** A mapping, which may outlive its descriptor. */
  final class Mapping implements AutoCloseable {
    /** Returns the bytes before the first SIGBUS. */
    byte[] load(long offset, int count) throws IOException {
      kernel.mayReclaim(inode);
      byte[] bytes = new byte[count];
      return Arrays.copyOf(bytes, inode.access(handle, offset, bytes, false));
    }

    void store(long offset, byte[] bytes) throws IOException {
      kernel.mayReclaim(inode);
      if (inode.access(handle, offset, bytes, true) < bytes.length) {
        throw new AssertionError(
            "SIGBUS in inode " + inode.id + " of " + inode.length() + " bytes");
      }
    }

    void msync() throws IOException {
      fsync();
    }

    /** munmap(2): fuse_vma_close. */
    @Override
    public void close() {
      inode.startWriteBack();
      if (!kernel.isOld()) {
        inode.awaitWriteBack();
      }
      release();
    }
  }
}
