package io.curvefs.space.device.posix;

import io.curvefs.runtime.libc.Errno;
import io.curvefs.runtime.libc.LibC;
import io.curvefs.runtime.libc.NativeMemory;
import java.io.IOException;
import java.util.concurrent.TimeUnit;

/**
 * Waits until a descriptor is ready or another thread calls {@link #wake}, using poll(2) on the
 * descriptor and an eventfd(2). Only one thread may wait at a time; any thread may wake it.
 */
public final class Poller implements AutoCloseable {
  private static final LibC LIBC = LibC.INSTANCE;

  /** The value 1, which is written to the eventfd to wake the waiter. Never freed. */
  private static final long ONE = NativeMemory.allocate(Long.BYTES);

  static {
    NativeMemory.putLong(ONE, 1);
  }

  /**
   * Offsets within two {@code struct pollfd}, and of the buffer into which the eventfd is drained.
   */
  private static final int EVENTS = 4;

  private static final int READY = 6;
  private static final int SECOND = 8;
  private static final int EMPTIED = 16;

  private final int wakeUp;
  private final long memory;

  /** Opens the eventfd. */
  public Poller() throws IOException {
    wakeUp = LIBC.eventfd(0, LibC.EFD_NONBLOCK | LibC.EFD_CLOEXEC);
    if (wakeUp < 0) {
      throw new IOException("no eventfd: " + Errno.text(Errno.last()));
    }
    memory = NativeMemory.allocate(EMPTIED + Long.BYTES);
    NativeMemory.putInt(memory + SECOND, wakeUp);
    NativeMemory.putShort(memory + SECOND + EVENTS, (short) LibC.POLLIN);
  }

  /**
   * Waits for events on a descriptor.
   *
   * @param events {@link LibC#POLLIN}, {@link LibC#POLLOUT}, both or 0
   * @param nanosMax the timeout
   * @return the events that occurred; 0 after a timeout or a wakeup
   */
  public int await(int descriptor, int events, long nanosMax) throws IOException {
    NativeMemory.putInt(memory, descriptor);
    NativeMemory.putShort(memory + EVENTS, (short) events);
    NativeMemory.putShort(memory + READY, (short) 0);
    NativeMemory.putShort(memory + SECOND + READY, (short) 0);
    long millis = TimeUnit.NANOSECONDS.toMillis(Math.max(0, nanosMax) + 999_999);
    int ready = LIBC.poll(memory, 2, (int) Math.min(millis, Integer.MAX_VALUE));
    if (ready < 0) {
      int errno = Errno.last();
      if (errno == Errno.EINTR) {
        return 0;
      }
      throw new IOException("poll: " + Errno.text(errno));
    }
    if (NativeMemory.getShort(memory + SECOND + READY) != 0) {
      LIBC.read(wakeUp, memory + EMPTIED, Long.BYTES);
    }
    return NativeMemory.getShort(memory + READY);
  }

  /** Wakes the waiting thread, or ends the next wait if no thread is waiting. */
  public void wake() {
    LIBC.write(wakeUp, ONE, Long.BYTES);
  }

  /** Closes the poller. No thread may wait or wake it concurrently or afterwards. */
  @Override
  public void close() {
    LIBC.close(wakeUp);
    NativeMemory.free(memory);
  }
}
