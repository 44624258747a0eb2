package io.curvefs.e2e.volume;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.control.MountTable;
import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.volume.crash.CrashTestCommand;
import io.curvefs.testing.TestSeed;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.ObjectMapper;

/** Fills, changes and empties a volume while metaservers and mounts are killed. */
@Tag("long")
class VolumeCrashTest {
  private static final int KILLS = 8;

  @TempDir private Path directory;

  @Test
  @Timeout(900)
  void kills_leak_no_block_and_corrupt_no_data() throws IOException {
    Shell.Result result =
        Shell.run(
            Path.of(System.getProperty("java.home"), "bin", "java"),
            "-Xmx1536m",
            "-XX:+UseSerialGC",
            "-XX:TieredStopAtLevel=1",
            "-Dcurvefs.home=" + Checkout.HOME,
            // Several modules have a logback-test.xml, and Logback would warn on standard output.
            "-Dlogback.statusListenerClass=ch.qos.logback.core.status.NopStatusListener",
            "--class-path=" + System.getProperty("java.class.path"),
            CrashTestCommand.class.getName(),
            "--json",
            "--data=" + directory.resolve("data"),
            "--volume-mib=512",
            "--sparse-gib=2",
            "--fill-rounds=1",
            "--kills=" + KILLS,
            "--seconds=10",
            "--seed=" + TestSeed.get());

    JsonNode report = new ObjectMapper().readTree(result.ok().out());
    for (String key :
        List.of(
            "leaked_blocks",
            "double_allocated_blocks",
            "wrong_bytes",
            "unsound_checks",
            "free_blocks_when_full")) {
      assertThat(report.path(key).asLong(-1)).as("%s: %s", key, result.err()).isZero();
    }
    for (String key : List.of("fill_rounds", "changes", "defrags", "truncate_seconds")) {
      assertThat(report.path(key).asDouble()).as(key).isPositive();
    }
    assertThat(report.path("kills").asInt()).isGreaterThanOrEqualTo(KILLS);
    assertThat(report.path("truncate_entries").asDouble()).isBetween(1.0, 100.0);
    assertThat(report.path("backing_freed_bytes").asLong())
        .isGreaterThan(report.path("deleted_bytes").asLong() / 2);
    assertThat(directory).isEmptyDirectory();
    assertThat(MountTable.containing(directory)).isEmpty();
    assertThat(Shell.tryBash(directory, "pgrep -f " + directory).out()).isEmpty();
  }

  @Test
  void the_script_passes_its_options_to_the_crash_test() {
    assertThat(Shell.run(Checkout.HOME.resolve("bench/volume"), "--volume-mib", "1").oneLineError())
        .contains("--volume-mib");
  }
}
