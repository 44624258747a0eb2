package io.curvefs.e2e.performance;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Shell;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.ObjectMapper;

/** Runs {@code bench/run} at tiny sizes, and checks what it counts, writes and cleans up. */
@Timeout(600)
@Tag("extended")
class BenchmarkSuitesTest {
  @TempDir private Path data;
  @TempDir private Path output;

  private List<String> command(String line, String... more) {
    List<String> words = new ArrayList<>(List.of(line.split(" ")));
    words.set(0, Checkout.HOME.resolve(words.get(0)).toString());
    words.addAll(List.of("--smoke", "--data=" + data, "--out=" + output.resolve("result")));
    words.addAll(List.of(more));
    return words;
  }

  private Shell.Result run(String line, String... more) {
    return Shell.run(command(line, more).toArray());
  }

  private JsonNode json(String line) {
    return new ObjectMapper().readTree(run(line, "--json").ok().out());
  }

  @AfterEach
  void nothing_is_left_behind() throws IOException {
    assertThat(data).isEmptyDirectory();
    assertThat(Files.readString(Path.of("/proc/self/mounts"))).doesNotContain(data.toString());
    assertThat(Shell.run("pgrep", "-f", data).out()).isEmpty();
  }

  @Test
  void a_suite_compares_its_peers_and_keeps_their_files() throws IOException {
    Path existing = Files.createFile(data.resolve("existing"));

    String tables =
        run(
                "bench/run small-files --peers-only",
                "--peer=a=" + data + "=true",
                "--peer=b=" + data + "=true")
            .ok()
            .out();

    assertThat(tables).contains("a / b", "read, cold", "list and stat, unchanged tree");
    assertThat(output.resolve("result.md")).hasContent(tables);
    assertThat(output.resolve("result.svg")).content().contains("<svg", "unlink");
    assertThat(Files.deleteIfExists(existing)).isTrue();
  }

  @Test
  void wrong_data_fails_the_run() {
    String corrupt = "find {} -name f7 -exec shred --exact '{''}' +";

    Shell.Result result =
        run("bench/run small-files --peers-only", "--peer=a=" + data + "=" + corrupt);

    assertThat(result.exit()).isEqualTo(1);
    assertThat(result.err()).contains("a returned wrong data in 'read, cold'");
  }

  @Tag("long")
  @Test
  void checkpoints_are_read_to_their_end_over_https_with_authentication() {
    JsonNode results = json("bench/run checkpoints");

    assertThat(results.at("/store/scheme").asString()).isEqualTo("https");
    assertThat(results.at("/store/latency_seconds").asDouble()).isEqualTo(0.03);
    assertThat(results.at("/cluster/auth").asBoolean()).isTrue();
    assertThat(results.path("runs").values())
        .filteredOn(run -> run.path("row").asString().startsWith("stream"))
        .extracting(run -> run.path("bytes").asInt())
        .containsExactly(64 << 20, 64 << 20, 64 << 20);
  }

  @Tag("long")
  @Test
  void a_cold_epoch_fetches_each_file_once_and_other_epochs_fetch_nothing() {
    JsonNode runs =
        json("bench/run epochs --http --latency-millis=20 --mbps=0 --files=500 --large-files=2 --large-size=8M")
            .path("runs");
    assertThat(runs.values())
        .allMatch(run -> run.path("wrong_bytes").asLong(0) == 0)
        .allMatch(run -> run.path("value").asDouble() > 0);
    assertThat(s3Gets(runs, "files", "cold")).containsExactly(500);
    for (String part : List.of("files", "records", "shards")) {
      for (String step : List.of("second_host", "warm_disk", "warm_page_cache")) {
        assertThat(s3Gets(runs, part, step)).as("%s: %s", part, step).containsExactly(0);
      }
      assertThat(s3Gets(runs, part, "warmup_ahead")).hasSize(1);
    }
  }

  private static List<Integer> s3Gets(JsonNode runs, String part, String step) {
    return runs.values().stream()
        .filter(run -> run.path("part").asString().equals(part))
        .filter(run -> run.path("step").asString().equals(step))
        .map(run -> run.path("s3_gets").asInt(-1))
        .toList();
  }

  /** Runs a suite that starts classes of the test sources. */
  private JsonNode runsOfTestClasses(String line) {
    List<String> words = command(line, "--json");
    words.addAll(
        0, List.of("env", "CURVEFS_TEST_CLASSPATH=" + System.getProperty("java.class.path")));
    return new ObjectMapper().readTree(Shell.run(words.toArray()).ok().out()).path("runs");
  }

  @Tag("long")
  @Test
  void the_cache_simulation_reports_its_rows_beside_the_best_possible() {
    assertThat(runsOfTestClasses("bench/run cache-policy --only=samples,new-model").values())
        .hasSize(6)
        .allMatch(run -> run.path("s3_gets").asLong() > 0);
    assertThat(output.resolve("result.md")).content().contains("Best possible", "Hits, %");
  }

  @Tag("long")
  @Test
  void a_fleet_completes_its_job_and_counts_its_requests() {
    JsonNode runs = runsOfTestClasses("bench/run fleet");

    assertThat(runs.values())
        .filteredOn(run -> run.has("phase"))
        .hasSize(13)
        .allMatch(run -> run.path("failed_calls").asInt(-1) == 0)
        .anyMatch(run -> run.path("liveness_per_second").asDouble() > 0)
        .filteredOn(run -> run.path("phase").asString().equals("checkpoint"))
        .singleElement()
        .matches(run -> run.at("/requests/COMMIT").asInt() >= 3 * 8)
        .matches(run -> run.path("raft_entries").asInt() >= 2 * 3 * 8)
        .matches(run -> run.path("metadata_bytes").asInt() > 0);
    assertThat(runs.values())
        .filteredOn(run -> run.path("row").asString().endsWith("longest heartbeat gap"))
        .hasSize(13)
        .allMatch(run -> run.path("value").asDouble() > 0);
  }

  /** Omits the suites that run Maven, which would replace the classes under test. */
  @Tag("long")
  @ParameterizedTest
  @ValueSource(
      strings = {
        "authentication",
        "bucket-import",
        "cached-opens",
        "ceilings",
        "disk-replacement",
        "everyday",
        "first-files",
        "footprint",
        "fresh-reads",
        "maintenance",
        "metadata",
        "metadata-scale",
        "posix",
        "recovery",
        "remote-site",
        "restarts",
        "saves --files 2",
        "shared-cache",
        "shared-checkpoint",
        "small-files --metaservers=3",
        "small-files --mirror=40",
        "snapshots",
        "split",
        "training --volume-mbps=50",
        "volumes",
        "workspace"
      })
  void a_suite_measures_its_rows(String suite) {
    Shell.run("chmod", "755", data).ok(); // the posix suite reads as another user

    assertThat(json("bench/run " + suite).path("runs").values())
        .hasSizeGreaterThan(1)
        .allMatch(run -> run.path("value").asDouble() > 0);
  }

  @Tag("long")
  @Test
  void a_terminated_run_keeps_its_results_and_cleans_up() throws IOException {
    Process process =
        Checkout.process(command("bench/run small-files --quiet-seconds=600"))
            .redirectErrorStream(true)
            .redirectOutput(output.resolve("log").toFile())
            .start();
    try {
      Await.until(
          "the first row", Duration.ofMinutes(4), () -> Files.exists(output.resolve("result.svg")));
    } finally {
      process.destroy();
    }

    Await.until("the exit", Duration.ofMinutes(2), () -> !process.isAlive());
    assertThat(output.resolve("log")).content().contains("| create and write", "interrupted");
  }
}
