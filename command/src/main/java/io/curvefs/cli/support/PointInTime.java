package io.curvefs.cli.support;

import io.curvefs.admin.support.TimeFormat;
import java.time.DateTimeException;
import java.time.Instant;
import java.time.LocalDate;
import java.time.LocalTime;
import java.time.ZoneId;
import java.time.ZoneOffset;
import java.time.ZonedDateTime;
import java.util.Locale;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * Parses a time in the past: an age ({@code 1h30m}, {@code 10 minutes ago}), a date, a time of day
 * or both ({@code yesterday 2pm}, {@code 2026-03-01T14:05:00Z}), or {@code @} and a Unix time.
 */
public final class PointInTime {
  private static final Pattern AGE_PART =
      Pattern.compile(
          "(\\d{1,9}(?:\\.\\d+)?|an?(?= )) ?"
              + "(s|secs?|seconds?|m|mins?|minutes?|h|hrs?|hours?|d|days?|w|weeks?)(?![a-z]) ?");
  private static final Pattern UNIX_TIME = Pattern.compile("@(\\d{1,12}(?:\\.\\d+)?)");
  private static final Pattern CALENDAR =
      Pattern.compile(
          "(?:(?<day>today|yesterday|\\d{4}[-/]\\d\\d?[-/]\\d\\d?)(?:[t ]|$))?"
              + "(?:(?<hour>\\d\\d?)(?=:| ?[ap]m)"
              + "(?::(?<minute>\\d\\d)(?::(?<second>\\d\\d)(?:[.,](?<fraction>\\d{1,9}))?)?)?"
              + " ?(?<half>[ap]m)?)?"
              + " ?(?<zone>z|utc|gmt|[+-]\\d\\d(?::?\\d\\d)?)?");

  private PointInTime() {}

  /**
   * Parses the value of an option. A time of day without a date is its latest occurrence.
   *
   * @param now also supplies the default time zone
   * @throws IllegalArgumentException if the text is invalid or the time is in the future
   */
  public static Instant parse(String option, String text, ZonedDateTime now) {
    String words = text.strip().toLowerCase(Locale.ROOT).replaceAll("\\s+", " ");
    Matcher unix = UNIX_TIME.matcher(words);
    Instant time =
        unix.matches()
            ? Instant.ofEpochMilli(Math.round(1000 * Double.parseDouble(unix.group(1))))
            : age(words.replaceAll("^-| ago$", ""), now.toInstant());
    if (time == null) {
      time = calendar(words, now);
    }
    if (time == null) {
      throw new IllegalArgumentException(
          ("option %s=%s is not a time such as 10m, '2 hours ago', 14:05, yesterday or"
                  + " '2026-03-01 14:05:30'")
              .formatted(option, text));
    }
    if (time.isAfter(now.toInstant())) {
      throw new IllegalArgumentException(
          "option %s=%s is in the future: it is now %s"
              .formatted(option, text, TimeFormat.LOCAL.withZone(now.getZone()).format(now)));
    }
    return time;
  }

  private static @Nullable Instant age(String words, Instant now) {
    Matcher part = AGE_PART.matcher(words);
    double seconds = 0;
    do {
      if (!part.lookingAt()) {
        return null;
      }
      double count = part.group(1).startsWith("a") ? 1 : Double.parseDouble(part.group(1));
      seconds += count * secondsPer(part.group(2).charAt(0));
      part.region(part.end(), words.length());
    } while (part.regionStart() < words.length());
    return now.minusMillis(Math.round(1000 * seconds));
  }

  private static int secondsPer(char unit) {
    return switch (unit) {
      case 's' -> 1;
      case 'm' -> 60;
      case 'h' -> 3600;
      case 'd' -> 24 * 3600;
      default -> 7 * 24 * 3600;
    };
  }

  private static @Nullable Instant calendar(String words, ZonedDateTime now) {
    Matcher fields = CALENDAR.matcher(words);
    if (!fields.matches() || (fields.group("day") == null && fields.group("hour") == null)) {
      return null;
    }
    try {
      ZoneId zone = zone(fields.group("zone"), now.getZone());
      LocalDate today = now.withZoneSameInstant(zone).toLocalDate();
      String day = fields.group("day");
      ZonedDateTime time = ZonedDateTime.of(date(day, today), timeOfDay(fields), zone);
      return (day == null && time.isAfter(now) ? time.minusDays(1) : time).toInstant();
    } catch (DateTimeException e) {
      return null;
    }
  }

  private static ZoneId zone(@Nullable String text, ZoneId local) {
    if (text == null) {
      return local;
    }
    return Character.isLetter(text.charAt(0)) ? ZoneOffset.UTC : ZoneOffset.of(text);
  }

  private static LocalDate date(@Nullable String day, LocalDate today) {
    if (day == null || day.equals("today")) {
      return today;
    }
    if (day.equals("yesterday")) {
      return today.minusDays(1);
    }
    String[] parts = day.split("[-/]", -1);
    return LocalDate.of(number(parts[0]), number(parts[1]), number(parts[2]));
  }

  private static LocalTime timeOfDay(Matcher fields) {
    int hour = number(fields.group("hour"));
    String half = fields.group("half");
    if (half != null) {
      if (hour < 1 || hour > 12) {
        throw new DateTimeException("not an hour of the 12-hour clock: " + hour);
      }
      hour = hour % 12 + (half.equals("pm") ? 12 : 0);
    }
    String fraction = fields.group("fraction");
    int nanos = fraction == null ? 0 : number((fraction + "00000000").substring(0, 9));
    return LocalTime.of(
        hour, number(fields.group("minute")), number(fields.group("second")), nanos);
  }

  private static int number(@Nullable String digits) {
    return digits == null ? 0 : Integer.parseInt(digits);
  }
}
