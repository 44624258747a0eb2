package io.curvefs.space.device.flush;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.io.IOException;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.ReentrantLock;
import org.jspecify.annotations.Nullable;

/**
 * Runs one flush at a time. Callers that arrive during a flush share the next one, which starts
 * after their writes. Serializing also ensures that no failure is missed: every later flush sees
 * the epoch that the failure incremented.
 */
public final class FlushCoalescer {

  /** One flush of the device. */
  @FunctionalInterface
  public interface FlushAction {
    /** Flushes the device, within the operation timeout. */
    void run() throws IOException;
  }

  /** A running or pending flush, and its outcome. */
  private static final class SharedFlush {
    private boolean done;
    private @Nullable IOException failure;
  }

  private final ReentrantLock lock = new ReentrantLock();
  private final Condition ended = lock.newCondition();

  @GuardedBy("lock")
  private @Nullable SharedFlush next;

  @GuardedBy("lock")
  private boolean running;

  /** Flushes, or waits for a flush that began after this call. */
  public void flush(FlushAction flush) throws IOException {
    lock.lock();
    try {
      SharedFlush mine = next == null ? new SharedFlush() : next;
      next = mine;
      while (running && !mine.done) {
        ended.awaitUninterruptibly();
      }
      if (!mine.done) {
        run(mine, flush);
      }
      if (mine.failure != null) {
        throw new IOException(mine.failure.getMessage(), mine.failure);
      }
    } finally {
      lock.unlock();
    }
  }

  @GuardedBy("lock")
  private void run(SharedFlush turn, FlushAction flush) {
    running = true;
    next = null;
    IOException failure = null;
    lock.unlock();
    try {
      flush.run();
    } catch (IOException e) {
      failure = e;
    } catch (RuntimeException e) {
      failure = new IOException("a flush failed unexpectedly: " + e, e);
    } finally {
      lock.lock();
      turn.failure = failure;
      turn.done = true;
      running = false;
      ended.signalAll();
    }
  }
}
