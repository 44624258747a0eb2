package io.curvefs.e2e.consistency;

import io.curvefs.e2e.fixture.Daemon;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;

/** A curvefs command that can be restarted. Each start has its own log file. */
final class Program implements Node {
  /** A restart competes for the CPU with the whole workload. */
  private static final Duration START_TIMEOUT = Duration.ofMinutes(3);

  private final List<String> launcher;
  private final Path logPrefix;
  private final String ready;
  private final List<String> arguments;
  private int starts;
  private volatile Daemon daemon;

  /**
   * @param ready the start of the line that it prints when it serves
   */
  Program(List<String> launcher, Path logPrefix, String ready, List<String> arguments) {
    this.launcher = launcher;
    this.logPrefix = logPrefix;
    this.ready = ready;
    this.arguments = arguments;
  }

  @Override
  public void start() {
    starts++;
    daemon =
        Daemon.start(
            launcher, START_TIMEOUT, Path.of(logPrefix + "." + starts + ".log"), ready, arguments);
  }

  @Override
  public void kill() {
    if (daemon != null) {
      daemon.kill();
    }
  }

  /** Returns the running process, or the launcher that has forked it. */
  ProcessHandle process() {
    return ProcessHandle.of(daemon.pid()).orElseThrow();
  }

  @Override
  public void signal(String name) {
    daemon.signal(name);
  }
}
