package io.curvefs.cache.memcached;

import io.curvefs.cache.Threads;
import java.time.Duration;
import java.util.UUID;

/** Options of tests. */
public final class TestOptions {
  private static final Duration LONG = Duration.ofSeconds(20);

  private TestOptions() {}

  /** Waits so long that no busy machine makes a server seem lost. */
  public static MemcachedOptions patient(UUID namespace) {
    return waiting(namespace, LONG);
  }

  /** Like {@link #patient}, with the connections and windows of a host of 128 cores. */
  public static MemcachedOptions largeHost(UUID namespace) {
    MemcachedOptions host = MemcachedOptions.forHost(namespace, 21L << 30, 128);
    return new MemcachedOptions(
        namespace,
        LONG,
        LONG,
        LONG,
        host.retryAfter(),
        host.connections(),
        host.serverBytesMax(),
        host.storeBytesMax(),
        host.fillBytesMax(),
        LONG,
        LONG);
  }

  /** Waits only so long for an answer, and tries a lost server again at once. */
  public static MemcachedOptions waiting(UUID namespace, Duration silenceMax) {
    return returning(namespace, silenceMax, Duration.ofMillis(20));
  }

  /** Waits only so long for an answer, and for the next try. */
  public static MemcachedOptions returning(
      UUID namespace, Duration silenceMax, Duration retryAfter) {
    return new MemcachedOptions(
        namespace, silenceMax, LONG, LONG, retryAfter, 1, 8 << 20, 8 << 20, 8 << 20, LONG, LONG);
  }

  /** Waits until what was offered is stored. */
  public static void untilIdle(MemcachedTier tier) {
    Threads.until(tier::isIdle);
  }
}
