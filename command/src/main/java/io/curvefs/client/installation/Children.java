package io.curvefs.client.installation;

import io.curvefs.rpc.Deadline;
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
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Processes that end with us. Each has a session of its own, so that Ctrl-C reaches us alone and we
 * end them in order. Thread-safe; closed from any thread.
 */
public final class Children implements AutoCloseable {
  /** Many start at once, on few cores, beside others that work as fast as they can. */
  private static final Duration START_MAX = Duration.ofMinutes(3);

  private static final Duration END_MAX = Duration.ofSeconds(10);
  private static final long POLL_MILLIS = 50;
  private static final int LAST_WORDS_MAX = 2_000;

  private static final File NOTHING = new File("/dev/null");

  private final Path logs;
  private final Deque<Process> running = new ArrayDeque<>();
  private boolean closed;

  /**
   * @param logs directory of what each process says
   */
  public Children(Path logs) {
    this.logs = logs;
  }

  /** Starts a server and returns once it answers at its port of the loopback address. */
  public void serve(String name, int port, List<String> command) throws IOException {
    Process process = start(command, Redirect.from(NOTHING), logOf(name), logOf(name));
    awaitAnswer(name, port, process::isAlive);
  }

  private Path logOf(String name) {
    return logs.resolve(name + ".log");
  }

  private void awaitAnswer(String name, int port, BooleanSupplier isAlive) throws IOException {
    Deadline deadline = Deadline.in(START_MAX);
    while (!Ports.answers(port)) {
      if (!isAlive.getAsBoolean()) {
        throw new IOException("the " + name + " did not start: " + lastWords(logOf(name)));
      }
      if (deadline.hasPassed()) {
        throw new IOException(
            "the " + name + " does not respond on port " + port + ": " + lastWords(logOf(name)));
      }
      pause(POLL_MILLIS);
    }
  }

  /**
   * A server that can be started again and again while this process has files of a mount open that
   * needs it. A child that we start has copies of these files and closes them; closing waits for
   * the mount, and that for the server. So a shell starts it, which is made before there are such
   * files. One thread at a time.
   */
  public final class Restartable {
    private static final String ONE_RUN_PER_LINE = "while read -r line; do \"$@\"; done";

    private final String name;
    private final int port;
    private final Process shell;
    private @Nullable ProcessHandle server;

    /** Does not start the server yet. */
    public Restartable(String name, int port, List<String> command) throws IOException {
      this.name = name;
      this.port = port;
      List<String> loop = new ArrayList<>(List.of("sh", "-c", ONE_RUN_PER_LINE, name));
      loop.addAll(command);
      shell = start(loop, Redirect.PIPE, logOf(name), logOf(name));
    }

    /** Starts it, and returns once it answers at its port. */
    public void begin() throws IOException {
      shell.getOutputStream().write('\n');
      shell.getOutputStream().flush();
      awaitAnswer(name, port, shell::isAlive);
      server = shell.children().findFirst().orElse(null);
    }

    public boolean isAlive() {
      return server != null && server.isAlive();
    }

    /** SIGKILL, unless it is dead. */
    public void kill() throws IOException {
      if (server == null) {
        throw new IllegalStateException("the " + name + " is not running");
      }
      server.destroyForcibly();
      Deadline deadline = Deadline.in(END_MAX);
      while (server.isAlive()) {
        if (deadline.hasPassed()) {
          throw new IOException("process " + server.pid() + " cannot be killed");
        }
        pause(POLL_MILLIS);
      }
    }
  }

  /**
   * How a command ended.
   *
   * @param text its standard output
   */
  public record Ended(int status, String text) {}

  /**
   * Runs a command that may end with that status or a lower one.
   *
   * @throws IOException with what it said, if it fails otherwise or takes longer
   */
  public Ended run(Duration max, int statusMax, List<String> command) throws IOException {
    Path out = Files.createTempFile(logs, "command-", ".out");
    Path errors = Files.createTempFile(logs, "command-", ".err");
    try {
      Process process = start(command, Redirect.from(NOTHING), out, errors);
      if (!ProcessEnd.awaitStatus(process, max)) {
        throw new IOException(
            "'" + String.join(" ", command) + "' timed out after " + max.toSeconds() + " s");
      }
      if (process.exitValue() > statusMax) {
        throw new IOException(
            "'" + String.join(" ", command) + "' failed: " + lastWords(errors) + lastWords(out));
      }
      return new Ended(process.exitValue(), Files.readString(out));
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

  public static void pause(long millis) throws IOException {
    try {
      TimeUnit.MILLISECONDS.sleep(millis);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw (IOException) new InterruptedIOException("interrupted").initCause(e);
    }
  }

  private static String lastWords(Path log) throws IOException {
    String text = Files.readString(log, StandardCharsets.ISO_8859_1).strip();
    return text.substring(Math.max(0, text.length() - LAST_WORDS_MAX));
  }

  /** Ends whatever still runs, what began last first. May be repeated. */
  @Override
  public synchronized void close() throws IOException {
    closed = true;
    while (!running.isEmpty()) {
      ProcessHandle process = running.pop().toHandle();
      List<ProcessHandle> all = Stream.concat(process.descendants(), Stream.of(process)).toList();
      all.forEach(ProcessHandle::destroy);
      for (ProcessHandle one : all) { // each may hold files that are to be removed
        if (!ProcessEnd.await(one, END_MAX)) {
          one.destroyForcibly();
          ProcessEnd.await(one, END_MAX);
        }
      }
    }
  }
}
