package io.curvefs.space.device.local;

import io.curvefs.runtime.libc.Errno;
import io.curvefs.runtime.libc.LibC;
import io.curvefs.runtime.libc.LinuxAbi;
import io.curvefs.runtime.libc.NativeMemory;
import io.curvefs.runtime.libc.SystemCall;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * A Linux AIO context for one read at a time: io_setup(2), io_submit(2), io_getevents(2).
 * Containers usually allow these calls but forbid io_uring. Not thread-safe.
 */
final class AioContext {
  /** Offsets in {@code struct iocb}. Its default opcode, 0, is a read. */
  private static final int FLAGS = 12;

  private static final int DESCRIPTOR = 20;
  private static final int BUFFER = 24;
  private static final int LENGTH = 32;
  private static final int OFFSET = 40;

  /**
   * Offsets of the data after the iocb: {@code struct io_event}, {@code struct timespec}, the
   * pointer to the iocb, and the AIO context.
   */
  private static final int EVENT = 64;

  private static final int EVENT_RESULT = EVENT + 16;
  private static final int TIMEOUT = EVENT + 32;
  private static final int IOCB_ADDRESS = TIMEOUT + 16;
  private static final int QUEUE = IOCB_ADDRESS + 8;
  private static final int BYTES = QUEUE + 8;

  private final long memory;
  private final long queue;

  private AioContext(long memory) {
    this.memory = memory;
    this.queue = NativeMemory.getLong(memory + QUEUE);
    NativeMemory.putLong(memory + IOCB_ADDRESS, memory);
  }

  /** Creates a context; null if AIO is unavailable. */
  static @Nullable AioContext open() {
    long memory = NativeMemory.allocate(BYTES);
    if (SystemCall.invoke(LinuxAbi.SYS_IO_SETUP, 1, memory + QUEUE, 0, 0, 0) != 0) {
      NativeMemory.free(memory);
      return null;
    }
    return new AioContext(memory);
  }

  /** Submits a read, if that is possible without blocking. */
  boolean read(int descriptor, long address, long length, long offset) {
    NativeMemory.putInt(memory + FLAGS, LibC.RWF_NOWAIT);
    NativeMemory.putInt(memory + DESCRIPTOR, descriptor);
    NativeMemory.putLong(memory + BUFFER, address);
    NativeMemory.putLong(memory + LENGTH, length);
    NativeMemory.putLong(memory + OFFSET, offset);
    return SystemCall.invoke(LinuxAbi.SYS_IO_SUBMIT, queue, 1, memory + IOCB_ADDRESS, 0, 0) == 1;
  }

  /** Waits for the read to complete, and returns whether it did so in time. */
  boolean await(long nanosMax) {
    long deadline = System.nanoTime() + nanosMax;
    for (long left = nanosMax; left > 0; left = deadline - System.nanoTime()) {
      NativeMemory.putLong(memory + TIMEOUT, TimeUnit.NANOSECONDS.toSeconds(left));
      NativeMemory.putLong(memory + TIMEOUT + 8, left % TimeUnit.SECONDS.toNanos(1));
      long ended =
          SystemCall.invoke(
              LinuxAbi.SYS_IO_GETEVENTS, queue, 1, 1, memory + EVENT, memory + TIMEOUT);
      if (ended == 1) {
        return true;
      }
      if (ended < 0 && Errno.last() != Errno.EINTR) {
        throw new IllegalStateException("io_getevents: " + Errno.text(Errno.last()));
      }
    }
    return false;
  }

  /** Returns the result of the completed read: a byte count or a negative errno. */
  long result() {
    return NativeMemory.getLong(memory + EVENT_RESULT);
  }

  /** Destroys the context. No read may be in flight. */
  void close() {
    SystemCall.invoke(LinuxAbi.SYS_IO_DESTROY, queue, 0, 0, 0, 0);
    NativeMemory.free(memory);
  }
}
