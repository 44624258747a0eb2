package io.curvefs.e2e.workflows;

import static io.curvefs.localcluster.LocalClusterArguments.line;
import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.util.stream.Collectors.joining;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.process.ProcessExitWaiter;
import io.curvefs.e2e.fixture.Shell;
import java.io.IOException;
import java.io.PrintStream;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.stream.Stream;

/** One role of a workflow, as a process group of an ordinary user. Thread-safe. */
final class Job {
  static final int USER = 1001;

  private static final String AWAITING = "awaiting ";

  private final Process process;
  private final PrintStream phases;
  private final Path log;
  private volatile List<ProcessHandle> killedChildren = List.of();

  /**
   * @param notes the working directory, which the user can write
   */
  Job(Path script, List<String> arguments, Path notes) {
    List<String> command =
        line(
            List.of("setsid", "setpriv", "--reuid", USER, "--regid", USER, "--clear-groups"),
            List.of("env", "-i", "PATH=/usr/local/bin:/usr/bin:/bin", "python3", "-IS", script),
            arguments);
    try {
      log = Files.createTempFile(notes, "job", ".log");
      process =
          new ProcessBuilder(command)
              .directory(notes.toFile())
              .redirectErrorStream(true)
              .redirectOutput(log.toFile())
              .start();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
    phases = new PrintStream(process.getOutputStream(), true, ISO_8859_1);
  }

  /** Does nothing if the job has ended. */
  void announce(Phase phase) {
    phases.println(phase.name());
  }

  /** Whether the job has ended, or awaits a later phase. */
  boolean hasFinished(Phase phase) {
    return hasEnded()
        || lines()
            .filter(line -> line.startsWith(AWAITING))
            .flatMap(line -> Stream.of(Phase.values()).filter(each -> line.endsWith(each.name())))
            .anyMatch(awaited -> awaited.compareTo(phase) > 0);
  }

  boolean hasEnded() {
    return !process.isAlive() && killedChildren.stream().allMatch(ProcessExitWaiter::hasExited);
  }

  /** Returns zero once the job has ended. */
  Duration cpuTime() {
    return process.info().totalCpuDuration().orElse(Duration.ZERO);
  }

  boolean hasFailed() {
    return hasEnded() && process.exitValue() != 0;
  }

  /** Does not wait, because a process cannot end while its mount does not respond. */
  static void kill(List<Job> jobs) {
    List<Job> running = jobs.stream().filter(job -> job.process.isAlive()).toList();
    running.forEach(job -> job.killedChildren = job.process.descendants().toList());
    List<String> groups = running.stream().map(job -> "-" + job.process.pid()).toList();
    Shell.run(line("kill", "-KILL", "--", groups).toArray()); // some may have ended since
  }

  /** Does not wait either. */
  void killChildren() {
    List<ProcessHandle> children = process.children().toList();
    assertThat(children).as("the children of the job, which printed: %s", output()).isNotEmpty();
    children.forEach(ProcessHandle::destroyForcibly);
  }

  /** Returns what the job has printed, without the source lines of a traceback. */
  String output() {
    return lines()
        .filter(line -> !line.matches("(" + AWAITING + "|Traceback| ).*|"))
        .collect(joining("; "));
  }

  Stream<String> lines() {
    try {
      return Files.readAllLines(log, ISO_8859_1).stream();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }
}
