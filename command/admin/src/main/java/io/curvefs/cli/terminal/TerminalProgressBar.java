package io.curvefs.cli.terminal;

import java.util.function.UnaryOperator;
import me.tongfei.progressbar.ConsoleProgressBarConsumer;
import me.tongfei.progressbar.ProgressBar;
import me.tongfei.progressbar.ProgressBarBuilder;
import me.tongfei.progressbar.ProgressBarStyle;
import org.jspecify.annotations.Nullable;

/** Shows how far something else has come, if standard error is a terminal. Thread-safe. */
public final class TerminalProgressBar implements AutoCloseable {
  private static final int COLUMNS = 110;
  private static final int COLUMNS_WITH_ETA = 100;
  private static final long MIB = 1 << 20;

  /** Totals below this many MiB are shown in KiB. */
  private static final int MIB_MIN = 10;

  /** Shows nothing. */
  public static final TerminalProgressBar NONE = new TerminalProgressBar(null);

  private final @Nullable ProgressBar bar;

  private TerminalProgressBar(@Nullable ProgressBar bar) {
    this.bar = bar;
  }

  /** Creates a bar that counts up to a total of bytes. The task has a one-word name. */
  public static TerminalProgressBar ofBytes(String task, long bytes) {
    boolean many = bytes >= MIB_MIN * MIB;
    return onStandardError(
        task,
        bytes,
        COLUMNS,
        bar -> bar.hideEta().setUnit(many ? " MiB" : " KiB", many ? MIB : MIB / 1024));
  }

  /** Like {@link #ofBytes}, but counts steps, files or rows. */
  public static TerminalProgressBar ofSteps(String task, long steps) {
    return onStandardError(task, steps, COLUMNS, ProgressBarBuilder::hideEta);
  }

  /** As {@link #ofSteps}, with an estimate of the remaining time. */
  public static TerminalProgressBar withEta(String task, long steps) {
    return onStandardError(task, steps, COLUMNS_WITH_ETA, UnaryOperator.identity());
  }

  private static TerminalProgressBar onStandardError(
      String task, long steps, int columns, UnaryOperator<ProgressBarBuilder> style) {
    if (!TerminalDetector.isStderrTerminal()) {
      return NONE;
    }
    return new TerminalProgressBar(
        style
            .apply(new ProgressBarBuilder())
            .setTaskName(task)
            .setInitialMax(Math.max(1, steps))
            .setStyle(ProgressBarStyle.ASCII)
            .setConsumer(new ConsoleProgressBarConsumer(System.err, columns))
            .clearDisplayOnFinish()
            .build());
  }

  /**
   * Updates the bar.
   *
   * @param done the bytes, files or steps completed
   * @param more extra text to show beside the bar
   */
  public void show(long done, String more) {
    if (bar != null) {
      bar.stepTo(Math.min(done, bar.getMax()));
      bar.setExtraMessage(" " + more);
    }
  }

  /** Shows the name of the current step beside the bar. */
  public void begin(String step) {
    if (bar != null) {
      bar.setExtraMessage(step);
    }
  }

  public void advance() {
    if (bar != null) {
      bar.step();
    }
  }

  /** Counts one finished step, and prints its result if no bar is shown. */
  public void end(String result) {
    advance();
    if (bar == null) {
      System.err.println(result);
    }
  }

  public boolean isShown() {
    return bar != null;
  }

  @Override
  public void close() {
    if (bar != null) {
      bar.close();
    }
  }
}
