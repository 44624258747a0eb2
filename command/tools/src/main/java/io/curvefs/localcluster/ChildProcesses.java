package io.curvefs.localcluster;

import io.curvefs.client.process.ProcessExitWaiter;
import io.curvefs.runtime.rpc.Deadline;
import java.io.File;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.lang.ProcessBuilder.Redirect;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.function.BooleanSupplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Child processes that are stopped when this process exits. Each runs in its own session, so Ctrl-C
 * reaches only this process, which then stops them in order. Thread-safe; any thread may close it.
 */
public final class ChildProcesses implements AutoCloseable {
  /** Generous, because many processes start at once on a few busy cores. */
  private static final Duration START_TIMEOUT = Duration.ofMinutes(3);

  private static final Duration EXIT_TIMEOUT = Duration.ofSeconds(10);
  private static final long POLL_MILLIS = 50;
  private static final int LOG_TAIL_CHARS_MAX = 2_000;

  private static final File DEV_NULL = new File("/dev/null");

  private final Path logs;
  private final Deque<Process> running = new ArrayDeque<>();
  private boolean closed;

  /** Creates an empty set of processes whose output goes to the given directory. */
  public ChildProcesses(Path logs) {
    this.logs = logs;
  }

  private Path logOf(String name) {
    return logs.resolve(name + ".log");
  }

  private void awaitListening(String name, int port, BooleanSupplier isAlive) throws IOException {
    Deadline deadline = Deadline.in(START_TIMEOUT);
    while (!LoopbackPorts.isListening(port)) {
      if (!isAlive.getAsBoolean()) {
        throw new IOException("the " + name + " did not start: " + logTail(logOf(name)));
      }
      if (deadline.hasPassed()) {
        throw new IOException(
            "the " + name + " does not respond on port " + port + ": " + logTail(logOf(name)));
      }
      ProcessExitWaiter.pause(POLL_MILLIS);
    }
  }

  /**
   * A server that can be restarted while this process has open files in a mount that depends on it.
   * A direct child would inherit these descriptors and close them; the close would wait for the
   * mount, and the mount for the server. The server is therefore launched by a shell that is
   * started before the files are opened. Not thread-safe.
   */
  public final class RestartableServer {
    private static final String ONE_RUN_PER_LINE = "while read -r line; do \"$@\"; done";

    private final String name;
    private final int port;
    private final Process shell;
    private @Nullable ProcessHandle server;

    /** Starts the shell, but not yet the server. */
    public RestartableServer(String name, int port, List<String> command) throws IOException {
      this.name = name;
      this.port = port;
      List<String> loop = new ArrayList<>(List.of("sh", "-c", ONE_RUN_PER_LINE, name));
      loop.addAll(command);
      shell = start(loop, Redirect.PIPE, logOf(name), logOf(name));
    }

    /** Starts the server, and returns once it accepts connections. */
    public void launch() throws IOException {
      shell.getOutputStream().write('\n');
      shell.getOutputStream().flush();
      awaitListening(name, port, shell::isAlive);
      server = shell.children().findFirst().orElse(null);
    }

    public boolean isAlive() {
      return server != null && server.isAlive();
    }

    /** Sends SIGKILL, unless the server is already dead. */
    public void kill() throws IOException {
      if (server == null) {
        throw new IllegalStateException("the " + name + " is not running");
      }
      server.destroyForcibly();
      Deadline deadline = Deadline.in(EXIT_TIMEOUT);
      while (server.isAlive()) {
        if (deadline.hasPassed()) {
          throw new IOException("process " + server.pid() + " cannot be killed");
        }
        ProcessExitWaiter.pause(POLL_MILLIS);
      }
    }
  }

  /** A command's exit status and standard output. */
  public record CommandResult(int status, String text) {}

  /**
   * Runs a command, accepting any exit status up to {@code statusMax}.
   *
   * @throws IOException if it times out, or with its output if it exits with a higher status
   */
  public CommandResult run(Duration max, int statusMax, List<String> command) throws IOException {
    Path out = Files.createTempFile(logs, "command-", ".out");
    Path errors = Files.createTempFile(logs, "command-", ".err");
    try {
      Process process = start(command, Redirect.from(DEV_NULL), out, errors);
      if (!ProcessExitWaiter.awaitStatus(process, max)) {
        throw new IOException(
            "'" + String.join(" ", command) + "' timed out after " + max.toSeconds() + " s");
      }
      if (process.exitValue() > statusMax) {
        throw new IOException(
            "'" + String.join(" ", command) + "' failed: " + logTail(errors) + logTail(out));
      }
      return new CommandResult(process.exitValue(), Files.readString(out));
    } finally {
      Files.deleteIfExists(out);
      Files.deleteIfExists(errors);
    }
  }

  private synchronized Process start(List<String> command, Redirect in, Path out, Path errors)
      throws IOException {
    if (closed) {
      throw new InterruptedIOException("the benchmark is ending");
    }
    running.removeIf(process -> !process.isAlive());
    List<String> detached = new ArrayList<>(List.of("setsid", "--wait"));
    detached.addAll(command);
    ProcessBuilder builder =
        new ProcessBuilder(detached)
            .directory(Path.of("/").toFile())
            .redirectInput(in)
            .redirectOutput(out.toFile());
    if (out.equals(errors)) {
      builder.redirectErrorStream(true);
    } else {
      builder.redirectError(errors.toFile());
    }
    Process process = builder.start();
    running.push(process);
    return process;
  }

  private static String logTail(Path log) throws IOException {
    String text = Files.readString(log, StandardCharsets.ISO_8859_1).strip();
    return text.substring(Math.max(0, text.length() - LOG_TAIL_CHARS_MAX));
  }

  /** Stops all running processes in reverse start order. Idempotent. */
  @Override
  public synchronized void close() throws IOException {
    closed = true;
    while (!running.isEmpty()) {
      ProcessHandle process = running.pop().toHandle();
      List<ProcessHandle> all = Stream.concat(process.descendants(), Stream.of(process)).toList();
      all.forEach(ProcessHandle::destroy);
      for (ProcessHandle one : all) { // each may hold open files that are about to be deleted
        if (!ProcessExitWaiter.await(one, EXIT_TIMEOUT)) {
          one.destroyForcibly();
          ProcessExitWaiter.await(one, EXIT_TIMEOUT);
        }
      }
    }
  }
}
