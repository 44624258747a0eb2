package io.curvefs.space.device.posix;

import io.curvefs.libc.LibC;
import io.curvefs.libc.NativeMemory;
import java.time.Duration;

/**
 * What libraries leave unset on their sockets: tcp(7), socket(7). On sockets of another kind
 * nothing happens.
 */
public final class TcpSocket {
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

  private TcpSocket() {}

  /** Has the kernel end the connection after so long without a sign of the other host. */
  public static void endWhenSilent(int descriptor, Duration silenceMax) {
    int seconds = (int) Math.max(1, silenceMax.toSeconds() / (PROBES + 1));
    set(descriptor, SOL_SOCKET, SO_KEEPALIVE, 1);
    set(descriptor, IPPROTO_TCP, TCP_KEEPIDLE, seconds);
    set(descriptor, IPPROTO_TCP, TCP_KEEPINTVL, seconds);
    set(descriptor, IPPROTO_TCP, TCP_KEEPCNT, PROBES);
    set(descriptor, IPPROTO_TCP, TCP_USER_TIMEOUT, (int) silenceMax.toMillis());
  }

  /**
   * Has the next close drop what was not sent, instead of sending it for minutes in the background.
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
