package io.curvefs.e2e.consistency;

import static io.curvefs.localcluster.LocalClusterArguments.line;
import static java.util.stream.Collectors.counting;
import static java.util.stream.Collectors.groupingBy;
import static java.util.stream.Collectors.toList;
import static java.util.stream.Collectors.toSet;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Concurrently;
import io.curvefs.e2e.fixture.Storage;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.LocalTime;
import java.time.ZoneId;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.stream.Stream;

/** A new file system of a testbed with its mounts, their workers, and the faults injected. */
final class Run implements AutoCloseable {
  private static final Duration PROGRESS_TIMEOUT = Duration.ofMinutes(4);

  private final Testbed testbed;
  private final long seed;
  private final List<MountConfig> configs;
  private final String fileSystem;
  private final Workers workers;
  private final Map<String, ClientHost> clients = new ConcurrentHashMap<>();

  /** The faults in effect, with their start times. */
  private final Map<Fault, Long> active = new LinkedHashMap<>();

  private final Thread cleanup = new Thread(this::killClients);
  private boolean passed;

  Run(Testbed testbed, long seed, List<MountConfig> configs) throws IOException {
    this(testbed, seed, configs, Storage.CHOSEN);
  }

  Run(Testbed testbed, long seed, List<MountConfig> configs, Storage storage) throws IOException {
    this.testbed = testbed;
    this.seed = seed;
    this.configs = configs;
    fileSystem = testbed.newFileSystem(storage);
    Path histories = Files.createDirectories(testbed.directory().resolve(fileSystem + "/history"));
    workers = new Workers(histories, hosts(), seed);
    Runtime.getRuntime().addShutdownHook(cleanup);
  }

  String fileSystem() {
    return fileSystem;
  }

  List<String> hosts() {
    return configs.stream().map(MountConfig::host).toList();
  }

  ClientHost client(String host) {
    return clients.get(host);
  }

  Workers workers() {
    return workers;
  }

  /** Mounts on all hosts and creates the files and directories that workers expect. */
  void mount() {
    report(fileSystem + " on " + configs);
    Concurrently.forEach(configs, this::mount);
    workers.run(client(hosts().get(0)), "setup");
  }

  /** Adds a mount. One that is not among {@link #hosts} gets no faults and is not audited. */
  ClientHost mount(MountConfig config) {
    ClientHost client = new ClientHost(testbed, fileSystem, config, workers);
    clients.put(config.host(), client);
    client.start();
    return client;
  }

  void inject(Fault fault) {
    report("inject " + fault);
    active.put(fault, System.nanoTime());
    Runnable action =
        switch (fault.kind()) {
          case PARTITION -> () -> testbed.network().partition(fault.hosts(), fault.unreachable());
          case PAUSE -> () -> forNodes(fault, node -> node.signal("STOP"));
          case KILL -> () -> forNodes(fault, Node::kill);
        };
    action.run();
  }

  void repair(Fault fault) {
    long begin = active.remove(fault);
    Runnable action =
        switch (fault.kind()) {
          case PARTITION -> testbed.network()::heal;
          case PAUSE -> () -> forNodes(fault, node -> node.signal("CONT"));
          case KILL -> () -> forNodes(fault, Node::start);
        };
    action.run();
    hosts().stream()
        .filter(fault::cutsOff)
        .forEach(host -> workers.recordFault("cut-off", host, begin));
    report("repaired " + fault);
  }

  private void forNodes(Fault fault, Consumer<Node> action) {
    for (String host : fault.hosts()) {
      action.accept(clients.containsKey(host) ? client(host) : testbed.servers().get(host));
    }
  }

  /**
   * Waits until every worker has completed another operation, and the history has enough of each
   * type. A slow machine therefore makes a run longer, not weaker.
   */
  void awaitProgress(Map<String, Integer> minimums) throws InterruptedException {
    long start = System.nanoTime();
    awaitNone(
        "workers and operations without progress",
        history -> {
          Map<String, Long> counts = history.counts();
          Stream<String> tooFew =
              minimums.keySet().stream()
                  .filter(type -> counts.getOrDefault(type, 0L) < minimums.get(type));
          return Stream.concat(workers.idleSince(history, start).stream(), tooFew).toList();
        });
  }

  /** Waits until the checker has found each kind of violation. */
  void awaitViolations(Violation.Kind... kinds) throws InterruptedException {
    awaitNone(
        "violations not found",
        history -> {
          Set<Violation.Kind> found =
              violations(history).stream().map(Violation::kind).collect(toSet());
          return Stream.of(kinds).filter(kind -> !found.contains(kind)).toList();
        });
  }

  /** Waits until nothing is outstanding in the history. */
  void awaitNone(String what, Function<History, List<?>> outstanding) throws InterruptedException {
    long start = System.nanoTime();
    List<?> left;
    do {
      Thread.sleep(1000);
      left = outstanding.apply(workers.history());
    } while (!left.isEmpty() && System.nanoTime() - start < PROGRESS_TIMEOUT.toNanos());
    assertThat(left).as("seed %d: %s", seed, what).isEmpty();
  }

  /** Reads everything on each mount, ends them all, and reads it again with empty caches. */
  void audit(Consumer<ClientHost> end) {
    hosts().forEach(host -> workers.run(client(host), "auditor"));
    clients.values().forEach(end);
    workers.run(mount(MountConfig.of("auditor")), "auditor");
  }

  /** Fails the test unless fsck finds the file system consistent. */
  void fsck(List<String> options) {
    report(testbed.curvefs(line("fsck", fileSystem, options)).ok().out().strip());
  }

  private List<Violation> violations(History history) {
    return Checker.violations(
        history,
        configs.stream().filter(MountConfig::hasTimeouts).map(MountConfig::host).collect(toSet()));
  }

  /** Checks the history and prints a summary. */
  List<Violation> check() {
    History history = workers.history();
    List<Violation> violations = violations(history);
    report("completed " + history.counts() + ", errors " + history.errors());
    Map<String, List<Violation>> groups =
        violations.stream().collect(groupingBy(Run::group, TreeMap::new, toList()));
    groups.forEach((group, all) -> report(all.size() + " x " + group + ", first " + all.get(0)));
    return violations;
  }

  private static String group(Violation violation) {
    Operation operation = violation.operation();
    return violation.kind() + " in " + operation.directory() + " on " + operation.host();
  }

  void assertConsistent() {
    assertThat(check().stream().collect(groupingBy(Violation::kind, counting())))
        .as("seed %d: violations (examples are printed above)", seed)
        .isEmpty();
  }

  /** Without this call the testbed keeps its files. */
  void markPassed() {
    passed = true;
  }

  /** Prints both clocks, to match the history with the logs. */
  void report(String text) {
    LocalTime time = LocalTime.now(ZoneId.systemDefault());
    System.out.printf("%tT %d seed %d: %s%n", time, System.nanoTime(), seed, text);
  }

  private void killClients() {
    clients.values().forEach(ClientHost::kill);
  }

  /** Leaves the servers healthy for the next run. */
  @Override
  public void close() {
    if (!passed) {
      testbed.keepFiles();
    }
    try {
      List.copyOf(active.keySet()).forEach(this::repair);
    } finally {
      killClients();
      Runtime.getRuntime().removeShutdownHook(cleanup);
    }
  }
}
