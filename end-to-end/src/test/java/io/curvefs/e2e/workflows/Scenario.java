package io.curvefs.e2e.workflows;

import static io.curvefs.e2e.workflows.Failure.Effect.ENDS_SESSION;
import static io.curvefs.e2e.workflows.Failure.Effect.KILLS_JOBS;
import static io.curvefs.e2e.workflows.Failure.Effect.LOSES_UNFLUSHED;
import static io.curvefs.localcluster.LocalClusterArguments.line;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Concurrently;
import io.curvefs.e2e.fixture.Memcached;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.OrdinaryUser;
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
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * One failure in one setting, on its own file system with two hosts. All workflows run at once,
 * each in its own directory, and pass the {@link Phase}s together.
 */
final class Scenario implements AutoCloseable {
  private static final Duration START_MAX = Duration.ofMinutes(3);
  private static final Duration PHASE_MAX = Duration.ofMinutes(1);

  /** A mount flushes open files after 5 s, which no program can observe. */
  private static final Duration PERIODIC_FLUSH = Duration.ofSeconds(7);

  /** If no job has run for this long, the unfinished ones are taken to wait for the victim. */
  private static final Duration QUIET = Duration.ofSeconds(4);

  private final Cluster cluster;
  private final Failure failure;
  private final Setting setting;
  private final String name;
  private final Path local;
  private final HttpFaultProxy link;
  private final Mount victimMount;
  private final Mount survivorMount;
  private final Victim victim;
  private final List<Cell> cells = new ArrayList<>();
  private final List<Job> jobs = new CopyOnWriteArrayList<>();
  private @Nullable Memcached memcached;
  private @Nullable OrdinaryUser user;

  Scenario(Cluster cluster, Failure failure, Setting setting) throws IOException {
    this.cluster = cluster;
    this.failure = failure;
    this.setting = setting;
    name = (failure + "-" + setting).toLowerCase(Locale.ROOT).replace('_', '-');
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

  /** Returns the finished cells. Call once. */
  List<Cell> run(List<Workflow> workflows) throws Exception {
    createFileSystem();
    Mount.mountAll(victimMount, survivorMount);
    user = new OrdinaryUser(Job.USER, Job.USER, local.resolve("user"), cluster, survivorMount);
    start(workflows);
    workUntilFailure();
    fail();
    finishAndRecover();
    if (victimMount.isMounted()) {
      forEachCell(Cell::awaitVictimExit);
      victimMount.unmount(); // waits for its uploads
      forEachCell(cell -> cell.verify("after the host's return, the check"));
    }
    return cells;
  }

  String logs() {
    return "The victim's log is %s.log, and the survivor's %s.log"
        .formatted(victimMount.root().getFileName(), survivorMount.root().getFileName());
  }

  private void createFileSystem() {
    cluster.createFileSystem(setting.storage, name);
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
  }

  private void start(List<Workflow> workflows) throws IOException {
    Files.copy(Workflow.SCRIPT, local.resolve("workflows.py"));
    Shell.run("chmod", "a+rX", local, local.resolve("workflows.py")).ok();
    for (Path parent : List.of(local, survivorMount.root())) {
      List<Path> directories = workflows.stream().map(each -> parent.resolve(each.name())).toList();
      Shell.run(line("install", "-d", "-o", Job.USER, "-g", Job.USER, directories).toArray()).ok();
    }
    workflows.forEach(workflow -> cells.add(new Cell(workflow, role -> launch(workflow, role))));
  }

  private Job launch(Workflow workflow, String role) {
    Mount mount = role.equals("victim") ? victimMount : survivorMount;
    List<String> arguments = line(workflow.name(), role, mount.path(workflow.name()), conditions());
    Job job = new Job(local.resolve("workflows.py"), arguments, local.resolve(workflow.name()));
    jobs.add(job);
    return job;
  }

  /** What the manual tells a user to expect. */
  private List<String> conditions() {
    List<String> conditions = new ArrayList<>();
    if (setting.hasWriteBack && failure.has(ENDS_SESSION)) {
      conditions.add("may-lose-closed");
    }
    if (failure.has(LOSES_UNFLUSHED)) {
      conditions.add("may-lose-unflushed");
    }
    if (setting.hasSharedCache) {
      conditions.add("shared-cache");
    }
    return conditions;
  }

  private void workUntilFailure() throws InterruptedException {
    work(Phase.START, START_MAX);
    if (setting.hasWriteBack) {
      writeback("wait", survivorMount.root()).ok();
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

  private void announce(Phase phase) {
    log(phase);
    cells.forEach(cell -> cell.announce(phase));
  }

  private void fail() {
    failure.begin.accept(victim);
    if (failure.has(KILLS_JOBS)) {
      Job.kill(cells.stream().map(cell -> cell.victim).toList());
    }
    announce(Phase.FAILURE);
    if (failure.has(ENDS_SESSION)) {
      Await.until("the expiry of the victim's session", PHASE_MAX, () -> !hasSession(victimMount));
    } else if (failure.has(KILLS_JOBS)) {
      forEachCell(Cell::awaitVictimExit); // as a scheduler does if the host responds
    }
    announce(Phase.DETECTED);
  }

  private boolean hasSession(Mount mount) {
    return cluster.run(List.of("clients", "--json")).ok().out().contains(mount.root() + "\"");
  }

  /** The victim returns when the jobs have finished, or if they may, wait for it. */
  private void finishAndRecover() {
    CompletableFuture<Void> finished =
        CompletableFuture.runAsync(
            () -> forEachCell(this::finish), task -> new Thread(task).start());
    List<Duration> before;
    do {
      before = cpuTimes();
      finished.copy().completeOnTimeout(null, QUIET.toMillis(), TimeUnit.MILLISECONDS).join();
    } while (!finished.isDone() && (failure.losesHost() || !cpuTimes().equals(before)));
    log(finished.isDone() ? "the failure ends" : "the failure ends while jobs wait");
    failure.end.accept(victim);
    finished.join();
  }

  private List<Duration> cpuTimes() {
    return jobs.stream().map(Job::cpuTime).toList();
  }

  private void finish(Cell cell) {
    // A write to a volume has a deadline, which a stall can exceed.
    boolean mayFail = failure.has(LOSES_UNFLUSHED) || setting.storage == Storage.VOLUME;
    Path directory = survivorMount.path(cell.workflow.name());
    cell.finish(failure.has(KILLS_JOBS), mayFail, () -> writeback("resume", directory));
  }

  private void log(Object event) {
    System.out.printf("%tT %s: %s%n", System.currentTimeMillis(), name, event);
  }

  private synchronized Shell.Result writeback(String command, Path directory) {
    return user.run(line("curvefs", "writeback", command, directory, "--timeout", "2m"));
  }

  private void forEachCell(Consumer<Cell> step) {
    Concurrently.forEach(cells, cell -> cell.attempt(() -> step.accept(cell)));
  }

  @Override
  public void close() throws IOException {
    victim.wake();
    Job.kill(jobs);
    victimMount.forget();
    survivorMount.forget();
    if (user != null) {
      user.close();
    }
    if (memcached != null) {
      memcached.close();
    }
    link.close();
  }
}
