package io.curvefs.client.bench;

/** Bounds of the numbers that say what to measure. */
public final class OptionRange {
  private OptionRange() {}

  public static void require(String option, long value, long min, long max) {
    if (value < min || value > max) {
      throw new IllegalArgumentException(
          option + " must be " + min + " to " + max + ", not " + value);
    }
  }
}
