package io.curvefs.client.terminal;

import java.util.concurrent.TimeUnit;

/**
 * Shows on standard error a count whose end is not known: in place on a terminal, else as a line
 * every few seconds. For one thread.
 */
public final class LiveProgress implements AutoCloseable {
  private static final String CLEAR = "\r\033[K";

  private final boolean isTerminal = Terminal.isError();
  private final long everyNanos = TimeUnit.MILLISECONDS.toNanos(isTerminal ? 200 : 5000);
  private long shownAt = System.nanoTime();

  public void show(String text) {
    long now = System.nanoTime();
    if (now - shownAt >= everyNanos) {
      shownAt = now;
      System.err.print(isTerminal ? CLEAR + text : text + "\n");
      System.err.flush();
    }
  }

  @Override
  public void close() {
    if (isTerminal) {
      System.err.print(CLEAR);
      System.err.flush();
    }
  }
}
