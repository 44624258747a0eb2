package io.curvefs.e2e.workflows;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.DynamicTest.dynamicTest;

import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Storage;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.TestFactory;

/**
 * The table of failures, settings and workflows, with one test for each cell. A job that has died
 * continues on another host. Its result is checked then, and again when the failed host has
 * returned and uploaded what it had.
 *
 * <p>The property {@code curvefs.test.cells} is a regular expression that selects the cells in
 * whose name it is found, such as {@code REBOOT/WRITE_BACK/download}.
 */
@Tag("extended")
class WorkflowTest {
  /** A scenario spends about half of its time waiting. */
  private static final int SCENARIOS_AT_ONCE = Integer.getInteger("curvefs.test.scenarios", 2);

  private final ExecutorService scenarios = Executors.newFixedThreadPool(SCENARIOS_AT_ONCE);
  private Cluster cluster;

  private record Outcome(List<Cell> cells, String logs) {}

  @BeforeEach
  void start() {
    cluster =
        new Cluster(1, List.of("--session-lease-millis=8000", "--metadata-lease-millis=5000"));
    Shell.run("chmod", "711", cluster.directory()).ok();
  }

  @AfterEach
  void stop() throws InterruptedException {
    scenarios.shutdownNow();
    scenarios.awaitTermination(5, TimeUnit.MINUTES);
    cluster.close();
  }

  @TestFactory
  List<DynamicTest> a_host_that_is_lost_and_returns_costs_no_finished_file() {
    return cells("REBOOT/WRITE_BACK/(download-curl|jsonl|log-inherited|checkpoint-ranks)$");
  }

  @Tag("long")
  @TestFactory
  List<DynamicTest> every_workflow_passes_its_own_check_after_every_failure() {
    return cells(System.getProperty("curvefs.test.cells", ""));
  }

  private List<DynamicTest> cells(String regex) {
    Pattern selection = Pattern.compile(regex);
    List<Workflow> all = Workflow.all();
    List<DynamicTest> tests = new ArrayList<>();
    for (Setting setting : Setting.values()) {
      for (Failure failure : Failure.values()) {
        List<Workflow> workflows =
            all.stream()
                .filter(workflow -> applies(failure, setting, workflow))
                .filter(workflow -> selection.matcher(name(failure, setting, workflow)).find())
                .toList();
        if (!workflows.isEmpty()) {
          tests.addAll(submit(failure, setting, workflows));
        }
      }
    }
    assertThat(tests).as("the cells that match %s", regex).isNotEmpty();
    return tests;
  }

  private static boolean applies(Failure failure, Setting setting, Workflow workflow) {
    return setting.storage == Storage.BUCKET
        || !(workflow.needsBucket() || failure.has(Failure.Effect.NEEDS_BUCKET));
  }

  private static String name(Failure failure, Setting setting, Workflow workflow) {
    return failure + "/" + setting + "/" + workflow.name();
  }

  private List<DynamicTest> submit(Failure failure, Setting setting, List<Workflow> workflows) {
    Future<Outcome> outcome =
        scenarios.submit(
            () -> {
              try (Scenario scenario = new Scenario(cluster, failure, setting)) {
                return new Outcome(scenario.run(workflows), scenario.logs());
              }
            });
    return workflows.stream()
        .map(
            workflow -> {
              String name = name(failure, setting, workflow);
              int index = workflows.indexOf(workflow);
              return dynamicTest(
                  name,
                  () -> outcome.get().cells.get(index).assertPassed(name, outcome.get().logs));
            })
        .toList();
  }
}
