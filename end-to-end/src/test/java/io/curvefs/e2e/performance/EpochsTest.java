package io.curvefs.e2e.performance;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.mount.MountTable;
import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Shell;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.ObjectMapper;

/** The benchmark of epochs, on a small set: what it counts, not how fast it is. */
class EpochsTest {
  private static final Path EPOCHS = Checkout.HOME.resolve("bench/epochs");

  @TempDir private Path directory;

  private Object[] command(int files, int largeFiles, String largeSize, int latencyMillis) {
    return new Object[] {
      EPOCHS,
      "--json",
      "--data",
      directory.resolve("data"),
      "--files",
      files,
      "--large-files",
      largeFiles,
      "--large-size",
      largeSize,
      "--latency-millis",
      latencyMillis,
      "--rounds",
      1
    };
  }

  private Object[] smallest() {
    return command(30, 0, "1M", 0);
  }

  @Tag("long")
  @Test
  void every_byte_is_right_and_warm_epochs_ask_s3_for_nothing() throws IOException {
    JsonNode report = report(List.of(""), smallest());

    assertThat(report.at("/files").asInt()).isEqualTo(30);
    assertThat(report.at("/bytes").asLong()).isGreaterThan(30 * (4L << 10));
    assertNothingRemains();
  }

  @Tag("long")
  @Test
  void the_second_host_asks_s3_for_nothing_and_the_first_once_for_each_file() throws IOException {
    int files = 2_000; // enough for practice as in a benchmark
    List<String> workloads = List.of("", "records_", "shards_");
    JsonNode report = report(workloads, command(files, 2, "8M", 20));

    assertThat(report.at("/files").asInt()).isEqualTo(files);
    assertThat(report.at("/cold_s3_gets").asInt()).isEqualTo(files);
    for (String workload : workloads) {
      assertThat(report.at("/" + workload + "second_host_s3_gets").asInt(-1)).isZero();
    }
    assertNothingRemains();
  }

  /** With what holds of any set on any machine. */
  private static JsonNode report(List<String> workloads, Object... command) {
    JsonNode report = new ObjectMapper().readTree(Shell.run(command).ok().out());
    assertThat(report.at("/wrong_bytes").asLong(-1)).isZero();
    for (String workload : workloads) {
      assertThat(report.at("/" + workload + "warm_epoch_s3_gets").asInt(-1)).isZero();
      for (String ratio : List.of("second_host_speedup", "warmup_ahead_ratio", "warm_disk_ratio")) {
        assertThat(report.at("/" + workload + ratio).asDouble()).as(ratio).isPositive();
      }
    }
    return report;
  }

  @Tag("long")
  @Test
  void a_run_that_is_stopped_leaves_nothing_behind() throws IOException {
    Path log = directory.resolve("log");
    Process process =
        Checkout.process(Stream.of(smallest()).map(Object::toString).toList())
            .redirectErrorStream(true)
            .redirectOutput(log.toFile())
            .start();
    Await.until(
        "a mount",
        Duration.ofSeconds(120),
        () -> Files.readString(log).contains("writing to the mount"));

    process.destroy(); // SIGTERM, as SIGINT may be ignored where tests run in the background

    Await.until("its end", Duration.ofSeconds(60), () -> !process.isAlive());
    Files.delete(log);
    assertNothingRemains();
  }

  @Test
  void a_directory_with_files_in_it_is_left_alone() throws IOException {
    Path file =
        Files.writeString(Files.createDirectory(directory.resolve("data")).resolve("mine"), "");

    assertThat(Shell.run(smallest()).oneLineError()).contains("is not empty", "--data");
    assertThat(file).exists();
  }

  private void assertNothingRemains() throws IOException {
    assertThat(directory).isEmptyDirectory();
    assertThat(MountTable.containing(directory)).isEmpty();
    assertThat(Shell.tryBash(directory, "pgrep -f " + directory).out()).isEmpty();
  }
}
