package io.curvefs.space.device.posix;

import io.curvefs.runtime.libc.LibC;
import io.curvefs.runtime.libc.NativeMemory;
import java.time.Duration;

/**
 * Sets socket options that the native libraries leave unset; see tcp(7) and socket(7). Has no
 * effect on non-TCP sockets.
 */
public final class TcpSocketOptions {
  private static final LibC LIBC = LibC.INSTANCE;

  private static final int SOL_SOCKET = 1;
  private static final int SO_KEEPALIVE = 9;
  private static final int SO_LINGER = 13;
  private static final int IPPROTO_TCP = 6;
  private static final int TCP_KEEPIDLE = 4;
  private static final int TCP_KEEPINTVL = 5;
  private static final int TCP_KEEPCNT = 6;
  private static final int TCP_USER_TIMEOUT = 18;

  private static final int PROBES = 3;

  private TcpSocketOptions() {}

  /**
   * Makes the kernel close the connection when the peer has been unresponsive for the given time.
   */
  public static void setDeadPeerTimeout(int descriptor, Duration timeout) {
    int seconds = (int) Math.max(1, timeout.toSeconds() / (PROBES + 1));
    set(descriptor, SOL_SOCKET, SO_KEEPALIVE, 1);
    set(descriptor, IPPROTO_TCP, TCP_KEEPIDLE, seconds);
    set(descriptor, IPPROTO_TCP, TCP_KEEPINTVL, seconds);
    set(descriptor, IPPROTO_TCP, TCP_KEEPCNT, PROBES);
    set(descriptor, IPPROTO_TCP, TCP_USER_TIMEOUT, (int) timeout.toMillis());
  }

  /**
   * Makes the next close discard unsent data instead of sending it in the background for minutes.
   */
  public static void dropUnsent(int descriptor) {
    set(descriptor, SOL_SOCKET, SO_LINGER, 1, 0);
  }

  private static void set(int descriptor, int level, int option, int... value) {
    int bytes = value.length * Integer.BYTES;
    long memory = NativeMemory.allocate(bytes);
    for (int i = 0; i < value.length; i++) {
      NativeMemory.putInt(memory + (long) i * Integer.BYTES, value[i]);
    }
    LIBC.setsockopt(descriptor, level, option, memory, bytes);
    NativeMemory.free(memory);
  }
}
