package io.curvefs.runtime.libc;

import com.kenai.jffi.MemoryIO;
import com.kenai.jffi.PageManager;
import java.nio.ByteBuffer;
import java.util.Arrays;

/** Accesses native memory by address, for the arguments and results of native functions. */
public final class NativeMemory {
  /** The kernel's page size: 4 KiB on amd64, and 4, 16 or 64 KiB on arm64. */
  public static final int PAGE_BYTES = (int) PageManager.getInstance().pageSize();

  /**
   * The size of a huge page if pages have 4 KiB. With pages of 64 KiB, a huge page has 512 MiB. Our
   * ranges are shorter and get none, which is intended: one byte would commit all of it.
   */
  public static final long HUGE_PAGE_BYTES = 2L << 20;

  private static final MemoryIO IO = MemoryIO.getInstance();
  private static final int MADV_DONTNEED = 4;
  private static final int MADV_HUGEPAGE = 14;

  private NativeMemory() {}

  /** Allocates zeroed memory. The caller must free it. */
  public static long allocate(long bytes) {
    return IO.allocateMemory(bytes, true);
  }

  /** Allocates without zeroing, so the kernel provides each page on its first write. */
  public static long allocateUninitialized(long bytes) {
    return IO.allocateMemory(bytes, false);
  }

  /**
   * Asks for huge pages in a range of untouched memory, and returns the range's aligned start.
   *
   * @param address memory that is {@link #HUGE_PAGE_BYTES} longer than the range
   */
  public static long useHugePages(long address, long bytes) {
    long start = (address + HUGE_PAGE_BYTES - 1) & -HUGE_PAGE_BYTES;
    LibC.INSTANCE.madvise(start, bytes, MADV_HUGEPAGE);
    return start;
  }

  /** Returns the pages within allocated memory to the system. Its content is then undefined. */
  public static void discard(long address, long bytes) {
    long start = (address + PAGE_BYTES - 1) & -PAGE_BYTES;
    long end = (address + bytes) & -PAGE_BYTES;
    if (start < end) {
      LibC.INSTANCE.madvise(start, end - start, MADV_DONTNEED);
    }
  }

  /** Frees memory from {@link #allocate}. */
  public static void free(long address) {
    IO.freeMemory(address);
  }

  /**
   * Returns the address of a direct buffer's position. The caller must keep the buffer reachable
   * while the address is in use.
   */
  public static long address(ByteBuffer buffer) {
    return IO.getDirectBufferAddress(buffer) + buffer.position();
  }

  /** Copies memory, for transfers that need a different alignment. */
  public static void copy(long from, long to, long bytes) {
    IO.copyMemory(from, to, bytes);
  }

  public static byte getByte(long address) {
    return IO.getByte(address);
  }

  public static short getShort(long address) {
    return IO.getShort(address);
  }

  public static int getInt(long address) {
    return IO.getInt(address);
  }

  public static long getLong(long address) {
    return IO.getLong(address);
  }

  public static void putShort(long address, short value) {
    IO.putShort(address, value);
  }

  public static void putInt(long address, int value) {
    IO.putInt(address, value);
  }

  public static void putLong(long address, long value) {
    IO.putLong(address, value);
  }

  public static void putDouble(long address, double value) {
    IO.putDouble(address, value);
  }

  /** Fills a range with zeros. */
  public static void clear(long address, long bytes) {
    IO.setMemory(address, bytes, (byte) 0);
  }

  /** Reads the bytes of a C string, without the NUL. */
  public static byte[] string(long address) {
    return IO.getZeroTerminatedByteArray(address);
  }

  /** Writes a C string. The memory must have room for the terminating NUL. */
  public static void putString(long address, byte[] text) {
    IO.putByteArray(address, Arrays.copyOf(text, text.length + 1), 0, text.length + 1);
  }

  /** Wraps the memory in a buffer that does not own it. */
  public static ByteBuffer buffer(long address, int bytes) {
    return IO.newDirectByteBuffer(address, bytes);
  }
}
