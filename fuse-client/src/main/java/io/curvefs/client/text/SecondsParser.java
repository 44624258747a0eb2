package io.curvefs.client.text;

import java.time.Duration;

/** Parses durations in mount options. */
public final class SecondsParser {
  private SecondsParser() {}

  /**
   * Parses a number of seconds, which may have a fraction.
   *
   * @throws IllegalArgumentException if it is invalid; the message names the option
   */
  public static Duration parse(String option, String text) {
    try {
      double seconds = Double.parseDouble(text);
      if (seconds >= 0 && seconds <= 1e9) {
        return Duration.ofNanos((long) (seconds * 1e9));
      }
    } catch (NumberFormatException e) {
      // reported below
    }
    throw new IllegalArgumentException(
        "option " + option + "=" + text + " is not a number of seconds such as 1 or 0.5");
  }
}
