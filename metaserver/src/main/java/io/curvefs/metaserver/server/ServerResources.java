package io.curvefs.metaserver.server;

import io.curvefs.runtime.time.Scheduler;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.concurrent.ExecutorService;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** What a metaserver has opened, which it closes in reverse order. Used by one thread at a time. */
final class ServerResources implements AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(ServerResources.class);

  /** Maximum number of requests queued for each thread pool. Clients retry further ones. */
  private static final int POOL_QUEUE_MAX = 1024;

  private final Scheduler scheduler;
  private final Deque<AutoCloseable> open = new ArrayDeque<>();

  ServerResources(Scheduler scheduler) {
    this.scheduler = scheduler;
  }

  <T extends AutoCloseable> T add(T resource) {
    open.push(resource);
    return resource;
  }

  <T extends ExecutorService> T add(T threads) {
    open.push(threads::shutdownNow);
    return threads;
  }

  ExecutorService newPool(String name, int threads) {
    return add(scheduler.newPool(name, threads, POOL_QUEUE_MAX));
  }

  @Override
  public void close() {
    while (!open.isEmpty()) {
      AutoCloseable next = open.pop();
      try {
        next.close();
      } catch (Exception e) { // continue closing the remaining resources
        log.warn("closing {} failed", next, e);
      }
    }
  }
}
