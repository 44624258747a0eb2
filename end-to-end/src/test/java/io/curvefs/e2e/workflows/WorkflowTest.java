package io.curvefs.e2e.workflows;

import static io.curvefs.localcluster.LocalClusterArguments.line;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.DynamicTest.dynamicTest;

import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Storage;
import io.curvefs.e2e.workflows.SingleHostScenario.Case;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.TestFactory;

/**
 * The table of events, settings and workflows, with one test for each cell. It has two halves:
 *
 * <ul>
 *   <li>In a {@link FailoverScenario}, a job continues on another host, and late data must not harm
 *       it. A cell has a name such as {@code REBOOT/WRITE_BACK/download-curl}.
 *   <li>In a {@link SingleHostScenario}, a job stays on its host, and nothing may be dropped. A
 *       cell has a name such as {@code ONE_HOST/STALL/WRITE_BACK/jsonl/KILLED}.
 * </ul>
 *
 * <p>The property {@code curvefs.test.cells} is a regular expression that selects the cells in
 * whose name it is found.
 */
@Tag("extended")
class WorkflowTest {
  /** A scenario spends about half of its time waiting. */
  private static final int SCENARIOS_AT_ONCE = Integer.getInteger("curvefs.test.scenarios", 2);

  /** A shared cache serves other hosts, so its settings would add nothing on a single one. */
  private static final List<Setting> SINGLE_HOST_SETTINGS =
      List.of(Setting.WRITE_BACK, Setting.WRITE_THROUGH, Setting.VOLUME);

  private final ExecutorService scenarios = Executors.newFixedThreadPool(SCENARIOS_AT_ONCE);

  /** The cluster of all failover scenarios. The others disrupt theirs, so each starts its own. */
  private @Nullable Cluster shared;

  @AfterEach
  void stop() throws InterruptedException {
    scenarios.shutdownNow();
    scenarios.awaitTermination(5, TimeUnit.MINUTES);
    if (shared != null) {
      shared.close();
    }
  }

  @TestFactory
  List<DynamicTest> a_lost_host_costs_no_finished_file_and_a_single_host_no_accepted_write() {
    return cells(
        "REBOOT/WRITE_BACK/(download-curl|jsonl|log-inherited|checkpoint-ranks)$"
            + "|ONE_HOST/RESTART_THEN_STALL/WRITE_THROUGH/(blocks|jsonl|script-appending)/");
  }

  @Tag("long")
  @TestFactory
  List<DynamicTest> every_workflow_passes_its_own_check_after_every_failure() {
    return cells(System.getProperty("curvefs.test.cells", ""));
  }

  private List<DynamicTest> cells(String regex) {
    Predicate<String> isSelected = Pattern.compile(regex).asPredicate();
    List<DynamicTest> tests = new ArrayList<>(failoverCells(isSelected));
    tests.addAll(singleHostCells(isSelected));
    assertThat(tests).as("the cells that match %s", regex).isNotEmpty();
    return tests;
  }

  private List<DynamicTest> failoverCells(Predicate<String> isSelected) {
    List<Workflow> all = Workflow.onTwoHosts();
    List<DynamicTest> tests = new ArrayList<>();
    for (Setting setting : Setting.values()) {
      for (Failure failure : Failure.values()) {
        Function<Workflow, String> name = each -> failure + "/" + setting + "/" + each.name();
        List<Workflow> workflows =
            all.stream()
                .filter(each -> applies(failure, setting, each))
                .filter(each -> isSelected.test(name.apply(each)))
                .toList();
        if (!workflows.isEmpty()) {
          Cluster cluster = sharedCluster();
          tests.addAll(
              submit(
                  workflows.stream().map(name).toList(),
                  () -> {
                    try (var scenario = new FailoverScenario(cluster, failure, setting)) {
                      return scenario.run(workflows);
                    }
                  }));
        }
      }
    }
    return tests;
  }

  private static boolean applies(Failure failure, Setting setting, Workflow workflow) {
    return setting.storage == Storage.BUCKET
        || !(workflow.needsBucket() || failure.has(Failure.Effect.NEEDS_BUCKET));
  }

  private List<DynamicTest> singleHostCells(Predicate<String> isSelected) {
    List<Case> all =
        Workflow.onOneHost().stream()
            .flatMap(
                workflow ->
                    Stream.of(Fate.values())
                        .filter(workflow::runsWith)
                        .map(fate -> new Case(workflow, fate)))
            .toList();
    List<DynamicTest> tests = new ArrayList<>();
    for (Setting setting : SINGLE_HOST_SETTINGS) {
      for (Disruption disruption : Disruption.values()) {
        Function<Case, String> name =
            each ->
                String.join(
                    "/",
                    line("ONE_HOST", disruption, setting, each.workflow().name(), each.fate()));
        List<Case> cases =
            all.stream()
                .filter(each -> SingleHostScenario.applies(disruption, setting, each))
                .filter(each -> isSelected.test(name.apply(each)))
                .toList();
        if (!cases.isEmpty()) {
          tests.addAll(
              submit(
                  cases.stream().map(name).toList(),
                  () -> {
                    try (Cluster cluster = startCluster(disruption.metaservers(), "--groups=1");
                        var scenario = new SingleHostScenario(cluster, disruption, setting)) {
                      return scenario.run(cases);
                    }
                  }));
        }
      }
    }
    return tests;
  }

  private Cluster sharedCluster() {
    if (shared == null) {
      shared = startCluster(1);
    }
    return shared;
  }

  private static Cluster startCluster(int metaservers, String... options) {
    List<String> leases = List.of("--session-lease-millis=8000", "--metadata-lease-millis=5000");
    Cluster cluster = new Cluster(metaservers, line(leases, List.of(options)));
    Shell.run("chmod", "711", cluster.directory()).ok();
    return cluster;
  }

  /**
   * @param names of the scenario's cells, in their order
   */
  private List<DynamicTest> submit(List<String> names, Callable<List<String>> scenario) {
    Future<List<String>> reports = scenarios.submit(scenario);
    return names.stream()
        .map(
            name ->
                dynamicTest(name, () -> assertPassed(name, reports.get().get(names.indexOf(name)))))
        .toList();
  }

  private static void assertPassed(String name, String report) {
    assertThat(report).withFailMessage("%s: %s", name, report).isEmpty();
  }
}
