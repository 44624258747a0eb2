package io.curvefs.e2e.ageing;

import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.runtime.io.DirectoryTrees;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.assertj.core.api.SoftAssertions;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Repeats a workload on the same processes, and looks for anything that grows with their age. */
@Tag("long")
class ClusterAgeingTest {
  private static final Duration DURATION =
      Duration.ofMinutes(Long.getLong("curvefs.ageing.minutes", 25));

  /** Lets the trash, the garbage and the quarantine of a cycle expire. */
  private static final Duration IDLE =
      Duration.ofSeconds(Long.getLong("curvefs.ageing.idle-seconds", 60));

  private static final Path OUTPUT = Checkout.HOME.resolve("end-to-end/target/ageing");
  private static final int CYCLES_MIN = 12;
  private static final int TRUNCATIONS_MIN = 3;
  private static final String COMPARED =
      "stored (?!table .. bytes).*|\\w+ (descriptors|series|instances .*)";
  private static final String REPORTED = "\\w+ (.* KiB|threads|descriptors|CPU us per operation)";

  private final SoftAssertions checks = new SoftAssertions();

  @Test
  void cycles_that_end_in_the_same_tree_leave_nothing_behind() throws Exception {
    Files.createDirectories(OUTPUT);
    String recorded = System.getProperty("curvefs.ageing.samples");
    Samples samples = Samples.read(recorded == null ? runCycles() : Path.of(recorded));

    List<String> report = new ArrayList<>();
    report.add(checkCoverage(samples));
    Samples warm = samples.afterWarmUp();
    warm.names(REPORTED).forEach(name -> report.add(warm.describe(name)));
    warm.names(COMPARED).stream()
        .filter(name -> name.startsWith("stored") ? warm.endsHigher(name) : warm.grows(name))
        .forEach(name -> report.add(checkGrowth(warm, name)));
    Files.write(OUTPUT.resolve("report.txt"), report);
    report.forEach(System.out::println);
    checks.assertAll();
  }

  /** Returns the file of samples. A failed cycle fails the test, but does not end the run. */
  private Path runCycles() throws IOException, InterruptedException {
    DirectoryTrees.empty(OUTPUT);
    Path file = Files.createFile(OUTPUT.resolve("samples.tsv"));
    try (AgeingCluster cluster = new AgeingCluster()) {
      MixedWorkload workload = cluster.start();
      long start = System.nanoTime();
      long end = start + DURATION.toNanos();
      for (int cycle = 1; cycle <= CYCLES_MIN || System.nanoTime() - end < 0; cycle++) {
        try {
          Map<String, Long> values = runCycle(cluster, workload, cycle);
          values.put(Samples.SECONDS, Duration.ofNanos(System.nanoTime() - start).toSeconds());
          Samples.append(file, cycle, values);
        } catch (IOException | RuntimeException | AssertionError e) {
          String message = "cycle " + cycle + " failed: " + e;
          System.err.println(message);
          checks.fail(message, e);
          Thread.sleep(IDLE.toMillis());
        }
      }
    }
    return file;
  }

  /** The CPU time includes the background work of the idle period, but not the measurements. */
  private static Map<String, Long> runCycle(
      AgeingCluster cluster, MixedWorkload workload, int cycle)
      throws IOException, InterruptedException {
    Map<String, Long> before = cluster.counters();
    workload.run(cycle);
    Thread.sleep(IDLE.toMillis());
    Map<String, Long> values = cluster.counters();
    values.replaceAll((name, value) -> value - before.get(name));
    for (String process : cluster.processNames()) {
      values.put(
          process + " CPU us per operation",
          values.get(process + " CPU us") / values.get(process + " operations"));
    }
    values.putAll(cluster.sizes());
    return values;
  }

  private String checkCoverage(Samples samples) {
    List<Long> truncations =
        samples.names("first index .*").stream()
            .map(name -> samples.values(name).distinct().count() - 1)
            .toList();
    checks.assertThat(samples.cycles().size()).as("cycles").isGreaterThanOrEqualTo(CYCLES_MIN);
    checks
        .assertThat(truncations)
        .as("Raft log truncations by group")
        .anyMatch(count -> count >= TRUNCATIONS_MIN);
    checks.assertThat(samples.values("memcached hits").sum()).as("memcached hits").isPositive();
    return "%d cycles, %d FUSE requests; Raft log truncations by group: %s"
        .formatted(
            samples.cycles().size(), samples.values("metaserver operations").sum(), truncations);
  }

  private String checkGrowth(Samples samples, String name) {
    long max = samples.values(name).max().orElseThrow();
    Optional<PermittedGrowth> permitted = PermittedGrowth.find(name, max);
    if (permitted.isPresent()) {
      return "permitted: " + samples.describe(name) + "; limit: " + permitted.get().limit();
    }
    String message = "GROWS: " + samples.describe(name);
    checks.fail(message);
    return message;
  }
}
