package io.curvefs.space.device.local;

import io.curvefs.runtime.libc.Errno;
import io.curvefs.runtime.libc.LibC;
import io.curvefs.runtime.libc.NativeMemory;
import io.curvefs.space.device.BlockDevice;
import java.io.IOException;

/**
 * Reads and writes on a descriptor. Completes short transfers, and uses an aligned bounce buffer
 * where direct I/O requires one.
 */
final class DescriptorIo {
  private static final LibC LIBC = LibC.INSTANCE;
  private static final int BOUNCE_BYTES = 1 << 20;

  private final String device;
  private final int descriptor;
  private final boolean direct;

  DescriptorIo(String device, int descriptor, boolean direct) {
    this.device = device;
    this.descriptor = descriptor;
    this.direct = direct;
  }

  /**
   * Reads the data that is in the page cache without blocking, and returns the number of bytes
   * read. A full cache hit thus needs no other thread.
   */
  long readCached(long address, long length, long offset) {
    long[] vector = {address, length};
    return Math.max(0, LIBC.preadv2(descriptor, vector, 1, offset, LibC.RWF_NOWAIT));
  }

  void read(long address, long length, long offset) throws IOException {
    transferAligned(false, address, length, offset);
  }

  void write(long address, long length, long offset) throws IOException {
    transferAligned(true, address, length, offset);
  }

  private void transferAligned(boolean write, long address, long length, long offset)
      throws IOException {
    if (!direct || address % BlockDevice.BLOCK_BYTES == 0) {
      transfer(write, address, length, offset);
      return;
    }
    long memory = NativeMemory.allocate(BOUNCE_BYTES + BlockDevice.BLOCK_BYTES);
    try {
      long aligned = aligned(memory);
      for (long done = 0; done < length; done += BOUNCE_BYTES) {
        long piece = Math.min(BOUNCE_BYTES, length - done);
        if (write) {
          NativeMemory.copy(address + done, aligned, piece);
        }
        transfer(write, aligned, piece, offset + done);
        if (!write) {
          NativeMemory.copy(aligned, address + done, piece);
        }
      }
    } finally {
      NativeMemory.free(memory);
    }
  }

  /** Starts writeback of a written range, so that the next flush has less to do. */
  void beginWriteback(long offset, long length) {
    // Any failure is reported by the flush.
    LIBC.sync_file_range(descriptor, offset, length, LibC.SYNC_FILE_RANGE_WRITE);
  }

  private static long aligned(long address) {
    return (address + BlockDevice.BLOCK_BYTES - 1) & -BlockDevice.BLOCK_BYTES;
  }

  private void transfer(boolean write, long address, long length, long offset) throws IOException {
    long done = 0;
    while (done < length) {
      long moved =
          write
              ? LIBC.pwrite(descriptor, address + done, length - done, offset + done)
              : LIBC.pread(descriptor, address + done, length - done, offset + done);
      if (moved > 0) {
        done += moved;
        continue;
      }
      int errno = moved == 0 ? 0 : Errno.last();
      if (errno != Errno.EINTR) {
        throw failure(write, offset + done, errno);
      }
    }
  }

  private IOException failure(boolean write, long offset, int errno) {
    String what = device + (write ? ": writing at " : ": reading at ") + offset;
    if (errno == 0) {
      return new RejectedIoException(what + ": the device has shrunk");
    }
    String remedy =
        errno == Errno.ENOSPC ? ". Free up space on the file system that holds the file." : "";
    return RejectedIoException.classify(errno, what + ": " + Errno.text(errno) + remedy);
  }
}
