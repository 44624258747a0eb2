package io.curvefs.cli.terminal;

import io.curvefs.client.text.TerminalEscaper;
import java.util.concurrent.TimeUnit;

/**
 * Shows a command's progress on standard error: in place on a terminal, otherwise as a line every
 * few seconds. Not thread-safe.
 */
public final class ProgressLine implements AutoCloseable {
  private static final String CLEAR = "\r\033[K";

  private final boolean isTerminal = TerminalDetector.isStderrTerminal();
  private final long everyNanos = TimeUnit.MILLISECONDS.toNanos(isTerminal ? 200 : 5000);
  private long shownAt = System.nanoTime();
  private TerminalProgressBar bar = TerminalProgressBar.NONE;
  private String currentTask = "";

  public void show(String text) {
    long now = System.nanoTime();
    if (now - shownAt >= everyNanos) {
      shownAt = now;
      System.err.print(isTerminal ? CLEAR + text : text + "\n");
      System.err.flush();
    }
  }

  /**
   * Shows one of several consecutive tasks: as a bar if possible, otherwise as a count.
   *
   * @param total 0 if unknown
   */
  public void showTask(String task, long done, long total) {
    if (!task.equals(currentTask)) {
      clear();
      currentTask = task;
      bar = total > 0 ? TerminalProgressBar.ofSteps(task, total) : TerminalProgressBar.NONE;
    }
    if (bar.isShown()) {
      bar.show(done, "");
    } else {
      show(task + ": " + done + (total >= done && total > 0 ? " of " + total : ""));
    }
  }

  /** Prints a message on a line of its own, escaped for a terminal. */
  public void warn(String message) {
    clear();
    System.err.println("curvefs: " + TerminalEscaper.escape(message));
  }

  @Override
  public void close() {
    clear();
  }

  /** Frees the line for other output. */
  public void clear() {
    bar.close();
    bar = TerminalProgressBar.NONE;
    currentTask = "";
    if (isTerminal) {
      System.err.print(CLEAR);
      System.err.flush();
    }
  }
}
