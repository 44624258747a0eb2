package io.curvefs.cache.disk;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.cache.disk.MountHeartbeatFile.PeerMounts;
import io.curvefs.cache.queue.AbandonableCallRunner;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.channels.ClosedByInterruptException;
import java.time.Duration;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.ReentrantLock;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps this process's index of a cache directory current. Scans at startup, then writes a
 * heartbeat every few seconds and rescans while other processes share the directory. Every process
 * thus indexes and can evict all blocks, so nothing needs to be taken over when one dies.
 * Thread-safe.
 *
 * <p>With a million blocks, one thread's initial scan takes 11 to 16 s ({@code MillionBlocksTest}),
 * and the statistics of an idle process can lag by three minutes.
 */
final class CacheIndexRefresher implements AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(CacheIndexRefresher.class);
  private static final Duration PERIOD = Duration.ofSeconds(5);
  private static final Duration STOP_TIMEOUT = Duration.ofSeconds(5);

  /**
   * The pause between scans is this multiple of the scan's duration, because there may be millions
   * of files.
   */
  private static final int SCAN_PAUSE_FACTOR = 10;

  /**
   * Names that a periodic rescan lists. The limits do not depend on it, because a process that
   * writes also rescans the whole directory; see {@link CacheDirectoryLimits#isScanDue}.
   */
  private static final int NAMES_PER_PERIOD = 32_768;

  /**
   * Interval at which a thread waiting for another thread's scan checks whether that scan is hung.
   */
  private static final long HANG_CHECK_MILLIS = 100;

  /**
   * Used when the heartbeat fails: assumes another process, with time 0 so that no subdirectory
   * counts as settled.
   */
  private static final PeerMounts UNKNOWN = new PeerMounts(1, 0, 0, 0);

  private final CacheDirectory directory;
  private final DiskCacheIndex index;
  private final CacheDirectoryScanner scanner;
  private final CacheFileWriter writer;
  private final CacheDirectoryLimits limits;
  private final DiskHangDetector hangDetector;
  private final Runnable onError;
  private final Thread scanThread;

  /**
   * A separate thread, because scans, evictions and fsyncs may take minutes. Without heartbeats,
   * other processes would consider this one gone and evict data that fits its limit.
   */
  private final Thread heartbeatThread;

  private final CountDownLatch complete = new CountDownLatch(1);

  private final Semaphore refreshRequests = new Semaphore(0);

  /** Whether other processes may have made changes since the last scan. */
  private final AtomicBoolean rescanNeeded = new AtomicBoolean(true);

  /** Held while scanning or trimming. */
  private final ReentrantLock scanLock = new ReentrantLock();

  /** The current or most recent holder of the scan lock. */
  private volatile @Nullable Thread scanLockHolder;

  @GuardedBy("scanLock")
  private boolean failing;

  @GuardedBy("scanLock")
  private final UnmountedCacheEvictor unmounted;

  /** Used only by the heartbeat thread. */
  private long savedLastUseMillis;

  /**
   * @param onError called for each failed scan
   */
  CacheIndexRefresher(
      CacheDirectory directory,
      DiskCacheIndex index,
      CacheDirectoryScanner scanner,
      CacheFileWriter writer,
      CacheDirectoryLimits limits,
      DiskHangDetector hangDetector,
      Runnable onError) {
    this.directory = directory;
    this.index = index;
    this.scanner = scanner;
    this.writer = writer;
    this.limits = limits;
    this.hangDetector = hangDetector;
    this.onError = onError;
    this.unmounted = new UnmountedCacheEvictor(directory.root(), limits, hangDetector);
    this.scanThread = AbandonableCallRunner.daemon("curvefs-cache-watch", this::watch);
    this.heartbeatThread =
        AbandonableCallRunner.daemon("curvefs-cache-presence", this::heartbeatLoop);
  }

  void start() {
    scanThread.start();
    heartbeatThread.start();
  }

  private void watch() {
    try {
      long next = System.nanoTime();
      while (true) {
        long begun = System.nanoTime();
        if (begun - next >= 0) {
          refresh(NAMES_PER_PERIOD);
          next = System.nanoTime() + SCAN_PAUSE_FACTOR * (System.nanoTime() - begun);
        } else {
          trim();
        }
        completeCopies();
        limits.warnIfFileLimitWastesSpace();
        if (refreshRequests.tryAcquire(PERIOD.toNanos(), TimeUnit.NANOSECONDS)) {
          refreshRequests.drainPermits();
          refresh();
        }
      }
    } catch (InterruptedException e) {
      // closed
    }
  }

  private void completeCopies() {
    try {
      writer.completeCopies();
    } catch (IOException e) {
      onError.run(); // retried in the next period
    }
  }

  private void heartbeatLoop() {
    try {
      while (true) {
        TimeUnit.NANOSECONDS.sleep(PERIOD.toNanos());
        heartbeat();
        saveLastUse();
      }
    } catch (InterruptedException e) {
      saveLastUse();
      leave();
    }
  }

  private void saveLastUse() {
    long millis = index.lastUseMillis();
    try {
      if (millis != savedLastUseMillis) {
        hangDetector.run(null, () -> directory.saveLastUse(millis));
        savedLastUseMillis = millis;
      }
    } catch (IOException e) {
      // Retried with the next heartbeat.
    }
  }

  private void leave() {
    try {
      directory.heartbeatFile().leave();
    } catch (IOException e) {
      // The missing heartbeats have the same effect.
    }
  }

  /**
   * Writes a heartbeat. If that fails, as on a full or read-only disk, assumes that another process
   * is present.
   */
  @CanIgnoreReturnValue
  private PeerMounts heartbeat() {
    PeerMounts others = UNKNOWN;
    try {
      others = hangDetector.call(() -> directory.heartbeatFile().heartbeat(limits.ownBytesMax()));
      limits.setOthers(others);
    } catch (IOException e) {
      // See above.
    }
    if (others.count() > 0) {
      rescanNeeded.set(true);
    }
    return others;
  }

  /** Evicts between scans, to free disk space that other programs need. */
  private void trim() {
    scanLock.lock();
    try {
      scanLockHolder = Thread.currentThread();
      writer.trim();
    } catch (InterruptedIOException | ClosedByInterruptException e) {
      Thread.currentThread().interrupt();
    } catch (IOException e) {
      onError.run();
    } finally {
      scanLock.unlock();
    }
  }

  /** Makes the scan thread call {@link #refresh()}. */
  void refreshInBackground() {
    refreshRequests.release();
  }

  /** Scans the whole directory now. */
  void refresh() {
    refresh(Integer.MAX_VALUE);
  }

  private void refresh(int namesMax) {
    scanLock.lock();
    try {
      scanLockHolder = Thread.currentThread();
      PeerMounts others = heartbeat();
      // keep scanning until the other processes have left
      if (rescanNeeded.getAndSet(others.count() > 0)) {
        scanNow(others.nowMillis(), namesMax);
      }
      unmounted.makeRoom(others.nowMillis());
      writer.trim();
      complete.countDown();
      failing = false;
    } catch (InterruptedIOException | ClosedByInterruptException e) {
      Thread.currentThread().interrupt();
    } catch (IOException e) {
      onError.run();
      if (!failing) {
        log.warn(
            "cannot scan {}; its cached blocks are still served, and the scan will be retried: {}",
            directory.root(),
            e.toString());
      }
      failing = true;
    } finally {
      scanLock.unlock();
    }
  }

  private void scanNow(long nowMillis, int namesMax) throws IOException {
    try {
      if (!scanner.scan(nowMillis, namesMax)) {
        rescanNeeded.set(true);
      }
    } catch (Throwable e) {
      rescanNeeded.set(true);
      throw e;
    }
  }

  /**
   * Scans after any running scan has finished. Returns without scanning if the running scan is hung
   * on disk I/O.
   */
  void refreshUnlessHung() {
    try {
      while (!scanLock.tryLock(HANG_CHECK_MILLIS, TimeUnit.MILLISECONDS)) {
        Thread other = scanLockHolder;
        if (other != null && hangDetector.isStuck(other)) {
          return;
        }
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      return;
    }
    try {
      refresh();
    } finally {
      scanLock.unlock();
    }
  }

  /** Returns whether the initial scan has found all blocks left by earlier processes. */
  boolean isComplete() {
    return complete.getCount() == 0;
  }

  /** Waits for the initial scan; returns false on timeout. */
  boolean awaitComplete(Duration waitMax) throws InterruptedException {
    return complete.await(waitMax.toMillis(), TimeUnit.MILLISECONDS);
  }

  /**
   * Waits for the current scan, unless the disk hangs, and then signals to the other processes that
   * this one has left.
   */
  @Override
  public void close() {
    stopThread(scanThread);
    stopThread(heartbeatThread);
  }

  private static void stopThread(Thread thread) {
    thread.interrupt();
    try {
      thread.join(STOP_TIMEOUT.toMillis());
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }
}
