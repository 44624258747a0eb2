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
 * Keeps this process's view of one directory true: looks through it at start, then announces this
 * process every few seconds and, when others are there too, looks what they have changed. So every
 * process knows of all blocks and evicts for all of them; when one dies, there is nothing to take
 * over. Thread-safe.
 */
final class DirectoryWatch implements AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(DirectoryWatch.class);
  private static final Duration PERIOD = Duration.ofSeconds(5);
  private static final Duration STOP_MAX = Duration.ofSeconds(5);

  /** Between looks it rests so many times as long as one takes: there may be millions of files. */
  private static final int REST_FACTOR = 10;

  /** So often who waits for another one's look asks whether that is stuck. */
  private static final long ASK_MILLIS = 100;

  /** At no time that any change could be before. */
  private static final Presence.Others UNKNOWN = new Presence.Others(1, 0, 0, 0);

  private final CacheDirectory directory;
  private final DirectoryScan scan;
  private final BlockWriter writer;
  private final DirectoryRoom room;
  private final HangWatch hangs;
  private final Runnable onError;
  private final Thread watching;

  /**
   * Apart from the other: a look, evictions and what brings a file to the device may take minutes.
   * Others would take this process for gone, and evict what it has room for.
   */
  private final Thread announcing;

  private final CountDownLatch complete = new CountDownLatch(1);

  /** Whether others may have changed what no look has seen. */
  private final AtomicBoolean unseen = new AtomicBoolean(true);

  /** Held by who looks or trims. */
  private final ReentrantLock looking = new ReentrantLock();

  /** Who has it, or had it last. */
  private volatile @Nullable Thread looker;

  @GuardedBy("looking")
  private boolean failing;

  /**
   * @param onError told of each look that fails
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
      onError.run(); // and once more in a while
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
      // It falls silent, which says the same.
    }
  }

  /** On a disk that is full or read-only nothing is announced; somebody may be there then. */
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

  /** Between looks: what other programs need of the disk is freed. */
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

  /** Looks now. */
  void look() {
    looking.lock();
    try {
      looker = Thread.currentThread();
      Presence.Others others = announce();
      if (unseen.getAndSet(others.count() > 0)) { // until they have left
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

  /** Looks now, once nobody else does; not at all if one who does is stuck in the disk. */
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

  /** Whether all blocks of earlier processes have been found. */
  boolean isComplete() {
    return complete.getCount() == 0;
  }

  /** Waits for that; false if it takes too long. */
  boolean awaitComplete(Duration waitMax) throws InterruptedException {
    return complete.await(waitMax.toMillis(), TimeUnit.MILLISECONDS);
  }

  /** Waits for the last look, but not for a disk that hangs. Then the others are told. */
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
