package io.curvefs.cache.disk;

import java.io.InterruptedIOException;
import java.time.Duration;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;

/**
 * The progress of a cache directory's first listing. Until it ends, the directory's size is
 * unknown, so any write could exceed the limit. Thread-safe.
 */
final class InitialListing {
  /** A listing of up to this many files is short enough for any writer to wait for it. */
  static final int SHORT_FILES_MAX = 2048;

  private static final Duration WAIT_MAX = Duration.ofSeconds(30);

  private final CountDownLatch ended = new CountDownLatch(1);
  private final CountDownLatch endedOrLong = new CountDownLatch(1);
  private final AtomicLong files = new AtomicLong();

  void recordListed(int moreFiles) {
    if (files.addAndGet(moreFiles) > SHORT_FILES_MAX) {
      endedOrLong.countDown();
    }
  }

  /** Also called after a failure, so that one unreadable subdirectory does not stop all caching. */
  void end() {
    ended.countDown();
    endedOrLong.countDown();
  }

  boolean hasEnded() {
    return ended.getCount() == 0;
  }

  /**
   * Waits for a limited time and returns whether the listing has ended.
   *
   * @param evenIfLong false to give up as soon as the listing turns out to be long
   */
  boolean await(boolean evenIfLong) throws InterruptedIOException {
    CountDownLatch latch = evenIfLong ? ended : endedOrLong;
    Duration waitMax = evenIfLong ? WAIT_MAX : DiskHangDetector.OPERATION_TIMEOUT;
    try {
      if (latch.getCount() > 0 && !latch.await(waitMax.toMillis(), TimeUnit.MILLISECONDS)) {
        endedOrLong.countDown();
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new InterruptedIOException("interrupted while the disk cache was being listed");
    }
    return hasEnded();
  }
}
