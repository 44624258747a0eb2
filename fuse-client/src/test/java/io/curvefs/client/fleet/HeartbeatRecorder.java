package io.curvefs.client.fleet;

import com.google.protobuf.MessageLite;
import io.curvefs.proto.CoordinateRequest;
import java.time.Duration;

/** Measures the gaps between the heartbeats that one host hands to its transport. Thread-safe. */
final class HeartbeatRecorder {
  private long sentAt = System.nanoTime();
  private long longestGapNanos;

  /** Called with each request. A request for a session starts a new gap, and ends none. */
  void onRequest(MessageLite request) {
    if (request instanceof CoordinateRequest coordinate
        && (coordinate.hasHeartbeat() || coordinate.hasOpenSession())) {
      recordSent(coordinate.hasHeartbeat());
    }
  }

  private synchronized void recordSent(boolean isHeartbeat) {
    long now = System.nanoTime();
    if (isHeartbeat) {
      longestGapNanos = Math.max(longestGapNanos, now - sentAt);
    }
    sentAt = now;
  }

  /** Returns the longest gap since the previous call, including one that has not ended. */
  synchronized Duration takeLongestGap() {
    long nanos = Math.max(longestGapNanos, System.nanoTime() - sentAt);
    longestGapNanos = 0;
    return Duration.ofNanos(nanos);
  }
}
