package io.curvefs.cache.disk;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.cache.queue.OwnThread;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.channels.ClosedByInterruptException;
import java.time.Duration;
import java.util.concurrent.CountDownLatch;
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
 */
final class DirectoryWatch implements AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(DirectoryWatch.class);
  private static final Duration PERIOD = Duration.ofSeconds(5);
  private static final Duration STOP_MAX = Duration.ofSeconds(5);

  /**
   * The pause between scans is this multiple of the scan's duration, because there may be millions
   * of files.
   */
  private static final int REST_FACTOR = 10;

  /**
   * Interval at which a thread waiting for another thread's scan checks whether that scan is hung.
   */
  private static final long ASK_MILLIS = 100;

  /**
   * Used when the heartbeat fails: assumes another process, with time 0 so that no subdirectory
   * counts as settled.
   */
  private static final Presence.Others UNKNOWN = new Presence.Others(1, 0, 0, 0);

  private final CacheDirectory directory;
  private final DirectoryScan scan;
  private final BlockWriter writer;
  private final DirectoryRoom room;
  private final HangWatch hangs;
  private final Runnable onError;
  private final Thread watching;

  /**
   * A separate thread, because scans, evictions and fsyncs may take minutes. Without heartbeats,
   * other processes would consider this one gone and evict data that fits its limit.
   */
  private final Thread announcing;

  private final CountDownLatch complete = new CountDownLatch(1);

  /** Whether other processes may have made changes since the last scan. */
  private final AtomicBoolean unseen = new AtomicBoolean(true);

  /** Held while scanning or trimming. */
  private final ReentrantLock looking = new ReentrantLock();

  /** The current or most recent holder of the scan lock. */
  private volatile @Nullable Thread looker;

  @GuardedBy("looking")
  private boolean failing;

  /**
   * Creates a monitor.
   *
   * @param onError called for each failed scan
   */
  DirectoryWatch(
      CacheDirectory directory,
      DirectoryScan scan,
      BlockWriter writer,
      DirectoryRoom room,
      HangWatch hangs,
      Runnable onError) {
    this.directory = directory;
    this.scan = scan;
    this.writer = writer;
    this.room = room;
    this.hangs = hangs;
    this.onError = onError;
    this.watching = OwnThread.daemon("curvefs-cache-watch", this::watch);
    this.announcing = OwnThread.daemon("curvefs-cache-presence", this::keepAnnouncing);
  }

  void start() {
    watching.start();
    announcing.start();
  }

  private void watch() {
    try {
      long next = System.nanoTime();
      while (true) {
        long begun = System.nanoTime();
        if (begun - next >= 0) {
          look();
          next = System.nanoTime() + REST_FACTOR * (System.nanoTime() - begun);
        } else {
          trim();
        }
        completeCopies();
        TimeUnit.NANOSECONDS.sleep(PERIOD.toNanos());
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

  private void keepAnnouncing() {
    try {
      while (true) {
        TimeUnit.NANOSECONDS.sleep(PERIOD.toNanos());
        announce();
      }
    } catch (InterruptedException e) {
      leave();
    }
  }

  private void leave() {
    try {
      directory.presence().leave();
    } catch (IOException e) {
      // The missing heartbeats have the same effect.
    }
  }

  /**
   * Writes a heartbeat. If that fails, as on a full or read-only disk, assumes that another process
   * is present.
   */
  @CanIgnoreReturnValue
  private Presence.Others announce() {
    Presence.Others others = UNKNOWN;
    try {
      others = hangs.call(() -> directory.presence().announce(room.ownBytesMax()));
      room.setOthers(others);
    } catch (IOException e) {
      // See above.
    }
    if (others.count() > 0) {
      unseen.set(true);
    }
    return others;
  }

  /** Evicts between scans, to free disk space that other programs need. */
  private void trim() {
    looking.lock();
    try {
      looker = Thread.currentThread();
      writer.trim();
    } catch (InterruptedIOException | ClosedByInterruptException e) {
      Thread.currentThread().interrupt();
    } catch (IOException e) {
      onError.run();
    } finally {
      looking.unlock();
    }
  }

  /** Scans now. */
  void look() {
    looking.lock();
    try {
      looker = Thread.currentThread();
      Presence.Others others = announce();
      // keep scanning until the other processes have left
      if (unseen.getAndSet(others.count() > 0)) {
        scanNow(others.nowMillis());
      }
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
      looking.unlock();
    }
  }

  private void scanNow(long nowMillis) throws IOException {
    try {
      scan.look(nowMillis);
    } catch (Throwable e) {
      unseen.set(true);
      throw e;
    }
  }

  /**
   * Scans after any running scan has finished. Returns without scanning if the running scan is hung
   * on disk I/O.
   */
  void lookUnlessStuck() {
    try {
      while (!looking.tryLock(ASK_MILLIS, TimeUnit.MILLISECONDS)) {
        Thread other = looker;
        if (other != null && hangs.isStuck(other)) {
          return;
        }
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      return;
    }
    try {
      look();
    } finally {
      looking.unlock();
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
    end(watching);
    end(announcing);
  }

  private static void end(Thread thread) {
    thread.interrupt();
    try {
      thread.join(STOP_MAX.toMillis());
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }
}
