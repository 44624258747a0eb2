package io.curvefs.e2e.testing;

import io.curvefs.client.installation.LocalClusterCommands;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.TimeUnit;

/** A process of ours in the background, with its log. */
public final class Daemon {
  private static final Duration START_MAX = Duration.ofSeconds(60);

  private final Process process;
  private final Path log;

  private Daemon(Process process, Path log) {
    this.process = process;
    this.log = log;
  }

  /**
   * Starts a curvefs command and waits for a line of its output.
   *
   * @param ready what the line begins with
   */
  public static Daemon start(Path log, String ready, List<?> arguments) {
    return start(List.of(), START_MAX, log, ready, arguments);
  }

  /**
   * @param launcher a command that runs the rest of the line, such as nsenter
   */
  public static Daemon start(
      List<String> launcher, Duration timeout, Path log, String ready, List<?> arguments) {
    try {
      Files.createDirectories(log.getParent());
      Files.deleteIfExists(log);
      List<String> command = LocalClusterCommands.line(launcher, Checkout.CURVEFS, arguments);
      Process process =
          Checkout.process(command)
              .directory(Path.of("/").toFile())
              .redirectErrorStream(true)
              .redirectOutput(log.toFile())
              .start();
      Daemon daemon = new Daemon(process, log);
      Runtime.getRuntime().addShutdownHook(new Thread(process::destroyForcibly));
      daemon.awaitLine(ready, timeout, arguments);
      return daemon;
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /** One that is too slow is killed: it would hold its ports and its directory. */
  private void awaitLine(String ready, Duration timeout, List<?> arguments) {
    try {
      Await.until(
          "the line '" + ready + "' of " + arguments,
          timeout,
          () -> {
            if (!process.isAlive()) {
              throw new AssertionError("it ended");
            }
            return log().lines().anyMatch(line -> line.startsWith(ready));
          });
    } catch (AssertionError e) {
      kill();
      throw new AssertionError(e.getMessage() + ": " + log(), e);
    }
  }

  public String log() {
    try {
      return Files.readString(log);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  public long pid() {
    return process.pid();
  }

  public boolean isAlive() {
    return process.isAlive();
  }

  /** SIGKILL: as a crash. */
  public void kill() {
    process.destroyForcibly();
    await();
  }

  /** Sends a signal such as STOP or CONT, also to the process that a launcher has forked. */
  public void signal(String name) {
    List<Long> children = process.children().map(ProcessHandle::pid).toList();
    Shell.run(LocalClusterCommands.line("kill", "-s", name, pid(), children).toArray()).ok();
  }

  /** SIGTERM. */
  public void stop() {
    process.destroy();
    await();
  }

  private void await() {
    try {
      if (!process.waitFor(60, TimeUnit.SECONDS)) {
        process.destroyForcibly();
        throw new AssertionError("it does not end: " + log());
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new AssertionError(e);
    }
  }
}
