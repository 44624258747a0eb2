package io.curvefs.cli.manual;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.cli.Curvefs;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import picocli.CommandLine;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;

class CommandReferenceTest {
  @Test
  void the_page_matches_the_help_texts() {
    assertThat(Path.of("../docs/reference/commands.md"))
        .as("the command reference is outdated: run 'bin/manual commands'")
        .usingCharset(StandardCharsets.UTF_8)
        .hasContent(CommandReference.markdown(new CommandLine(Curvefs.class)));
  }

  @Test
  void a_help_text_is_not_interpreted_as_markdown() {
    OptionSpec.Builder option =
        OptionSpec.builder("--match")
            .type(String.class)
            .paramLabel("GLOB|off")
            .description("Such as *.tar|<name>,%nor _SUCCESS in cache_dir.");
    assertThat(pageWith(option))
        .contains(
            "| `--match=GLOB\\|off` | Such as \\*.tar\\|&lt;name>, or \\_SUCCESS in cache_dir. |");
  }

  @Test
  void a_hidden_option_is_left_out() {
    assertThat(pageWith(OptionSpec.builder("--for-tests").hidden(true)))
        .contains("## curvefs find")
        .doesNotContain("--for-tests");
  }

  private static String pageWith(OptionSpec.Builder option) {
    CommandSpec find = CommandSpec.create().addOption(option.build());
    return CommandReference.markdown(
        new CommandLine(CommandSpec.create().name("curvefs")).addSubcommand("find", find));
  }
}
