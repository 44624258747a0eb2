package io.curvefs.runtime.rpc;

import io.netty.util.concurrent.EventExecutor;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Queue;
import java.util.concurrent.TimeUnit;

/**
 * The reads and mutations that one I/O thread has received and not yet started. They run in time
 * slices, between which the thread reads its sockets, so a backlog builds up here and not in front
 * of the heartbeats in the sockets. Confined to that thread.
 */
final class RequestQueue {
  static final int CAPACITY = 4096;
  private static final Duration TIME_SLICE = Duration.ofMillis(10);

  private final EventExecutor thread;
  private final Queue<Runnable> waiting = new ArrayDeque<>();
  private boolean isScheduled;

  RequestQueue(EventExecutor thread) {
    this.thread = thread;
  }

  /** Queues a request, or returns false if the queue is full. */
  boolean offer(Runnable request) {
    if (waiting.size() >= CAPACITY) {
      return false;
    }
    waiting.add(request);
    if (!isScheduled) {
      isScheduled = true;
      thread.execute(this::runTimeSlice);
    }
    return true;
  }

  private void runTimeSlice() {
    Deadline end = Deadline.in(TIME_SLICE);
    try {
      do {
        waiting.remove().run();
      } while (!waiting.isEmpty() && !end.hasPassed());
    } finally {
      isScheduled = !waiting.isEmpty();
      if (isScheduled) {
        // Unlike execute(), this lets Netty poll the sockets first.
        thread.schedule(this::runTimeSlice, 0, TimeUnit.NANOSECONDS);
      }
    }
  }
}
