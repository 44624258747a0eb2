package io.curvefs.cache.memcached;

import java.time.Duration;

/**
 * The idle and total timeouts of a response. They distinguish a congested link, which is slow but
 * keeps delivering data, from a hung server, which sends nothing. Times are from {@link
 * System#nanoTime}. Immutable.
 *
 * @param silenceMax maximum time without receiving a byte
 * @param requestMax maximum total time
 */
record Patience(Duration silenceMax, Duration requestMax) {
  /**
   * Returns the remaining wait time; 0 or less means timed out.
   *
   * @param asked when the request was sent
   * @param lastByte when the connection last received data, for any request
   */
  long nanosLeft(long asked, long lastByte, long now) {
    long heardOf = lastByte - asked > 0 ? lastByte : asked;
    return Math.min(silenceMax.toNanos() - (now - heardOf), requestMax.toNanos() - (now - asked));
  }
}
