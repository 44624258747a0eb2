package io.curvefs.tools.profile;

import java.util.Arrays;

/**
 * A latency histogram: exact below 64 µs, with 32 buckets per doubling above that, so a percentile
 * is at most 1/32 too high. Stores only the buckets between the minimum and maximum values. Not
 * thread-safe.
 */
final class LatencyHistogram {
  /** The base-2 logarithm of the number of buckets per doubling. */
  private static final int PRECISION = 5;

  private long[] counts = {};

  /** The bucket of the first element of {@link #counts}. */
  private int first;

  private long count;
  private long total;

  /** Records a latency, which must not be negative. */
  void add(long micros) {
    int bucket = bucket(micros);
    cover(bucket);
    counts[bucket - first]++;
    count++;
    total += micros;
  }

  private void cover(int bucket) {
    if (counts.length == 0) {
      first = bucket;
      counts = new long[1];
    } else if (bucket < first) {
      long[] wider = new long[first - bucket + counts.length];
      System.arraycopy(counts, 0, wider, first - bucket, counts.length);
      counts = wider;
      first = bucket;
    } else if (bucket >= first + counts.length) {
      counts = Arrays.copyOf(counts, bucket - first + 1);
    }
  }

  private static int bucket(long micros) {
    int shift = Math.max(0, Long.SIZE - 1 - Long.numberOfLeadingZeros(micros) - PRECISION);
    return (shift << PRECISION) + (int) (micros >> shift);
  }

  /** Returns the largest value in a bucket. */
  private static long upperEnd(int bucket) {
    int shift = Math.max(0, (bucket >> PRECISION) - 1);
    return ((long) (bucket - (shift << PRECISION) + 1) << shift) - 1;
  }

  long count() {
    return count;
  }

  /** Returns the sum of all values in microseconds. */
  long total() {
    return total;
  }

  /** Returns a percentile (1 to 100) in microseconds, by the nearest-rank method. */
  long percentile(int percent) {
    long left = (count * percent + 99) / 100;
    for (int i = 0; i < counts.length; i++) {
      left -= counts[i];
      if (left <= 0) {
        return upperEnd(first + i);
      }
    }
    return 0;
  }
}
