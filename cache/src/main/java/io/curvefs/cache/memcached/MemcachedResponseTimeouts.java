package io.curvefs.cache.memcached;

import java.time.Duration;

/**
 * The idle and total timeouts of a response. They distinguish a congested link, which is slow but
 * keeps delivering data, from a hung server, which sends nothing. Times are from {@link
 * System#nanoTime}. Immutable.
 *
 * @param idleTimeout maximum time without receiving a byte
 * @param requestTimeout maximum total time
 */
record MemcachedResponseTimeouts(Duration idleTimeout, Duration requestTimeout) {
  /**
   * Returns the remaining wait time; 0 or less means timed out.
   *
   * @param sentAt when the request was sent
   * @param lastByte when the connection last received data, for any request
   */
  long nanosLeft(long sentAt, long lastByte, long now) {
    long lastActivity = lastByte - sentAt > 0 ? lastByte : sentAt;
    return Math.min(
        idleTimeout.toNanos() - (now - lastActivity), requestTimeout.toNanos() - (now - sentAt));
  }
}
