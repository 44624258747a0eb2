package io.curvefs.client.text;

import java.time.Duration;

/** Durations as people write them in mount options. */
public final class Seconds {
  private Seconds() {}

  /**
   * Seconds, with a fraction if need be.
   *
   * @throws IllegalArgumentException naming the option
   */
  public static Duration parse(String option, String text) {
    try {
      double seconds = Double.parseDouble(text);
      if (seconds >= 0 && seconds <= 1e9) {
        return Duration.ofNanos((long) (seconds * 1e9));
      }
    } catch (NumberFormatException e) {
      // said below
    }
    throw new IllegalArgumentException(
        "option " + option + "=" + text + " is not a number of seconds such as 1 or 0.5");
  }
}
