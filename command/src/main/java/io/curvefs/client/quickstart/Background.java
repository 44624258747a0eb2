package io.curvefs.client.quickstart;

import io.curvefs.client.installation.Commands;
import io.curvefs.client.installation.Home;
import io.curvefs.client.installation.ProcessEnd;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * A curvefs process that outlives this one, tracked by a PID file. The PID is trusted only if that
 * process has the expected command line.
 */
final class Background {
  private static final Duration TERMINATE_MAX = Duration.ofSeconds(20);
  private static final Duration KILL_MAX = Duration.ofSeconds(10);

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
  private Background(String title, String name, List<String> command, QuickstartPaths paths) {
    this.title = title;
    this.name = name;
    this.command = List.copyOf(command);
    this.paths = paths;
  }

  static Background s3(QuickstartPaths paths, Settings settings) {
    List<String> command = Commands.s3(paths.s3(), Settings.BUCKET, settings.s3Port());
    return new Background("S3 store", "s3", command, paths);
  }

  static Background metaserver(QuickstartPaths paths, Settings settings) {
    List<String> command = Commands.metaserver(1, settings.metaPort(), paths.metaserver());
    return new Background("metaserver", "metaserver", command, paths);
  }

  static Background mount(QuickstartPaths paths, Settings settings) {
    List<String> command = Commands.line("mount", settings.source(), paths.mount());
    return new Background("mount", "mount", command, paths);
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
    try {
      String line =
          Files.readString(
              Path.of("/proc", Long.toString(process.pid()), "cmdline"), StandardCharsets.UTF_8);
      List<String> arguments = List.of(line.split("\0"));
      int main = arguments.indexOf(Home.MAIN_CLASS);
      return main >= 0
          && Collections.indexOfSubList(arguments.subList(main, arguments.size()), command) == 1;
    } catch (IOException e) {
      return false; // it has exited or belongs to another user
    }
  }

  /** Starts the process in its own session, so that closing a terminal does not stop it. */
  void start(Home home) throws IOException {
    started =
        new ProcessBuilder(Commands.line("setsid", home.curvefs(), command))
            .directory(Path.of("/").toFile())
            .redirectInput(Path.of("/dev/null").toFile())
            .redirectErrorStream(true)
            .redirectOutput(ProcessBuilder.Redirect.appendTo(log().toFile()))
            .start();
    remember(started.pid());
  }

  boolean hasEnded() throws IOException {
    return started != null ? !started.isAlive() : running().isEmpty();
  }

  void remember(long pid) throws IOException {
    Files.writeString(paths.pid(name), pid + "\n");
  }

  void forget() throws IOException {
    Files.deleteIfExists(paths.pid(name));
  }

  /** Returns the last line of its log. */
  String lastWords() {
    try {
      List<String> lines = Files.readAllLines(log(), StandardCharsets.ISO_8859_1);
      return lines.isEmpty() ? "" : lines.get(lines.size() - 1);
    } catch (IOException e) {
      return "";
    }
  }

  /** How a process was stopped. */
  enum Ending {
    NOT_RUNNING,
    IN_ORDER,
    KILLED
  }

  /** Stops the process with SIGTERM, then SIGKILL if necessary. */
  Ending stop() throws IOException {
    Optional<ProcessHandle> process = running();
    if (process.isEmpty()) {
      forget();
      return Ending.NOT_RUNNING;
    }
    process.get().destroy();
    Ending ending = Ending.IN_ORDER;
    if (!ProcessEnd.await(process.get(), TERMINATE_MAX)) {
      ending = Ending.KILLED;
      process.get().destroyForcibly();
      if (!ProcessEnd.await(process.get(), KILL_MAX)) {
        throw new IOException(title + " (process " + process.get().pid() + ") cannot be killed");
      }
    }
    forget();
    return ending;
  }
}
