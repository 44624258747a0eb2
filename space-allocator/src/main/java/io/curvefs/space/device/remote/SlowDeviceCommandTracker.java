package io.curvefs.space.device.remote;

import com.google.errorprone.annotations.concurrent.GuardedBy;

/**
 * Tracks commands that a server may take long to complete, such as a flush of its write cache.
 * While one is in flight, a lack of responses on any connection is not treated as a server failure.
 * Thread-safe.
 */
final class SlowDeviceCommandTracker {
  @GuardedBy("this")
  private int running;

  @GuardedBy("this")
  private long endedNanos = System.nanoTime();

  static boolean isSlow(RemoteDeviceIoCommand command) {
    return command instanceof RemoteDeviceIoCommand.Flush
        || command instanceof RemoteDeviceIoCommand.Discard;
  }

  synchronized void begins() {
    running++;
  }

  synchronized void ends() {
    running--;
    endedNanos = System.nanoTime();
  }

  /**
   * Returns the time from which the idle timeout is measured.
   *
   * @param lastActivityNanos the time of the connection's last activity
   */
  synchronized long idleSince(long lastActivityNanos, long now) {
    if (running > 0) {
      return now;
    }
    return endedNanos - lastActivityNanos > 0 ? endedNanos : lastActivityNanos;
  }
}
