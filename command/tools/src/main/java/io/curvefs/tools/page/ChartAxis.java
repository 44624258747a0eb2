package io.curvefs.tools.page;

import java.math.BigDecimal;
import java.math.MathContext;
import java.time.Instant;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.List;
import java.util.Locale;
import java.util.function.DoubleFunction;
import java.util.function.DoubleUnaryOperator;
import java.util.stream.DoubleStream;
import java.util.stream.IntStream;
import java.util.stream.LongStream;

/**
 * An axis with round ticks.
 *
 * @param label formats a tick with its unit
 * @param fraction maps a value to its position, from 0 to 1
 */
public record ChartAxis(
    List<Double> ticks, DoubleFunction<String> label, DoubleUnaryOperator fraction) {
  private static final int STEPS_MAX = 5;
  private static final double LATENCY_SECONDS_MIN = 1e-6;

  private static final List<Unit> COUNTS =
      List.of(new Unit(1, ""), new Unit(1e3, " k"), new Unit(1e6, " M"));
  private static final List<Unit> RATES =
      List.of(
          new Unit(1, " B/s"),
          new Unit(1 << 10, " KiB/s"),
          new Unit(1 << 20, " MiB/s"),
          new Unit(1 << 30, " GiB/s"));
  private static final List<Unit> TIMES =
      List.of(
          new Unit(1, " s"), new Unit(60, " min"), new Unit(3600, " h"), new Unit(86_400, " d"));
  private static final List<Unit> LATENCIES =
      List.of(new Unit(1e-6, " µs"), new Unit(1e-3, " ms"), new Unit(1, " s"));

  private static final long DAY_SECONDS = 86_400;
  private static final List<Long> CLOCK_STEP_SECONDS =
      List.of(10L, 30L, 60L, 120L, 300L, 600L, 1800L, 3600L, 7200L, 21_600L, 43_200L);

  private record Unit(double size, String suffix) {
    static Unit largestIn(double value, List<Unit> units) {
      return units.stream()
          .filter(unit -> unit.size <= value)
          .reduce(units.get(0), (smaller, larger) -> larger);
    }

    String text(double value) {
      return new BigDecimal(value / size, new MathContext(3)).stripTrailingZeros().toPlainString()
          + suffix;
    }

    /** Returns 1, 2 or 5 times a power of ten of this unit. */
    double step(double max) {
      double least = max / STEPS_MAX;
      double power = size * Math.pow(10, Math.floor(Math.log10(least / size)));
      return power
          * DoubleStream.of(1, 2, 5).filter(n -> n * power >= least).findFirst().orElse(10);
    }
  }

  public static ChartAxis count(double max) {
    return roundedUp(Math.max(1, max), Unit.largestIn(max, COUNTS));
  }

  public static ChartAxis bytesPerSecond(double max) {
    return roundedUp(Math.max(1, max), Unit.largestIn(max, RATES));
  }

  public static ChartAxis elapsed(double seconds) {
    Unit unit = Unit.largestIn(seconds / 3, TIMES);
    double step = unit.step(seconds);
    return linear(seconds, step, (int) (seconds / step), unit);
  }

  /** Returns an axis of seconds since 1970, with ticks at round times or dates in UTC. */
  public static ChartAxis clock(long first, long last) {
    long least = (last - first) / STEPS_MAX + 1;
    long step =
        CLOCK_STEP_SECONDS.stream()
            .filter(seconds -> seconds >= least)
            .findFirst()
            .orElse((least + DAY_SECONDS - 1) / DAY_SECONDS * DAY_SECONDS);
    DateTimeFormatter format =
        DateTimeFormatter.ofPattern(
                step < 60 ? "HH:mm:ss" : step < DAY_SECONDS ? "HH:mm" : "MMM d", Locale.ENGLISH)
            .withZone(ZoneOffset.UTC);
    return new ChartAxis(
        LongStream.rangeClosed((first + step - 1) / step, last / step)
            .mapToObj(n -> (double) (n * step))
            .toList(),
        seconds -> format.format(Instant.ofEpochSecond((long) seconds)),
        seconds -> (seconds - (double) first) / (double) (last - first));
  }

  /** Returns a logarithmic axis, because the tiers differ by orders of magnitude. */
  public static ChartAxis latency(double secondsMin, double secondsMax) {
    int low = (int) Math.floor(exponent(secondsMin));
    int high = Math.max(low + 1, (int) Math.ceil(exponent(secondsMax)));
    return new ChartAxis(
        IntStream.rangeClosed(low, high).mapToObj(n -> Math.pow(10, n)).toList(),
        ChartAxis::latencyText,
        seconds -> (exponent(seconds) - low) / (high - low));
  }

  private static String latencyText(double seconds) {
    return Unit.largestIn(seconds, LATENCIES).text(seconds);
  }

  public double percent(double value) {
    return 100 * fraction.applyAsDouble(value);
  }

  private static double exponent(double seconds) {
    return Math.log10(Math.max(LATENCY_SECONDS_MIN, seconds));
  }

  private static ChartAxis roundedUp(double max, Unit unit) {
    double step = unit.step(max);
    int steps = (int) Math.ceil(max / step);
    return linear(steps * step, step, steps, unit);
  }

  private static ChartAxis linear(double end, double step, int steps, Unit unit) {
    return new ChartAxis(
        IntStream.rangeClosed(0, steps).mapToObj(n -> n * step).toList(),
        unit::text,
        value -> value / end);
  }
}
