package io.curvefs.testing;

import java.util.stream.LongStream;

/** The seed of randomized tests: 1, unless the system property {@code curvefs.test.seed} is set. */
public final class TestSeed {
  private static final long SEED = Long.parseLong(System.getProperty("curvefs.test.seed", "1"));

  private TestSeed() {}

  /** Also prints the seed, so that it is in the output of a test that fails. */
  public static long get() {
    System.out.println("-Dcurvefs.test.seed=" + SEED);
    return SEED;
  }

  /** Consecutive seeds that start at {@link #get}, for a test that runs several times. */
  public static long[] range(int count) {
    long first = get();
    return LongStream.range(0, count).map(offset -> first + offset).toArray();
  }
}
