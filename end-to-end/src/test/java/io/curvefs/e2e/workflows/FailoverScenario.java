package io.curvefs.e2e.workflows;

import static io.curvefs.e2e.workflows.Failure.Effect.ENDS_SESSION;
import static io.curvefs.e2e.workflows.Failure.Effect.KILLS_JOBS;
import static io.curvefs.e2e.workflows.Failure.Effect.LOSES_UNFLUSHED;
import static io.curvefs.localcluster.LocalClusterArguments.line;

import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.OrdinaryUser;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Storage;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * One failure of a host in one setting. A job that has died continues on the other host. Its result
 * is checked then, and again when the failed host has returned and uploaded what it had.
 */
final class FailoverScenario implements AutoCloseable {
  /** If no job has run for this long, the unfinished ones are taken to wait for the victim. */
  private static final Duration QUIET = Duration.ofSeconds(4);

  private final Cluster cluster;
  private final Failure failure;
  private final Setting setting;
  private final Testbed testbed;
  private @Nullable OrdinaryUser user;

  FailoverScenario(Cluster cluster, Failure failure, Setting setting) throws IOException {
    this.cluster = cluster;
    this.failure = failure;
    this.setting = setting;
    testbed = new Testbed(cluster, failure, setting);
  }

  /** Returns a report for each cell, which is empty if it has passed. Call once. */
  List<String> run(List<Workflow> workflows) throws Exception {
    Mount survivor = testbed.survivorMount;
    testbed.mount();
    user = new OrdinaryUser(Job.USER, Job.USER, testbed.local.resolve("user"), cluster, survivor);
    testbed.createDirectories(survivor, workflows.stream().map(Workflow::name).toList());
    workflows.forEach(each -> testbed.cells.add(new Cell(each, role -> launch(each, role))));
    testbed.workAtStart();
    if (setting.hasWriteBack) {
      writeback("wait", survivor.root()).ok();
    }
    testbed.workUntilFailure();
    fail();
    finishAndRecover();
    if (testbed.victimMount.isMounted()) {
      testbed.forEachCell(Cell::awaitVictimExit);
      testbed.victimMount.unmount(); // waits for its uploads
      testbed.forEachCell(cell -> cell.verify("after the host's return, the check"));
    }
    return testbed.reports();
  }

  private Job launch(Workflow workflow, String role) {
    Mount mount = role.equals("victim") ? testbed.victimMount : testbed.survivorMount;
    return testbed.launch(workflow, role, mount.path(workflow.name()), conditions());
  }

  private List<String> conditions() {
    List<String> conditions = new ArrayList<>();
    if (setting.hasWriteBack && failure.has(ENDS_SESSION)) {
      conditions.add("may-lose-closed");
    }
    if (failure.has(LOSES_UNFLUSHED)) {
      conditions.add("may-lose-unflushed");
    }
    return conditions;
  }

  private void fail() {
    failure.begin.accept(testbed.victim);
    if (failure.has(KILLS_JOBS)) {
      Job.kill(testbed.cells.stream().map(cell -> cell.victim).toList());
    }
    testbed.announce(Phase.FAILURE);
    if (failure.has(ENDS_SESSION)) {
      testbed.awaitSessionExpiry();
    } else if (failure.has(KILLS_JOBS)) {
      testbed.forEachCell(Cell::awaitVictimExit); // as a scheduler does if the host responds
    }
    testbed.announce(Phase.DETECTED);
  }

  /** The victim returns when the jobs have finished, or if they may, wait for it. */
  private void finishAndRecover() {
    CompletableFuture<Void> finished =
        CompletableFuture.runAsync(
            () -> testbed.forEachCell(this::finish), task -> new Thread(task).start());
    List<Duration> before;
    do {
      before = testbed.cpuTimes();
      finished.copy().completeOnTimeout(null, QUIET.toMillis(), TimeUnit.MILLISECONDS).join();
    } while (!finished.isDone() && (failure.losesHost() || !testbed.cpuTimes().equals(before)));
    testbed.log(finished.isDone() ? "the failure ends" : "the failure ends while jobs wait");
    failure.end.accept(testbed.victim);
    finished.join();
  }

  private void finish(Cell cell) {
    // A write to a volume has a deadline, which a stall can exceed.
    boolean mayFail = failure.has(LOSES_UNFLUSHED) || setting.storage == Storage.VOLUME;
    Path directory = testbed.survivorMount.path(cell.workflow.name());
    cell.finish(failure.has(KILLS_JOBS), mayFail, () -> writeback("resume", directory));
  }

  private synchronized Shell.Result writeback(String command, Path directory) {
    return user.run(line("curvefs", "writeback", command, directory, "--timeout", "2m"));
  }

  @Override
  public void close() throws IOException {
    testbed.close();
    if (user != null) {
      user.close();
    }
  }
}
