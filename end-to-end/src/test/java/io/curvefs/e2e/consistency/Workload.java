package io.curvefs.e2e.consistency;

import static java.util.Map.entry;

import io.curvefs.e2e.fixture.Storage;
import java.io.IOException;
import java.util.List;
import java.util.Map;

/** The mixed workload of the consistency tests: the same roles on every host, under a schedule. */
final class Workload {
  /** Options that all mounts get in addition, separated by commas. */
  private static final String OPTIONS = System.getProperty("curvefs.test.mount-options", "");

  /** The short timeout on host c makes uploads fail, which exercises the error paths. */
  static final List<MountConfig> MOUNTS =
      List.of(
          MountConfig.of("a").with(OPTIONS),
          MountConfig.of("b").with(OPTIONS).inOwnPidNamespace(),
          MountConfig.of("c").with(OPTIONS).with("s3_timeout=2"));

  private static final List<String> ROLES =
      List.of(
          "mapping-publisher",
          "mapping-follower",
          "sendfile-reader",
          "rewriter",
          "rereader",
          "logger",
          "positioned-logger",
          "flock",
          "fcntl",
          "namer");

  private static final List<String> PATH_ROLES =
      List.of("quiet-replacer", "active-replacer", "resolver", "mover", "racer", "reviser");

  private static final MountConfig IMMUTABLE = MountConfig.of("immutable").with("immutable");

  private static final boolean CAN_CLONE = Storage.CHOSEN == Storage.BUCKET;

  /** Successful operations without which a run proves too little. */
  private static final Map<String, Integer> MINIMUMS =
      Map.ofEntries(
          entry("publish-rename", 10),
          entry("publish-symlink", 10),
          entry("publish-exchange", 10),
          entry("publish-directory", 10),
          entry("publish-recreate", 10),
          entry("publish-overwrite", 10),
          entry("read", 200),
          entry("mapped-read", 30),
          entry("sendfile-read", 30),
          entry("mapped-publish", 10),
          entry("rewrite", 40),
          entry("reread", 100),
          entry("mapped-reread", 20),
          entry("append", 60),
          entry("sync", 15),
          entry("read-log", 40),
          entry("update", 50),
          entry("claim", 20),
          entry("cycle", 10),
          entry("list", 5));

  /** The same for the roles that work on paths and trees. */
  private static final Map<String, Integer> PATH_MINIMUMS =
      Map.ofEntries(
          entry("move", 20),
          entry("create", 60),
          entry("unlink", 20),
          entry("unlink-absent", 3),
          entry("read-immutable", 20),
          entry("copy", 3),
          entry("clone", CAN_CLONE ? 3 : 0),
          entry("remove", 3),
          entry("walk", 20));

  private static final long MILLIS_BETWEEN_STEPS = 3000;

  private Workload() {}

  static void start(Run run) {
    run.mount();
    run.hosts().forEach(host -> run.client(host).work(ROLES));
    if (Storage.CHOSEN == Storage.VOLUME) {
      run.hosts().forEach(host -> run.client(host).work(List.of("warmer")));
    }
  }

  /** Runs the roles that work on files, logs and locks. They need a fraction of the CPU time. */
  static void executeFileRoles(Run run, List<Schedule.Step> steps)
      throws IOException, InterruptedException {
    start(run);
    finishFileRoles(run, steps);
  }

  /** Continues a run after {@link #start}. */
  static void finishFileRoles(Run run, List<Schedule.Step> steps)
      throws IOException, InterruptedException {
    workThroughFaults(run, steps);
    audit(run);
  }

  /** Runs all roles. */
  static void execute(Run run, List<Schedule.Step> steps) throws IOException, InterruptedException {
    start(run);
    List<String> treeRoles = List.of(CAN_CLONE ? "tree-cloner" : "tree-copier", "tree-walker");
    run.hosts().forEach(host -> run.client(host).work(treeRoles));
    run.hosts().forEach(host -> run.client(host).work(PATH_ROLES));
    run.mount(IMMUTABLE).work(List.of("immutable-reader"));
    workThroughFaults(run, steps);
    run.awaitProgress(PATH_MINIMUMS);
    run.awaitNone("replaced paths not exercised", ReplacedPathCheck::missingCases);
    audit(run);
  }

  private static void workThroughFaults(Run run, List<Schedule.Step> steps)
      throws InterruptedException {
    run.awaitProgress(Map.of());
    if (Storage.CHOSEN == Storage.BUCKET) {
      run.awaitNone(
          "hosts without small writes",
          history ->
              run.hosts().stream().filter(host -> !run.client(host).hasSentSmallWrites()).toList());
    } else {
      run.awaitNone(
          "hosts without cache hits",
          history ->
              run.hosts().stream()
                  .filter(host -> run.client(host).statistic("curvefs.cache.hits{tier=disk}") == 0)
                  .toList());
    }
    for (Schedule.Step step : steps) {
      Thread.sleep(MILLIS_BETWEEN_STEPS);
      step.faults().forEach(run::inject);
      Thread.sleep(step.length().toMillis());
      step.faults().forEach(run::repair);
    }
    run.awaitProgress(MINIMUMS);
  }

  private static void audit(Run run) throws IOException {
    run.workers().stop();
    run.audit(ClientHost::kill);
    if (Storage.CHOSEN == Storage.BUCKET) {
      run.fsck(List.of());
    }
  }
}
