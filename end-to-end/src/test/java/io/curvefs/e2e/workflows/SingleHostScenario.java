package io.curvefs.e2e.workflows;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Storage;
import io.curvefs.e2e.workflows.Disruption.Event;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Predicate;
import tools.jackson.databind.json.JsonMapper;

/**
 * One disruption in one setting, for jobs that stay on their host. The verdict is that of a local
 * disk: every byte that write(2) has accepted is in the file, and no call of a surviving program
 * fails. There are two exceptions, both documented:
 *
 * <ul>
 *   <li>Calls fail once their mount has ended, so a job may need a restart after SIGTERM.
 *   <li>A job that is killed during a stall beyond the session may lose the appends that no fsync
 *       or close has acknowledged. The rest must be a prefix from which the job can resume.
 * </ul>
 *
 * <p>The result is checked on the job's host. Only when that has unmounted does a second host open
 * the files, and check them again.
 */
final class SingleHostScenario implements AutoCloseable {
  /** Lets a retried job open its files before the backlog is uploaded. No verdict depends on it. */
  private static final Duration RETRY_HEAD_START = Duration.ofSeconds(2);

  /** One cell of the scenario. */
  record Case(Workflow workflow, Fate fate) {
    String directory() {
      return workflow.name() + "-" + fate;
    }
  }

  private final Cluster cluster;
  private final Disruption disruption;
  private final Setting setting;
  private final Testbed testbed;
  private final Mount mount;
  private final Map<Cell, Fate> fates = new LinkedHashMap<>();

  /** The host on which new jobs start. */
  private volatile Mount host;

  /**
   * @param cluster for this scenario alone, with one data group
   */
  SingleHostScenario(Cluster cluster, Disruption disruption, Setting setting) throws IOException {
    this.cluster = cluster;
    this.disruption = disruption;
    this.setting = setting;
    testbed = new Testbed(cluster, disruption, setting);
    mount = testbed.victimMount;
    host = mount;
  }

  static boolean applies(Disruption disruption, Setting setting, Case job) {
    Workflow workflow = job.workflow();
    if (setting.storage == Storage.VOLUME
        && (workflow.needsBucket() || disruption.during == Event.STORE_OUTAGE)) {
      return false;
    }
    // A stop or an upgrade would wait for the backlog, because data under a lock bypasses the
    // journal.
    return !(workflow.holdsLock() && setting.hasWriteBack && disruption.during.replacesWorker());
  }

  /** Returns a report for each cell, which is empty if it has passed. Call once. */
  List<String> run(List<Case> cases) throws Exception {
    // A write to a volume fails after a quarter of the quarantine, which no stall here reaches.
    testbed.mount(
        setting.storage == Storage.VOLUME ? new String[] {"--quarantine", "600"} : new String[0]);
    testbed.createDirectories(mount, cases.stream().map(Case::directory).toList());
    cases.forEach(this::start);
    testbed.workAtStart();
    awaitUploads();
    disrupt(disruption.before, () -> {});
    testbed.workUntilFailure();
    disrupt(disruption.during, this::killAndContinue);
    finish();
    mount.unmount();
    testbed.log("the other host checks");
    host = testbed.survivorMount;
    testbed.forEachCell(cell -> cell.verify("on another host, the check"));
    return testbed.reports();
  }

  private void start(Case job) {
    List<String> conditions = new ArrayList<>(List.of("one-host"));
    if (disruption.during == Event.STALL && job.fate().killsJob()) {
      conditions.add("may-lose-appends");
    }
    Cell cell =
        new Cell(
            job.workflow(),
            role -> testbed.launch(job.workflow(), role, host.path(job.directory()), conditions));
    testbed.cells.add(cell);
    fates.put(cell, job.fate());
  }

  /** Causes an event, runs an action during it, and ends it. Uploads may still be held then. */
  private void disrupt(Event event, Runnable meanwhile) {
    testbed.log(event);
    Runnable end =
        switch (event) {
          case NONE -> () -> {};
          case ELECTION -> killLeader();
          case METASERVER_RESTART -> stopMetaserver();
          case STALL -> stall();
          case STORE_OUTAGE -> killStore();
          case SIGTERM -> this::remount;
          case UPGRADE -> this::upgrade;
        };
    meanwhile.run();
    end.run();
  }

  // Each of the next four methods begins an event, and returns the action that ends it.

  private Runnable killLeader() {
    Await.until("all replicas", Testbed.PHASE_MAX, () -> cluster.members().exit() == 0);
    AtomicInteger found = new AtomicInteger();
    Await.until("a leader", Testbed.PHASE_MAX, () -> found.updateAndGet(none -> dataLeader()) != 0);
    int leader = found.get();
    cluster.metaserver(leader).kill();
    return () -> {
      Await.until(
          "a new leader", Testbed.PHASE_MAX, () -> !List.of(0, leader).contains(dataLeader()));
      cluster.startMetaserver(leader);
    };
  }

  private Runnable stopMetaserver() {
    cluster.metaserver(1).stop();
    return () -> cluster.startMetaserver(1);
  }

  private Runnable stall() {
    testbed.victim.stall();
    return () -> {
      testbed.awaitSessionExpiry();
      testbed.victim.wake();
    };
  }

  private Runnable killStore() {
    cluster.s3().kill();
    testbed.victim.regainStore(); // the held uploads fail now
    return () -> {
      awaitKilledJobs();
      cluster.startS3();
    };
  }

  /** Returns 0 if the data group has no known leader. */
  private int dataLeader() {
    Shell.Result status = cluster.balance("status", "--json");
    return status.exit() != 0
        ? 0
        : JsonMapper.shared()
            .readTree(status.out())
            .required("groups")
            .valueStream()
            .filter(group -> group.required("id").asInt() == 1)
            .mapToInt(group -> group.path("leader").asInt(0))
            .sum();
  }

  private void remount() {
    letFlushWithoutJournal();
    testbed.victim.terminate();
    testbed.announce(Phase.FAILURE);
    testbed.announce(Phase.DETECTED);
    testbed.forEachCell(Cell::awaitJobs); // none may find the next mount
    mount.mount();
  }

  private void upgrade() {
    letFlushWithoutJournal();
    mount.upgrade().ok();
  }

  /** A stop or an upgrade keeps a journal's backlog, but waits for the upload of other data. */
  private void letFlushWithoutJournal() {
    if (!setting.hasWriteBack) {
      testbed.victim.regainStore();
    }
  }

  /** The surviving jobs keep their files open until a stop or an upgrade is over. */
  private void killAndContinue() {
    Job.kill(cells(Fate::killsJob).stream().map(cell -> cell.victim).toList());
    Testbed.forEach(cells(Fate.CHILD_KILLED::equals), cell -> cell.victim.killChildren());
    if (!disruption.during.replacesWorker()) {
      testbed.announce(Phase.FAILURE);
    }
  }

  private void finish() throws InterruptedException {
    testbed.announce(Phase.FAILURE);
    awaitKilledJobs();
    cells(Fate.RETRIED::equals).forEach(Cell::beginRestart);
    Thread.sleep(RETRY_HEAD_START.toMillis());
    testbed.victim.regainStore();
    testbed.announce(Phase.DETECTED);
    testbed.forEachCell(Cell::awaitJobs);
    awaitUploads();
    boolean mayFail = disruption.during == Event.SIGTERM;
    testbed.forEachCell(cell -> cell.finishOnSameHost(fates.get(cell).killsJob(), mayFail));
    fates.forEach(
        (cell, fate) ->
            cell.permittedLosses()
                .forEach(loss -> testbed.log(cell.workflow.name() + "/" + fate + " " + loss)));
  }

  /** A killed program's exit waits up to 5 s for its data, and then leaves it to the mount. */
  private void awaitKilledJobs() {
    Testbed.forEach(cells(Fate::killsJob), Cell::awaitVictimExit);
  }

  /** Opens no file, because that would give a killed job's data a live writer. */
  private void awaitUploads() {
    Predicate<String> backlog =
        Set.of("curvefs.write.buffer.bytes.used", "curvefs.writeback.blocks")::contains;
    Await.until("the mount's uploads", Testbed.PHASE_MAX, () -> mount.counted(backlog) == 0);
  }

  private List<Cell> cells(Predicate<Fate> fate) {
    return testbed.cells.stream().filter(cell -> fate.test(fates.get(cell))).toList();
  }

  @Override
  public void close() throws IOException {
    testbed.close();
  }
}
