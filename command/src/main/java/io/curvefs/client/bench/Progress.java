package io.curvefs.client.bench;

import io.curvefs.client.terminal.Terminal;
import me.tongfei.progressbar.ConsoleProgressBarConsumer;
import me.tongfei.progressbar.ProgressBar;
import me.tongfei.progressbar.ProgressBarBuilder;
import me.tongfei.progressbar.ProgressBarStyle;
import org.jspecify.annotations.Nullable;

/**
 * Tells on standard error how far a command is: a bar on a terminal, else a line for each finished
 * step. Thread-safe.
 */
public final class Progress implements AutoCloseable {
  private static final int COLUMNS = 100;

  private final @Nullable ProgressBar bar;

  private Progress(@Nullable ProgressBar bar) {
    this.bar = bar;
  }

  /**
   * @param task what is being done, in a word
   * @param steps how many there will be
   */
  public static Progress onStandardError(String task, long steps) {
    if (!Terminal.isError()) {
      return new Progress(null);
    }
    return new Progress(
        new ProgressBarBuilder()
            .setTaskName(task)
            .setInitialMax(steps)
            .setStyle(ProgressBarStyle.ASCII)
            .setConsumer(new ConsoleProgressBarConsumer(System.err, COLUMNS))
            .clearDisplayOnFinish()
            .build());
  }

  /** A step that deserves its name has begun. */
  public void begin(String step) {
    if (bar != null) {
      bar.setExtraMessage(step);
    }
  }

  /** One more step is done. */
  public void advance() {
    if (bar != null) {
      bar.step();
    }
  }

  /** A step has ended, with a result worth a line where there is no bar. */
  public void end(String result) {
    advance();
    if (bar == null) {
      System.err.println(result);
    }
  }

  @Override
  public void close() {
    if (bar != null) {
      bar.close();
    }
  }
}
