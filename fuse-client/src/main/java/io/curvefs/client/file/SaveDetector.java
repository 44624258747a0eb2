package io.curvefs.client.file;

import java.time.Duration;

/**
 * Detects that a program is saving a checkpoint: much data is written without a pause. The program
 * is stalled meanwhile, so background work leaves the disk and the processors to it. Not
 * thread-safe.
 */
public final class SaveDetector {
  static final Duration PAUSE = Duration.ofMillis(250);

  private final long bytesMin;
  private final long durationNanosMax;
  private long runBytes;
  private long beganNanos;
  private long lastNanos;

  /**
   * @param bytesMin the amount at which a run of writes becomes a save
   * @param durationMax the age at which the run stops counting as one
   */
  public SaveDetector(long bytesMin, Duration durationMax) {
    this.bytesMin = bytesMin;
    this.durationNanosMax = durationMax.toNanos();
  }

  public void onWritten(int bytes, long nowNanos) {
    if (runBytes == 0 || nowNanos - lastNanos >= PAUSE.toNanos()) {
      runBytes = 0;
      beganNanos = nowNanos;
    }
    runBytes += bytes;
    lastNanos = nowNanos;
  }

  /** Returns how long the save lasts if no more data arrives; 0 if there is none. */
  public long remainingNanos(long nowNanos) {
    long untilPause = PAUSE.toNanos() - (nowNanos - lastNanos);
    long untilLimit = durationNanosMax - (nowNanos - beganNanos);
    return runBytes < bytesMin ? 0 : Math.max(0, Math.min(untilPause, untilLimit));
  }
}
