package io.curvefs.cli.cache;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.client.cli.Curvefs;
import io.curvefs.client.control.warmup.WarmupJobKind;
import io.curvefs.client.control.warmup.WarmupJobRequest;
import io.curvefs.client.control.warmup.WarmupJobState;
import io.curvefs.client.control.warmup.WarmupJobStatus;
import io.curvefs.client.control.warmup.WarmupTierSelection;
import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import picocli.CommandLine;

/** What 'curvefs warmup' refuses before it looks for a mount. */
class WarmupOptionsTest {
  private static String refusal(String... arguments) {
    PrintStream before = System.err;
    ByteArrayOutputStream said = new ByteArrayOutputStream();
    try (PrintStream err = new PrintStream(said, true, StandardCharsets.UTF_8)) {
      System.setErr(err);
      assertThat(Curvefs.run(arguments)).isNotZero();
    } finally {
      System.setErr(before);
    }
    return said.toString(StandardCharsets.UTF_8);
  }

  @Test
  void a_look_that_broke_has_counted_nothing() {
    WarmupJobStatus broken =
        new WarmupJobStatus(
            7,
            WarmupJobRequest.of(WarmupJobKind.CHECK, "/", WarmupTierSelection.BOTH),
            WarmupJobState.BROKEN,
            0,
            0,
            0,
            0,
            0,
            0,
            0,
            0,
            0,
            0,
            "the disk is full",
            List.of());
    assertThatThrownBy(() -> WarmupProgressDisplay.requireDone(broken))
        .hasMessage("job 7 is broken: the disk is full");
  }

  @Test
  void a_window_of_nothing_is_no_window() {
    assertThat(refusal("warmup", "add", "--order", "none", "--window", "0"))
        .isEqualTo("curvefs: option --window must be above 0\n");
  }

  @ParameterizedTest
  @CsvSource({
    "/mnt/data, add",
    "., add",
    "-p 50 -b data, add",
    "-f list, add",
    "--check /mnt/data, check",
    "/mnt/data --evict, evict",
    "-- --evict, add",
    "check -0 --filelist -, check",
    "list /mnt, list"
  })
  void the_subcommand_can_be_left_out(String arguments, String subcommand) {
    CommandLine.ParseResult parsed =
        new CommandLine(WarmupCommand.class).parseArgs(arguments.split(" "));

    assertThat(parsed.subcommand().commandSpec().name()).isEqualTo(subcommand);
  }

  @ParameterizedTest
  @ValueSource(strings = {"", "evcit /mnt", "--json evict /mnt", "--check --evict /mnt", "check"})
  void a_mistake_is_not_taken_for_a_path(String arguments) {
    assertThat(Curvefs.run(("warmup " + arguments).split(" ")))
        .isEqualTo(CommandLine.ExitCode.USAGE);
  }
}
