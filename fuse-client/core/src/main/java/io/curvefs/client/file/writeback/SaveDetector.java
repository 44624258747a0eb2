package io.curvefs.client.file.writeback;

import java.time.Duration;

/**
 * Detects that a program is saving a checkpoint, which means that at least 64 MiB enter the journal
 * without a pause. The program is stalled until the save ends, so uploads leave the disk and the
 * CPUs to it. Only the beginning of a long run of writes counts as a save, which limits how long
 * uploads are delayed. Not thread-safe.
 */
final class SaveDetector {
  static final long BYTES_MIN = 64 << 20;
  static final Duration PAUSE = Duration.ofMillis(250);

  private final long durationNanosMax;
  private long runBytes;
  private long beganNanos;
  private long lastNanos;

  SaveDetector(Duration durationMax) {
    this.durationNanosMax = durationMax.toNanos();
  }

  void onJournaled(int bytes, long nowNanos) {
    if (runBytes == 0 || nowNanos - lastNanos >= PAUSE.toNanos()) {
      runBytes = 0;
      beganNanos = nowNanos;
    }
    runBytes += bytes;
    lastNanos = nowNanos;
  }

  /** Returns how long the save lasts if no more data arrives; 0 if there is none. */
  long remainingNanos(long nowNanos) {
    long untilPause = PAUSE.toNanos() - (nowNanos - lastNanos);
    long untilLimit = durationNanosMax - (nowNanos - beganNanos);
    return runBytes < BYTES_MIN ? 0 : Math.max(0, Math.min(untilPause, untilLimit));
  }
}
