package io.curvefs.admin.support;

import java.time.Duration;

/** Parses and formats durations such as {@code 90s}, {@code 30m}, {@code 12h} and {@code 7d}. */
public final class DurationFormat {
  public static final String OFF = "off";

  private static final String UNITS = "smhd";
  private static final int[] SECONDS = {1, 60, 3600, 24 * 3600};
  private static final int DIGITS_MAX = 9;

  /** Ten years. */
  private static final int SECONDS_MAX = 3653 * 24 * 3600;

  private DurationFormat() {}

  /**
   * Parses a duration of at least one second.
   *
   * @throws IllegalArgumentException if the text is invalid; the message names the option
   */
  public static int seconds(String option, String text) {
    int digits = text.length() - 1;
    int unit = digits < 1 ? -1 : UNITS.indexOf(text.charAt(digits));
    if (unit >= 0
        && digits <= DIGITS_MAX
        && text.chars().limit(digits).allMatch(c -> c >= '0' && c <= '9')) {
      long seconds = Long.parseLong(text.substring(0, digits)) * SECONDS[unit];
      if (seconds >= 1 && seconds <= SECONDS_MAX) {
        return (int) seconds;
      }
    }
    throw new IllegalArgumentException(
        "option %s=%s is not a duration such as 12h or 7d (at most ten years)"
            .formatted(option, text));
  }

  /** Like {@link #seconds}, but returns 0 for {@code off}. */
  public static int secondsOrOff(String option, String text) {
    return text.equals(OFF) ? 0 : seconds(option, text);
  }

  /** Formats a duration in the largest unit that divides it evenly. */
  public static String text(int seconds) {
    int unit = SECONDS.length - 1;
    while (seconds % SECONDS[unit] != 0) {
      unit--;
    }
    return seconds / SECONDS[unit] + UNITS.substring(unit, unit + 1);
  }

  /**
   * Formats a duration, rounded down, in the largest unit that gives at least 2: {@code 90s},
   * {@code 15m}, {@code 47h}, {@code 3d}.
   */
  public static String approximate(Duration time) {
    int unit = SECONDS.length - 1;
    while (unit > 0 && time.toSeconds() / 2 < SECONDS[unit]) {
      unit--;
    }
    return time.toSeconds() / SECONDS[unit] + UNITS.substring(unit, unit + 1);
  }

  /** Formats a running time: {@code 45 s}, {@code 2:05 min}. */
  public static String formatRunTime(long seconds) {
    return seconds < 60 ? seconds + " s" : "%d:%02d min".formatted(seconds / 60, seconds % 60);
  }
}
