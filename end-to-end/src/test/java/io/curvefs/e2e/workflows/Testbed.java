package io.curvefs.e2e.workflows;

import static io.curvefs.localcluster.LocalClusterArguments.line;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Concurrently;
import io.curvefs.e2e.fixture.Memcached;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Storage;
import io.curvefs.objectstore.testing.HttpFaultProxy;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * The file system of one scenario, with two hosts and the cells that run on them. All cells run at
 * once, each in its own directory, and pass the {@link Phase}s together.
 */
final class Testbed implements AutoCloseable {
  static final Duration PHASE_MAX = Duration.ofMinutes(1);

  private static final Duration START_MAX = Duration.ofMinutes(3);

  /** A mount flushes open files after 5 s, which no program can observe. */
  private static final Duration PERIODIC_FLUSH = Duration.ofSeconds(7);

  /** A directory on the local disk. */
  final Path local;

  final Mount victimMount;
  final Mount survivorMount;
  final Victim victim;
  final List<Cell> cells = new ArrayList<>();

  private final Cluster cluster;
  private final Setting setting;
  private final String name;
  private final HttpFaultProxy link;
  private final List<Job> jobs = new CopyOnWriteArrayList<>();
  private @Nullable Memcached memcached;

  Testbed(Cluster cluster, Enum<?> event, Setting setting) throws IOException {
    this.cluster = cluster;
    this.setting = setting;
    name = (event + "-" + setting).toLowerCase(Locale.ROOT).replace('_', '-');
    local = Files.createDirectory(cluster.directory().resolve(name));
    link = new HttpFaultProxy(cluster.endpoint());
    List<String> options = setting.hasWriteBack ? List.of("writeback") : List.of();
    // Only a site gives a mount its own endpoint. It also changes the default of the second option.
    List<String> site =
        setting.storage == Storage.BUCKET
            ? List.of("site=victim", "memcached_populate=read")
            : List.of();
    synchronized (cluster) {
      victimMount = cluster.unmounted(name, line(options, site).toArray(String[]::new));
      survivorMount = cluster.unmounted(name, options.toArray(String[]::new));
    }
    victim = new Victim(victimMount, link);
  }

  /** Returns each cell's {@link Cell#report}. */
  List<String> reports() {
    return cells.stream().map(cell -> cell.report(logs())).toList();
  }

  private String logs() {
    return "In %s, the victim's log is %s.log, and the survivor's %s.log"
        .formatted(
            cluster.directory().getFileName(),
            victimMount.root().getFileName(),
            survivorMount.root().getFileName());
  }

  /**
   * Creates the file system and mounts it on both hosts.
   *
   * @param options of {@code fs create}
   */
  void mount(String... options) {
    cluster.createFileSystem(setting.storage, name, options);
    List<String> site = line("site", "add", "victim", "--fs", name, "--endpoint", link.endpoint());
    if (setting.hasSharedCache) {
      memcached = Memcached.start("-m", "256");
      cluster.cacheCluster("add", name, memcached.address()).ok();
      cluster.cacheCluster("bind", name, "--fs", name).ok();
      site = line(site, "--cache-cluster", name);
    }
    if (setting.storage == Storage.BUCKET) {
      cluster.run(site).ok();
    }
    Mount.mountAll(victimMount, survivorMount);
  }

  /** Gives the jobs their script, and directories of these names in a mount and on the disk. */
  void createDirectories(Mount mount, List<String> names) throws IOException {
    Files.copy(Workflow.SCRIPT, local.resolve("workflows.py"));
    Shell.run("chmod", "a+rX", local, local.resolve("workflows.py")).ok();
    for (Path parent : List.of(local, mount.root())) {
      List<Path> directories = names.stream().map(parent::resolve).toList();
      Shell.run(line("install", "-d", "-o", Job.USER, "-g", Job.USER, directories).toArray()).ok();
    }
  }

  /**
   * Starts a role of a workflow.
   *
   * @param directory one of those that were created, in the mount of the job's host
   * @param conditions what the manual tells a user to expect
   */
  Job launch(Workflow workflow, String role, Path directory, List<String> conditions) {
    List<String> cache = setting.hasSharedCache ? List.of("shared-cache") : List.of();
    List<String> arguments = line(workflow.name(), role, directory, conditions, cache);
    Job job =
        new Job(local.resolve("workflows.py"), arguments, local.resolve(directory.getFileName()));
    jobs.add(job);
    return job;
  }

  void workAtStart() {
    work(Phase.START, START_MAX);
  }

  /** Lets the jobs write data that the victim cannot upload. */
  void workUntilFailure() throws InterruptedException {
    if (setting.hasWriteBack) {
      link.holdUploads();
    }
    work(Phase.BACKLOG, PHASE_MAX);
    if (setting.hasWriteBack) {
      Thread.sleep(PERIODIC_FLUSH.toMillis());
    }
    work(Phase.FLUSHED, PHASE_MAX);
    link.holdUploads();
    work(Phase.OUTAGE, PHASE_MAX);
  }

  private void work(Phase phase, Duration timeout) {
    announce(phase);
    forEachCell(cell -> cell.awaitEndOf(phase, timeout));
  }

  void announce(Phase phase) {
    log(phase);
    cells.forEach(cell -> cell.announce(phase));
  }

  void awaitSessionExpiry() {
    Await.until(
        "the expiry of the victim's session",
        PHASE_MAX,
        () ->
            !cluster
                .run(List.of("clients", "--json"))
                .ok()
                .out()
                .contains(victimMount.root() + "\""));
  }

  List<Duration> cpuTimes() {
    return jobs.stream().map(Job::cpuTime).toList();
  }

  void log(Object event) {
    System.out.printf("%tT %s: %s%n", System.currentTimeMillis(), name, event);
  }

  void forEachCell(Consumer<Cell> step) {
    forEach(cells, step);
  }

  static void forEach(List<Cell> cells, Consumer<Cell> step) {
    Concurrently.forEach(cells, cell -> cell.attempt(() -> step.accept(cell)));
  }

  @Override
  public void close() throws IOException {
    victim.wake();
    Job.kill(jobs);
    victimMount.forget();
    survivorMount.forget();
    if (memcached != null) {
      memcached.close();
    }
    link.close();
  }
}
