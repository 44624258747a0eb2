package io.curvefs.client.terminal;

import me.tongfei.progressbar.ConsoleProgressBarConsumer;
import me.tongfei.progressbar.ProgressBar;
import me.tongfei.progressbar.ProgressBarBuilder;
import me.tongfei.progressbar.ProgressBarStyle;
import org.jspecify.annotations.Nullable;

/** Shows how far something else has come, if standard error is a terminal. For one thread. */
public final class LiveBar implements AutoCloseable {
  private static final int COLUMNS = 110;
  private static final long MIB = 1 << 20;

  /** Fewer bytes than so many MiB are shown in KiB. */
  private static final int MIB_MIN = 10;

  /** Shows nothing. */
  public static final LiveBar NONE = new LiveBar(null);

  private final @Nullable ProgressBar bar;

  private LiveBar(@Nullable ProgressBar bar) {
    this.bar = bar;
  }

  /**
   * @param task what is being done, in a word
   * @param bytes how many there are
   */
  public static LiveBar ofBytes(String task, long bytes) {
    boolean many = bytes >= MIB_MIN * MIB;
    return onStandardError(task, bytes, many ? " MiB" : " KiB", many ? MIB : MIB / 1024);
  }

  /** As {@link #ofBytes}, of steps, files or rows. */
  public static LiveBar ofSteps(String task, long steps) {
    return onStandardError(task, steps, "", 1);
  }

  private static LiveBar onStandardError(String task, long steps, String unit, long unitSteps) {
    if (!Terminal.isError()) {
      return NONE;
    }
    return new LiveBar(
        new ProgressBarBuilder()
            .setTaskName(task)
            .setInitialMax(Math.max(1, steps))
            .setUnit(unit, unitSteps)
            .setStyle(ProgressBarStyle.ASCII)
            .hideEta() // said by who knows more
            .setConsumer(new ConsoleProgressBarConsumer(System.err, COLUMNS))
            .clearDisplayOnFinish()
            .build());
  }

  /**
   * @param done bytes, files or steps, of those there are
   * @param more to be shown beside it
   */
  public void show(long done, String more) {
    if (bar != null) {
      bar.stepTo(Math.min(done, bar.getMax()));
      bar.setExtraMessage(" " + more);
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
