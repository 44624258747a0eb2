package io.curvefs.tools.quickstart;

import io.curvefs.client.mount.MountSupervisor;
import io.curvefs.client.process.CurvefsHome;
import io.curvefs.client.process.ProcessExitWaiter;
import io.curvefs.localcluster.LocalClusterArguments;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * A curvefs process that outlives this one, tracked by a PID file. The PID is trusted only if that
 * process has the expected command line.
 */
final class BackgroundProcess {
  private static final Duration TERMINATE_TIMEOUT = Duration.ofSeconds(20);
  private static final Duration KILL_TIMEOUT = Duration.ofSeconds(10);

  private final String title;
  private final String name;
  private final List<String> command;
  private final QuickstartPaths paths;

  /** The process if this object started it. It is a shell for its first moments. */
  private @Nullable Process started;

  /**
   * Describes a process.
   *
   * @param title a human-readable name, such as "the S3 store"
   * @param name the base name of its PID and log files
   * @param command the curvefs subcommand and arguments, which identify the process
   */
  private BackgroundProcess(
      String title, String name, List<String> command, QuickstartPaths paths) {
    this.title = title;
    this.name = name;
    this.command = List.copyOf(command);
    this.paths = paths;
  }

  static BackgroundProcess s3(QuickstartPaths paths, QuickstartSettings settings) {
    List<String> command =
        LocalClusterArguments.s3(paths.s3(), QuickstartSettings.BUCKET, settings.s3Port());
    return new BackgroundProcess("S3 store", "s3", command, paths);
  }

  static BackgroundProcess metaserver(QuickstartPaths paths, QuickstartSettings settings) {
    List<String> command =
        LocalClusterArguments.metaserver(
            QuickstartSettings.SERVER.value(), settings.metaPort(), paths.metaserver());
    return new BackgroundProcess("metaserver", "metaserver", command, paths);
  }

  static BackgroundProcess mount(QuickstartPaths paths, QuickstartSettings settings) {
    List<String> command = LocalClusterArguments.line("mount", settings.source(), paths.mount());
    return new BackgroundProcess("mount", "mount", command, paths);
  }

  String title() {
    return title;
  }

  Path log() {
    return paths.log(name);
  }

  /** Returns the process if it is alive. */
  Optional<ProcessHandle> running() throws IOException {
    long pid;
    try {
      pid = Long.parseLong(Files.readString(paths.pid(name)).strip());
    } catch (NoSuchFileException | NumberFormatException e) {
      return Optional.empty();
    }
    return ProcessHandle.of(pid).filter(ProcessHandle::isAlive).filter(this::isOurs);
  }

  private boolean isOurs(ProcessHandle process) {
    List<String> arguments = CurvefsHome.commandLine(process);
    if (MountSupervisor.isSupervisor(process)) { // it has the mount's arguments only
      return Collections.indexOfSubList(arguments, command.subList(1, command.size())) >= 0;
    }
    int main = arguments.indexOf(CurvefsHome.MAIN_CLASS);
    return main >= 0
        && Collections.indexOfSubList(arguments.subList(main, arguments.size()), command) == 1;
  }

  /** Returns a variable of the process's environment; empty if it has none or is not running. */
  Optional<String> variable(String variable) throws IOException {
    Optional<ProcessHandle> process = running();
    if (process.isEmpty()) {
      return Optional.empty();
    }
    Path file = Path.of("/proc", Long.toString(process.get().pid()), "environ");
    return Stream.of(Files.readString(file, StandardCharsets.ISO_8859_1).split("\0"))
        .filter(entry -> entry.startsWith(variable + "="))
        .map(entry -> entry.substring(variable.length() + 1))
        .findFirst();
  }

  /**
   * Starts the process in its own session, so that closing a terminal does not stop it.
   *
   * @param environment additional variables, for secrets that must not be in the arguments
   */
  void start(CurvefsHome home, Map<String, String> environment) throws IOException {
    ProcessBuilder builder =
        new ProcessBuilder(LocalClusterArguments.line("setsid", home.curvefs(), command))
            .directory(Path.of("/").toFile())
            .redirectInput(Path.of("/dev/null").toFile())
            .redirectErrorStream(true)
            .redirectOutput(ProcessBuilder.Redirect.appendTo(log().toFile()));
    builder.environment().putAll(environment);
    started = builder.start();
    writePidFile(started.pid());
  }

  boolean hasEnded() throws IOException {
    return started != null ? !started.isAlive() : running().isEmpty();
  }

  void writePidFile(long pid) throws IOException {
    Files.writeString(paths.pid(name), pid + "\n");
  }

  void deletePidFile() throws IOException {
    Files.deleteIfExists(paths.pid(name));
  }

  String lastLogLine() {
    try {
      List<String> lines = Files.readAllLines(log(), StandardCharsets.ISO_8859_1);
      return lines.isEmpty() ? "" : lines.get(lines.size() - 1);
    } catch (IOException e) {
      return "";
    }
  }

  enum StopOutcome {
    NOT_RUNNING,
    IN_ORDER,
    KILLED
  }

  /** Stops the process with SIGTERM, then SIGKILL if necessary. */
  StopOutcome stop() throws IOException {
    Optional<ProcessHandle> process = running();
    if (process.isEmpty()) {
      deletePidFile();
      return StopOutcome.NOT_RUNNING;
    }
    process.get().destroy();
    StopOutcome ending = StopOutcome.IN_ORDER;
    if (!ProcessExitWaiter.await(process.get(), TERMINATE_TIMEOUT)) {
      ending = StopOutcome.KILLED;
      process.get().destroyForcibly();
      if (!ProcessExitWaiter.await(process.get(), KILL_TIMEOUT)) {
        throw new IOException(title + " (process " + process.get().pid() + ") cannot be killed");
      }
    }
    deletePidFile();
    return ending;
  }
}
