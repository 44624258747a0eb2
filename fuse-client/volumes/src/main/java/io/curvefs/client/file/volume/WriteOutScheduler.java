package io.curvefs.client.file.volume;

import io.curvefs.client.file.DirtyDataRetryPolicy;
import java.time.Duration;
import java.util.concurrent.Executor;
import java.util.function.LongSupplier;

/**
 * Decides when the data of one file is written out and committed in the background, and runs at
 * most one such task at a time. Guarded by the monitor of the {@link UncommittedVolumeWrites} that
 * owns it.
 */
final class WriteOutScheduler {
  /** Number of dirty pages that triggers a background write-out: 8 MiB. */
  private static final int SEND_PAGES = (8 << 20) / DirtyPages.PAGE_BYTES;

  private final Executor background;
  private final LongSupplier nanoTime;
  private final Runnable task;
  private final DirtyDataRetryPolicy retry;
  private long firstWriteNanos;
  private boolean isRunning;

  /** Whether a commit is due because the data is old or its memory is needed. */
  private boolean commitDue;

  /**
   * @param task writes out or commits until {@link #shouldContinue} returns false
   */
  WriteOutScheduler(Executor background, LongSupplier nanoTime, Runnable task) {
    this.background = background;
    this.nanoTime = nanoTime;
    this.task = task;
    this.retry = new DirtyDataRetryPolicy(nanoTime);
  }

  void onFirstWrite() {
    firstWriteNanos = nanoTime.getAsLong();
  }

  void onBuffered(int bufferedPages) {
    if (bufferedPages >= SEND_PAGES) {
      start();
    }
  }

  void requestCommit() {
    commitDue = true;
    start();
  }

  /** Requests a commit if the dirty data has reached the given age or a retry is due. */
  void commitIfOlderThan(Duration age) {
    if (nanoTime.getAsLong() - firstWriteNanos >= age.toNanos() || retry.isDue()) {
      requestCommit();
    }
  }

  private void start() {
    if (!isRunning && !retry.isPaused()) {
      isRunning = true;
      background.execute(task);
    }
  }

  boolean takeCommitDue() {
    boolean due = commitDue;
    commitDue = false;
    return due;
  }

  /**
   * Returns whether the task has more to do. It ends at a failure, which {@link #commitIfOlderThan}
   * retries.
   */
  boolean shouldContinue(boolean succeeded, int bufferedPages) {
    isRunning = succeeded && (commitDue || bufferedPages >= SEND_PAGES);
    return isRunning;
  }

  void onFailed() {
    retry.failed();
  }

  void onCommitted() {
    retry.reset();
    firstWriteNanos = nanoTime.getAsLong();
    commitDue = false;
  }

  void onDropped() {
    retry.reset();
  }
}
