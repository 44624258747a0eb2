package io.curvefs.tools.bench;

/** Checks that numeric benchmark options are within range. */
public final class BenchOptionValidator {
  private BenchOptionValidator() {}

  public static void require(String option, long value, long min, long max) {
    if (value < min || value > max) {
      throw new IllegalArgumentException(
          option + " must be " + min + " to " + max + ", not " + value);
    }
  }
}
