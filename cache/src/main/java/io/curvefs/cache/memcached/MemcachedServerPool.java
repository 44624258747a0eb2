package io.curvefs.cache.memcached;

import static java.util.stream.Collectors.joining;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.cache.queue.AbandonableCallRunner;
import io.curvefs.runtime.time.PoolSize;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.jspecify.annotations.Nullable;

/**
 * The configured memcached servers, the hash ring that maps blocks to them, and the threads that
 * manage their connections.
 */
final class MemcachedServerPool implements AutoCloseable {
  private static final int THREADS = Math.max(4, MemcachedReactors.THREADS);
  private static final long CLOSE_SECONDS_MAX = 5;
  private static final long AWAIT_MILLIS = 10;

  private final MemcachedOptions options;
  private final ScheduledThreadPoolExecutor background;
  private final MemcachedReactors reactors = new MemcachedReactors();
  private volatile List<MemcachedNode> all = List.of();
  private volatile HashRing<MemcachedNode> ring = HashRing.of(all, MemcachedNode::weight);

  /** The servers in use that run on this host. */
  private final Set<MemcachedNode> local = ConcurrentHashMap.newKeySet();

  @GuardedBy("this")
  private final Map<WeightedMemcachedAddress, MemcachedNode> nodes = new LinkedHashMap<>();

  @GuardedBy("this")
  private boolean closed;

  MemcachedServerPool(MemcachedOptions options) {
    this.options = options;
    this.background =
        new ScheduledThreadPoolExecutor(
            PoolSize.of(THREADS), work -> AbandonableCallRunner.daemon("curvefs-memcached", work));
    background.setRemoveOnCancelPolicy(true);
  }

  /** Replaces the set of servers. Returns after one connection attempt to each new server. */
  void setServers(Set<WeightedMemcachedAddress> servers) {
    CompletableFuture<?>[] tried = change(servers).toArray(CompletableFuture[]::new);
    Duration waitMax = options.connectTimeout().plus(options.idleTimeout()).multipliedBy(2);
    try {
      CompletableFuture.allOf(tried).get(waitMax.toMillis(), TimeUnit.MILLISECONDS);
    } catch (TimeoutException e) {
      // The attempts continue in the background; each server stays out of service until one
      // succeeds.
    } catch (ExecutionException e) {
      throw new AssertionError("a first try does not fail", e);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  private synchronized List<CompletableFuture<@Nullable Void>> change(
      Set<WeightedMemcachedAddress> servers) {
    List<CompletableFuture<@Nullable Void>> started = new ArrayList<>();
    if (closed) {
      return started;
    }
    if (!servers.isEmpty()) {
      // so that a reader that detects a failure need not start a thread
      background.prestartAllCoreThreads();
    }
    for (WeightedMemcachedAddress server : servers) {
      if (!nodes.containsKey(server)) {
        MemcachedNode node = new MemcachedNode(server, options, reactors, background);
        nodes.put(server, node);
        started.add(node.start());
        started.add(CompletableFuture.runAsync(() -> locate(server, node), background));
      }
    }
    List<MemcachedNode> unused = new ArrayList<>();
    nodes
        .entrySet()
        .removeIf(entry -> !servers.contains(entry.getKey()) && unused.add(entry.getValue()));
    all = List.copyOf(nodes.values());
    ring = HashRing.of(all, MemcachedNode::weight);
    unused.forEach(local::remove);
    unused.forEach(MemcachedNode::retire);
    return started;
  }

  private void locate(WeightedMemcachedAddress server, MemcachedNode node) {
    if (server.isOnThisHost()) {
      synchronized (this) {
        if (all.contains(node)) {
          local.add(node);
        }
      }
    }
  }

  /** Whether the server that {@link #find} returns runs on this host. */
  boolean isLocal(long hash) {
    MemcachedNode node = local.isEmpty() ? null : find(hash);
    return node != null && local.contains(node);
  }

  /** Returns all servers, in service or not. */
  List<MemcachedNode> all() {
    return all;
  }

  /**
   * Returns the first server in service at or after a ring position; null if none is in service.
   */
  @Nullable MemcachedNode find(long hash) {
    return ring.find(hash, MemcachedNode::isInService);
  }

  /**
   * Like {@link #find}, but throws an explanatory exception instead of returning null.
   *
   * @throws IOException if no server is in service
   */
  MemcachedNode require(long hash) throws IOException {
    MemcachedNode node = find(hash);
    if (node == null) {
      List<MemcachedNode> asked = all;
      throw new IOException(
          asked.isEmpty()
              ? "no memcached servers are bound to this file system"
              : "none of the memcached servers responds: "
                  + asked.stream().map(MemcachedNode::toString).sorted().collect(joining(", ")));
    }
    return node;
  }

  /**
   * Like {@link #require}, but if no server is in service, waits for those that failed recently.
   * The timeout runs from the failure, so an outage causes only one wait.
   */
  MemcachedNode await(long hash) throws IOException {
    MemcachedNode node = find(hash);
    while (node == null && isOneLikelyBackSoon()) {
      try {
        Thread.sleep(AWAIT_MILLIS);
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
        throw new InterruptedIOException("interrupted while waiting for the memcached servers");
      }
      node = find(hash);
    }
    return node == null ? require(hash) : node;
  }

  private boolean isOneLikelyBackSoon() {
    long now = System.nanoTime();
    return all.stream().anyMatch(node -> node.isLikelyBackSoon(now));
  }

  /** Disconnects from all servers permanently. */
  @Override
  public void close() {
    synchronized (this) {
      change(Set.of());
      closed = true;
    }
    background.shutdown();
    reactors.close();
    try {
      background.awaitTermination(CLOSE_SECONDS_MAX, TimeUnit.SECONDS);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }
}
