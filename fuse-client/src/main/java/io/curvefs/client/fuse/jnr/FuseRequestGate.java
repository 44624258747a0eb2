package io.curvefs.client.fuse.jnr;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.runtime.libc.NativeThreads;
import java.time.Duration;
import java.util.HashSet;
import java.util.Set;
import java.util.function.BooleanSupplier;

/**
 * Stops the request threads between two requests. While the gate is closed, new requests stay in
 * the kernel's queue. Thread-safe.
 */
final class FuseRequestGate {
  private static final long POLL_MILLIS = 2;

  @GuardedBy("this")
  private final Set<RequestReader> readers = new HashSet<>();

  @GuardedBy("this")
  private int parked;

  /** The requests that must end before the gate can close, and wait for other requests. */
  @GuardedBy("this")
  private int dependents;

  /** Written under the lock. */
  private volatile boolean isClosed;

  /** Written under the lock. */
  private volatile boolean isWaking;

  /** One request thread. */
  final class RequestReader implements AutoCloseable {
    private final long thread = NativeThreads.currentId();
    private volatile boolean isReading;

    /** Blocks while the gate is closed. */
    void pass() throws InterruptedException {
      if (isClosed) {
        park();
      }
    }

    /** Passes the gate in order to read a request. */
    void beforeRead() throws InterruptedException {
      pass();
      isReading = true;
    }

    /** Called after the read, so that the request's handler is not interrupted. */
    void afterRead() {
      isReading = false;
      if (isClosed || isWaking) {
        awaitSignalsSent();
      }
    }

    @Override
    public void close() {
      synchronized (FuseRequestGate.this) {
        readers.remove(this);
      }
    }
  }

  /** Registers the calling thread. */
  synchronized RequestReader register() {
    RequestReader reader = new RequestReader();
    readers.add(reader);
    return reader;
  }

  private synchronized void park() throws InterruptedException {
    parked++;
    try {
      while (isClosed && dependents == 0) {
        wait();
      }
    } finally {
      parked--;
    }
  }

  /** Lets the gate close while the calling thread waits within a request. */
  synchronized void beginIdle() {
    parked++;
  }

  /** Ends {@link #beginIdle}. Blocks while the gate is closed. */
  synchronized void endIdle() throws InterruptedException {
    parked--;
    park();
  }

  /** While the sum is positive, a closing gate lets requests pass. */
  synchronized void addDependents(int more) {
    dependents += more;
    notifyAll();
  }

  private synchronized void awaitSignalsSent() {
    // They are sent under the lock.
  }

  /**
   * Closes the gate, and waits until every thread has finished its request and a condition holds.
   *
   * @return false after the timeout; the gate is then open again
   */
  synchronized boolean close(BooleanSupplier isDrained, Duration timeout)
      throws InterruptedException {
    long deadline = System.nanoTime() + timeout.toNanos();
    isClosed = true;
    while (parked < readers.size() || !isDrained.getAsBoolean()) {
      if (System.nanoTime() - deadline > 0) {
        open();
        return false;
      }
      wakeReaders();
      wait(POLL_MILLIS);
    }
    return true;
  }

  /** Makes the threads that wait for a request return from their read with EINTR. */
  synchronized void wakeReaders() {
    isWaking = true;
    for (RequestReader reader : readers) {
      if (reader.isReading) {
        NativeThreads.interruptSystemCall(reader.thread);
      }
    }
    isWaking = false;
  }

  synchronized void open() {
    isClosed = false;
    notifyAll();
  }
}
