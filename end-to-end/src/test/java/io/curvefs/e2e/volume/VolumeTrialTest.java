package io.curvefs.e2e.volume;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.mount.MountTable;
import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.testing.TestSeed;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.ObjectMapper;

/** The trial of volumes, a short one. */
@Timeout(300)
@Tag("extended")
class VolumeTrialTest {
  private static final Path TRIAL = Checkout.HOME.resolve("bench/volume");

  @TempDir private Path directory;

  @Test
  void nothing_is_lost_given_twice_or_wrong_and_nothing_is_left_behind() throws IOException {
    JsonNode report =
        trial("--fill-rounds", 0, "--kills", 1, "--seconds", 1, "--seed", TestSeed.get());
    assertThat(report.at("/kills").asInt()).isEqualTo(1);
    assertThat(report.at("/changes").asInt()).isPositive();
    assertThat(report.at("/defrags").asInt()).isPositive();
    assertThat(report.at("/truncate_seconds").asDouble()).isPositive();
    assertThat(report.at("/truncate_entries").asDouble()).isBetween(1.0, 100.0);
  }

  @Tag("long")
  @Timeout(900)
  @Test
  void a_volume_that_is_filled_under_kills_is_full_to_its_last_block_and_shrinks_when_emptied()
      throws IOException {
    JsonNode report = trial("--fill-rounds", 1, "--kills", 8, "--seconds", 10);
    assertThat(report.at("/fill_rounds").asInt()).isEqualTo(1);
    assertThat(report.at("/free_blocks_when_full").asLong()).isZero();
    assertThat(report.at("/backing_bytes_freed").asLong())
        .isGreaterThan(report.at("/deleted_bytes").asLong() / 2);
  }

  private JsonNode trial(Object... options) throws IOException {
    List<Object> command =
        new ArrayList<>(
            List.of(TRIAL, "--json", "--data", directory.resolve("data"), "--volume-mib", 512));
    command.addAll(List.of("--sparse-gib", 2));
    command.addAll(List.of(options));
    Shell.Result result = Shell.run(command.toArray());
    JsonNode report = new ObjectMapper().readTree(result.ok().out());
    for (String wrong :
        List.of("leaked_blocks", "double_allocated_blocks", "wrong_bytes", "unsound_checks")) {
      assertThat(report.at("/" + wrong).asLong(-1)).as(wrong + ": " + result.err()).isZero();
    }
    assertThat(directory).isEmptyDirectory();
    assertThat(MountTable.containing(directory)).isEmpty();
    assertThat(Shell.tryBash(directory, "pgrep -f " + directory).out()).isEmpty();
    return report;
  }

  @Test
  void options_that_make_no_sense_are_refused() {
    assertThat(Shell.run(TRIAL, "--volume-mib", "1").oneLineError()).contains("--volume-mib");
  }
}
