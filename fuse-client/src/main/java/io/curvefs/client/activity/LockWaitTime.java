package io.curvefs.client.activity;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.time.Duration;
import java.util.function.LongSupplier;

/** Measures how long one thread waits for file locks that other owners hold. Thread-safe. */
final class LockWaitTime {
  /** Denied attempts on one file that are at most this far apart count as one wait. */
  private static final long POLL_NANOS_MAX = Duration.ofMillis(1500).toNanos();

  /** The blocking requests. */
  final BusyTime blocked = new BusyTime();

  @GuardedBy("this")
  private long polledNanos;

  /** The file of the last denied attempt; 0 if there was none. */
  @GuardedBy("this")
  private long deniedInode;

  @GuardedBy("this")
  private long deniedNanos;

  synchronized void denied(long inode, long now) {
    if (inode == deniedInode && now - deniedNanos <= POLL_NANOS_MAX) {
      polledNanos += now - deniedNanos;
    }
    deniedInode = inode;
    deniedNanos = now;
  }

  synchronized double seconds(LongSupplier nanoTime) {
    return blocked.seconds(nanoTime) + (double) polledNanos / 1e9;
  }
}
