package io.curvefs.admin.support;

import java.io.IOException;
import java.util.concurrent.TimeUnit;

/** Supports commands that run until the user stops them: Ctrl-C exits with status 0. */
public final class InterruptibleRunner {
  private InterruptibleRunner() {}

  /** The long-running body of a command. */
  @FunctionalInterface
  public interface InterruptibleTask {
    void run() throws IOException;
  }

  /** Sleeps until the given {@link System#nanoTime} value. */
  public static void sleepUntil(long untilNanos) throws IOException {
    try {
      TimeUnit.NANOSECONDS.sleep(untilNanos - System.nanoTime());
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new IOException("interrupted", e);
    }
  }

  /** Runs the work. SIGINT or SIGTERM during it flushes the output and exits with status 0. */
  public static void run(InterruptibleTask work) throws IOException {
    Thread hook =
        new Thread(
            () -> {
              System.out.flush();
              Runtime.getRuntime().halt(0); // the JVM's own status would be 130
            },
            "end");
    Runtime.getRuntime().addShutdownHook(hook);
    try {
      work.run();
    } finally {
      Runtime.getRuntime().removeShutdownHook(hook);
    }
  }
}
