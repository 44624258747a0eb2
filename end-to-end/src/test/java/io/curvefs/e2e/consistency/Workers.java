package io.curvefs.e2e.consistency;

import static java.nio.file.StandardOpenOption.APPEND;
import static java.nio.file.StandardOpenOption.CREATE;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.localcluster.LocalClusterArguments;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.stream.Stream;

/** The worker processes of one run, and the history files that they write. */
final class Workers {
  private static final Path PROGRAM =
      Checkout.HOME.resolve("end-to-end/src/test/resources/consistency/worker.py");
  private static final Duration EXIT_TIMEOUT = Duration.ofMinutes(5);

  private final Path directory;
  private final List<String> hosts;
  private final long seed;
  private final List<Worker> running = new CopyOnWriteArrayList<>();
  private final List<Path> histories = new ArrayList<>();

  private record Worker(String name, String host, Process process) {}

  /**
   * @param hosts the hosts whose files the readers read
   */
  Workers(Path directory, List<String> hosts, long seed) {
    this.directory = directory;
    this.hosts = hosts;
    this.seed = seed;
    histories.add(directory.resolve("crashes"));
  }

  /** Starts a role of worker.py. */
  void start(ClientHost host, String role) {
    launch(host, role);
  }

  /** Runs a role of finite length and waits for its end. */
  void run(ClientHost host, String role) {
    awaitExit(launch(host, role));
  }

  private Worker launch(ClientHost host, String role) {
    String name = host.name() + "." + role + "." + histories.size();
    Path history = directory.resolve(name);
    histories.add(history);
    List<String> command =
        LocalClusterArguments.line(
            // On one CPU, the load must yield to a process that restarts.
            Testbed.HAS_ONE_CPU ? List.of("nice", "-n", "19") : List.of(),
            List.of("python3", "-IS", PROGRAM, role, host.name(), String.join(",", hosts)),
            List.of(host.mountPoint(), history, seed));
    try {
      Process process =
          Checkout.process(command)
              .redirectErrorStream(true)
              .redirectOutput(output(name).toFile())
              .start();
      Worker worker = new Worker(name, host.name(), process);
      running.add(worker);
      return worker;
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private Path output(String worker) {
    return directory.resolve(worker + ".out");
  }

  private void awaitExit(Worker worker) {
    Await.until("the exit of " + worker.name, EXIT_TIMEOUT, () -> !worker.process.isAlive());
    running.remove(worker);
    assertThat(worker.process.exitValue())
        .as("exit status of %s, which printed: %s", worker.name, read(output(worker.name)))
        .isZero();
  }

  /** Lets each worker finish its operation and exit. */
  void stop() throws IOException {
    for (Worker worker : running) {
      worker.process.getOutputStream().close();
    }
    running.forEach(this::awaitExit);
  }

  /** Kills the workers of a host whose mount was killed, and records the crash. */
  void crash(String host, long killedAt, Runnable abortIo) {
    List<Worker> victims = running.stream().filter(one -> one.host.equals(host)).toList();
    victims.forEach(worker -> worker.process.destroyForcibly());
    abortIo.run();
    Await.until(
        "the exit of the workers on " + host,
        EXIT_TIMEOUT,
        () -> victims.stream().noneMatch(worker -> worker.process.isAlive()));
    running.removeAll(victims);
    recordFault("crash", host, killedAt);
  }

  /** Adds a fault that has ended now to the history. */
  void recordFault(String type, String host, long begin) {
    String line = begin + "\ttype=" + type + "\thost=" + host + "\tend=" + System.nanoTime() + "\n";
    try {
      Files.writeString(directory.resolve("crashes"), line, CREATE, APPEND);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /** The names of the workers that have not completed an operation begun after a time. */
  List<String> idleSince(History history, long time) {
    List<String> idle = new ArrayList<>(running.stream().map(Worker::name).toList());
    history
        .all()
        .filter(one -> one.begin() > time && one.succeeded())
        .forEach(one -> idle.remove(one.process()));
    return idle;
  }

  /** The history so far. */
  History history() {
    return new History(histories.stream().filter(Files::exists).flatMap(Workers::completeLines));
  }

  private static Stream<String> completeLines(Path file) {
    String text = read(file);
    return text.substring(0, text.lastIndexOf('\n') + 1).lines();
  }

  private static String read(Path file) {
    try {
      return Files.readString(file);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }
}
