package io.curvefs.cache.memcached;

import io.curvefs.cache.DownloadLeaseStatistics;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.queue.AbandonableCallRunner;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.LongAdder;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Leases that let one host download a block while the others wait for it to appear in memcached.
 *
 * <p>A lease is a counter on the block's server, created with {@code add}. It expires within {@link
 * #TTL_SECONDS} unless its holder renews it, so all leases of a dead host end together. Waiters
 * poll it with {@code incr}. Leases only save downloads: after any failure the caller goes to the
 * object store. Thread-safe.
 */
public final class DownloadLeases implements AutoCloseable {
  /** memcached's clock ticks once a second, so a lease lasts 2 to 3 s from its last renewal. */
  static final int TTL_SECONDS = 3;

  private static final Duration RENEW_INTERVAL = Duration.ofMillis(500);

  private static final Duration POLL_MIN = Duration.ofMillis(10);
  private static final Duration POLL_MAX = Duration.ofMillis(200);

  /** The pause between polls is the time waited so far, divided by this. */
  private static final int POLL_DIVISOR = 4;

  /**
   * A host that failed to store a block takes no lease for this long, so that no other host waits
   * for it.
   */
  private static final Duration STORE_RETRY = Duration.ofSeconds(10);

  /**
   * Time limits.
   *
   * @param holdMax how long a lease is renewed; a download that hangs is then taken over
   * @param waitMax how long one load waits for other hosts in total
   */
  public record Timeouts(Duration holdMax, Duration waitMax) {
    public static final Timeouts DEFAULTS =
        new Timeouts(Duration.ofSeconds(10), Duration.ofSeconds(20));

    /** The hosts of a site share one link. Repeating a slow download would only slow it more. */
    public static final Timeouts DISTANT =
        new Timeouts(Duration.ofSeconds(60), Duration.ofSeconds(120));
  }

  /** The result of {@link #claim}. */
  public sealed interface Claim permits Lease, NoLease {}

  /** Why the caller has no lease. */
  public enum NoLease implements Claim {
    /** Another host is downloading the block. */
    HELD_ELSEWHERE,
    /** The block has arrived in memcached since the caller missed it. */
    CACHED,
    /** The caller downloads the block without a lease. */
    UNAVAILABLE
  }

  private final MemcachedTier tier;
  private final Function<SliceBlockId, @Nullable MemcachedNode> serverOf;
  private final Function<SliceBlockId, String> keyOf;
  private final Timeouts timeouts;
  private final Set<Lease> held = ConcurrentHashMap.newKeySet();
  private final ScheduledThreadPoolExecutor renewer =
      new ScheduledThreadPoolExecutor(
          1, work -> AbandonableCallRunner.daemon("curvefs-download-leases", work));
  private final AtomicBoolean renewing = new AtomicBoolean();
  private volatile long pausedUntil = System.nanoTime();

  private final LongAdder acquired = new LongAdder();
  private final LongAdder waits = new LongAdder();
  private final LongAdder waitNanos = new LongAdder();
  private final LongAdder timedOut = new LongAdder();

  DownloadLeases(
      MemcachedTier tier,
      Function<SliceBlockId, @Nullable MemcachedNode> serverOf,
      Function<SliceBlockId, String> keyOf,
      Timeouts timeouts) {
    this.tier = tier;
    this.serverOf = serverOf;
    this.keyOf = keyOf;
    this.timeouts = timeouts;
    renewer.setRejectedExecutionHandler(new ThreadPoolExecutor.DiscardPolicy());
  }

  /** A lease that this host holds. Must be released. */
  public final class Lease implements Claim {
    private final MemcachedNode server;
    private final String key;
    private final long acquiredNanos = System.nanoTime();

    private Lease(MemcachedNode server, String key) {
      this.server = server;
      this.key = key;
    }

    /** Whether another host has asked for the block since the lease was taken. */
    boolean isAwaited() {
      String polls = ask(server, key, "incr " + key + " 0");
      return isCount(polls) && !polls.equals("0");
    }

    /** Releases the lease after an attempt to store the block. */
    public void finish(boolean succeeded) {
      if (!succeeded) {
        pausedUntil = System.nanoTime() + STORE_RETRY.toNanos();
      }
      release();
    }

    /** Lets the waiters go on. Idempotent. */
    public void release() {
      if (held.remove(this)) {
        String unused = ask(server, key, "delete " + key); // after a failure it expires
      }
    }
  }

  /** Whether a block that this host downloads now can be expected to reach memcached. */
  public boolean canStore(SliceBlockId id) {
    return serverOf.apply(id) != null && !isPaused();
  }

  private boolean isPaused() {
    return pausedUntil - System.nanoTime() > 0;
  }

  /** Tries to take the lease for a block that the caller is about to download and store. */
  public Claim claim(SliceBlockId id) {
    MemcachedNode server = serverOf.apply(id);
    if (server == null) {
      return NoLease.UNAVAILABLE;
    }
    if (isPaused()) {
      return observe(id);
    }
    String key = keyOf.apply(id);
    String answer = ask(server, key, "add %s 0 %d 1\r\n0".formatted(key, TTL_SECONDS));
    if (answer.equals("NOT_STORED")) {
      boolean unused = isHeld(id); // tells the holder at once that the block is awaited
      return NoLease.HELD_ELSEWHERE;
    }
    if (!answer.equals("STORED")) {
      return NoLease.UNAVAILABLE;
    }
    Lease lease = new Lease(server, key);
    held.add(lease);
    if (isCached(id)) { // the previous holder finished after the caller's miss
      lease.release();
      return NoLease.CACHED;
    }
    if (renewing.compareAndSet(false, true)) {
      long millis = RENEW_INTERVAL.toMillis();
      var unused = renewer.scheduleAtFixedRate(this::renew, millis, millis, TimeUnit.MILLISECONDS);
    }
    acquired.increment();
    return lease;
  }

  /** As {@link #claim}, for a caller that will not store the block and so takes no lease. */
  public NoLease observe(SliceBlockId id) {
    return isHeld(id) ? NoLease.HELD_ELSEWHERE : NoLease.UNAVAILABLE;
  }

  private boolean isHeld(SliceBlockId id) {
    MemcachedNode server = serverOf.apply(id);
    if (server == null) {
      return false;
    }
    String key = keyOf.apply(id);
    return isCount(ask(server, key, "incr " + key + " 1"));
  }

  private boolean isCached(SliceBlockId id) {
    try {
      return !tier.present(List.of(id)).isEmpty();
    } catch (IOException e) {
      return false;
    }
  }

  /**
   * Waits until the block's lease has ended, or its server no longer responds.
   *
   * @param sinceNanos when the load began to wait, perhaps for an earlier holder
   * @return false after a timeout
   */
  public boolean awaitRelease(SliceBlockId id, long sinceNanos) throws InterruptedIOException {
    waits.increment();
    long began = System.nanoTime();
    try {
      do {
        long now = System.nanoTime();
        if (now - sinceNanos > timeouts.waitMax().toNanos()) {
          timedOut.increment();
          return false;
        }
        long pause = Math.max(POLL_MIN.toNanos(), (now - began) / POLL_DIVISOR);
        TimeUnit.NANOSECONDS.sleep(Math.min(pause, POLL_MAX.toNanos()));
      } while (isHeld(id));
      return true;
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new InterruptedIOException("interrupted while another host downloads block " + id);
    } finally {
      waitNanos.add(System.nanoTime() - began);
    }
  }

  /** Renews the leases in one batch per server. */
  private void renew() {
    long now = System.nanoTime();
    long expired = timeouts.holdMax().plusSeconds(TTL_SECONDS).toNanos();
    held.removeIf(lease -> now - lease.acquiredNanos > expired); // it may be another host's by now
    Map<MemcachedNode, List<String>> due = new HashMap<>();
    for (Lease lease : held) {
      long age = now - lease.acquiredNanos;
      if (age > RENEW_INTERVAL.toNanos() && age < timeouts.holdMax().toNanos()) {
        due.computeIfAbsent(lease.server, server -> new ArrayList<>()).add(lease.key);
      }
    }
    for (Map.Entry<MemcachedNode, List<String>> batch : due.entrySet()) {
      try {
        batch
            .getKey()
            .withConnection(connection -> connection.expireIn(batch.getValue(), TTL_SECONDS));
      } catch (IOException e) {
        // These leases expire, and other hosts download the blocks too.
      }
    }
  }

  /** The server's response; empty if there was none. */
  private static String ask(MemcachedNode server, String key, String request) {
    try {
      return server.withConnection(connection -> connection.request(key, request));
    } catch (IOException e) {
      return "";
    }
  }

  private static boolean isCount(String answer) {
    return !answer.isEmpty() && Character.isDigit(answer.charAt(0));
  }

  public DownloadLeaseStatistics statistics() {
    return new DownloadLeaseStatistics(
        acquired.sum(), waits.sum(), waitNanos.sum(), timedOut.sum());
  }

  /** Stops renewing. Leases that are still held expire. */
  @Override
  public void close() {
    renewer.shutdownNow();
  }
}
