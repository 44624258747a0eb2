package io.curvefs.cache.tier;

import io.curvefs.cache.NotCachedException;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.page.PagedBytes;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Coalesces concurrent loads of a block: the first caller loads, and later callers wait and share
 * its result or exception. If the load is cancelled, or its thread is interrupted or hangs, one of
 * the waiters takes over the load. Thread-safe.
 */
final class SingleFlight {
  interface BlockLoader {
    PagedBytes load() throws IOException;
  }

  /** Interval at which a waiter checks whether the loading thread is hung. */
  private static final long HANG_CHECK_MILLIS = 250;

  private static final class InFlightLoad {
    final Thread loadingThread = Thread.currentThread();

    /** Completes with null if a waiter must take over the load. */
    final CompletableFuture<@Nullable PagedBytes> outcome = new CompletableFuture<>();

    /**
     * Number of waiters. Incremented only inside the map's compute, so never after the load was
     * removed from the map.
     */
    volatile int waiters;
  }

  private final Predicate<Thread> stuck;
  private final ConcurrentMap<SliceBlockId, InFlightLoad> flights = new ConcurrentHashMap<>();

  /**
   * @param stuck tests whether a loading thread is hung; the load is then retried on another
   *     thread, which bypasses the hung resource
   */
  SingleFlight(Predicate<Thread> stuck) {
    this.stuck = stuck;
  }

  /** Returns the content with a reference for the caller, loaded by this thread or another one. */
  PagedBytes load(SliceBlockId id, BlockLoader loader) throws IOException {
    while (true) {
      InFlightLoad mine = new InFlightLoad();
      InFlightLoad flight = flights.compute(id, (key, current) -> joinOrStart(current, mine));
      PagedBytes content = flight == mine ? runLoad(id, mine, loader) : await(id, flight);
      if (content != null) {
        return content;
      }
    }
  }

  boolean isLoading(SliceBlockId id) {
    return flights.containsKey(id);
  }

  /** Returns the number of threads waiting for another thread to load the block. */
  int waiters(SliceBlockId id) {
    InFlightLoad flight = flights.get(id);
    return flight == null ? 0 : flight.waiters;
  }

  @SuppressWarnings("NonAtomicVolatileUpdate")
  private static InFlightLoad joinOrStart(@Nullable InFlightLoad current, InFlightLoad mine) {
    if (current == null) {
      return mine;
    }
    current.waiters++; // no concurrent writer: the map runs one compute per key at a time
    return current;
  }

  private PagedBytes runLoad(SliceBlockId id, InFlightLoad flight, BlockLoader loader)
      throws IOException {
    PagedBytes content;
    try {
      content = loader.load();
    } catch (Throwable e) {
      flights.remove(id, flight);
      if (Thread.currentThread().isInterrupted()
          || e instanceof CancellationException
          || e instanceof NotCachedException) { // a waiter may have a source
        flight.outcome.complete(null);
      } else {
        flight.outcome.completeExceptionally(e);
      }
      throw e;
    }
    flights.remove(id, flight);
    for (int i = 0; i < flight.waiters; i++) {
      content.retain();
    }
    flight.outcome.complete(content);
    return content;
  }

  /**
   * Waits for another thread's load without a timeout, because loaders time out unless they hang.
   * Returns null if that thread was interrupted or is hung.
   */
  private @Nullable PagedBytes await(SliceBlockId id, InFlightLoad flight) throws IOException {
    try {
      while (true) {
        try {
          return flight.outcome.get(HANG_CHECK_MILLIS, TimeUnit.MILLISECONDS);
        } catch (TimeoutException e) {
          if (stuck.test(flight.loadingThread)) {
            flights.remove(id, flight);
            abandonWait(flight);
            return null;
          }
        }
      }
    } catch (ExecutionException e) {
      Throwable why = e.getCause();
      if (why instanceof IOException failure) {
        throw failure;
      }
      throw new IOException("loading failed: " + why, why);
    } catch (InterruptedException e) {
      abandonWait(flight);
      Thread.currentThread().interrupt();
      throw new InterruptedIOException("interrupted while waiting for a block");
    }
  }

  /** Releases the reference retained for this waiter once the load completes. */
  private static void abandonWait(InFlightLoad flight) {
    flight.outcome.thenAccept(SingleFlight::releaseIfPresent);
  }

  private static void releaseIfPresent(@Nullable PagedBytes content) {
    if (content != null) {
      content.release();
    }
  }
}
