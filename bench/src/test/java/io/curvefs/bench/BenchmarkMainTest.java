package io.curvefs.bench;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;
import picocli.CommandLine;

class BenchmarkMainTest {
  /** Where picocli cannot read a text as a format, it prints the text as it stands, and warns. */
  @Test
  void every_text_of_the_help_is_a_format_that_can_be_read() {
    assertThat(new CommandLine(BenchmarkMain.class).getSubcommands())
        .hasSize(2)
        .allSatisfy(
            (name, command) ->
                assertThat(command.getUsageMessage())
                    .isNotBlank()
                    .doesNotContain("%%", "%n", "${"));
  }
}
