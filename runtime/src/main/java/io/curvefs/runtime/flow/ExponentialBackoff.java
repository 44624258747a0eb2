package io.curvefs.runtime.flow;

/** Retry delays that double from {@code first} up to {@code max}, in the caller's time unit. */
public record ExponentialBackoff(long first, long max) {
  /** The delay after this many earlier retries; {@code first} for 0. */
  public long delay(int retries) {
    return retries >= Long.numberOfLeadingZeros(first) ? max : Math.min(max, first << retries);
  }

  /** The delay that follows {@code previous}; {@code first} for 0. */
  public long after(long previous) {
    return Math.max(first, Math.min(max, 2 * previous));
  }
}
