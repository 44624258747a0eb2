package io.curvefs.space.device.local;

import io.curvefs.libc.Errno;
import io.curvefs.libc.LibC;
import io.curvefs.libc.NativeMemory;
import io.curvefs.libc.SystemCall;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * Asynchronous I/O of the kernel, for one read at a time: io_setup(2), io_submit(2),
 * io_getevents(2). Containers usually allow these, and forbid io_uring. Not thread-safe.
 */
final class KernelQueue {
  /** Numbers of the system calls: setup, destroy, submit, getevents. */
  private static final long @Nullable [] CALLS =
      switch (System.getProperty("os.arch")) {
        case "amd64" -> new long[] {206, 207, 209, 208};
        case "aarch64" -> new long[] {0, 1, 2, 4};
        default -> null;
      };

  /** Offsets in {@code struct iocb}; its kind 0 is a read. */
  private static final int FLAGS = 12;

  private static final int DESCRIPTOR = 20;
  private static final int BUFFER = 24;
  private static final int LENGTH = 32;
  private static final int OFFSET = 40;

  /** Behind it: {@code struct io_event}, {@code struct timespec}, where the iocb is, the queue. */
  private static final int EVENT = 64;

  private static final int EVENT_RESULT = EVENT + 16;
  private static final int TIMEOUT = EVENT + 32;
  private static final int IOCB_ADDRESS = TIMEOUT + 16;
  private static final int QUEUE = IOCB_ADDRESS + 8;
  private static final int BYTES = QUEUE + 8;

  private final long[] calls;
  private final long memory;
  private final long queue;

  private KernelQueue(long[] calls, long memory) {
    this.calls = calls;
    this.memory = memory;
    this.queue = NativeMemory.getLong(memory + QUEUE);
    NativeMemory.putLong(memory + IOCB_ADDRESS, memory);
  }

  /** Opens one; null where there is none to be had. */
  static @Nullable KernelQueue open() {
    if (CALLS == null) {
      return null;
    }
    long memory = NativeMemory.allocate(BYTES);
    if (SystemCall.of(CALLS[0], 1, memory + QUEUE, 0, 0, 0) != 0) {
      NativeMemory.free(memory);
      return null;
    }
    return new KernelQueue(CALLS, memory);
  }

  /** Begins a read, if that can be done without waiting. */
  boolean read(int descriptor, long address, long length, long offset) {
    NativeMemory.putInt(memory + FLAGS, LibC.RWF_NOWAIT);
    NativeMemory.putInt(memory + DESCRIPTOR, descriptor);
    NativeMemory.putLong(memory + BUFFER, address);
    NativeMemory.putLong(memory + LENGTH, length);
    NativeMemory.putLong(memory + OFFSET, offset);
    return SystemCall.of(calls[2], queue, 1, memory + IOCB_ADDRESS, 0, 0) == 1;
  }

  /** Waits for the end of the read, and says whether it has come in time. */
  boolean await(long nanosMax) {
    long deadline = System.nanoTime() + nanosMax;
    for (long left = nanosMax; left > 0; left = deadline - System.nanoTime()) {
      NativeMemory.putLong(memory + TIMEOUT, TimeUnit.NANOSECONDS.toSeconds(left));
      NativeMemory.putLong(memory + TIMEOUT + 8, left % TimeUnit.SECONDS.toNanos(1));
      long ended = SystemCall.of(calls[3], queue, 1, 1, memory + EVENT, memory + TIMEOUT);
      if (ended == 1) {
        return true;
      }
      if (ended < 0 && Errno.last() != Errno.EINTR) {
        throw new IllegalStateException("io_getevents: " + Errno.text(Errno.last()));
      }
    }
    return false;
  }

  /** Of the read that has ended: bytes, or a negative errno. */
  long result() {
    return NativeMemory.getLong(memory + EVENT_RESULT);
  }

  /** Only when no read is under way. */
  void close() {
    SystemCall.of(calls[1], queue, 0, 0, 0, 0);
    NativeMemory.free(memory);
  }
}
