package io.curvefs.client.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.cli.inspect.InspectionFixture;
import io.curvefs.cli.support.ManPage;
import io.curvefs.cli.support.SubcommandRunner;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;
import picocli.CommandLine;

/** What --help prints. */
class HelpTest {
  private static final SubcommandRunner ALL = new SubcommandRunner(Curvefs.class);

  static Stream<CommandLine> commands() {
    List<CommandLine> found = new ArrayList<>();
    collect(new CommandLine(Curvefs.class), found);
    return found.stream();
  }

  private static void collect(CommandLine command, List<CommandLine> into) {
    into.add(command);
    command.getSubcommands().values().forEach(inner -> collect(inner, into));
  }

  /** Where picocli cannot read a text as a format, it prints the text as it stands, and warns. */
  @ParameterizedTest
  @MethodSource("commands")
  @Tag("extended")
  void every_text_is_a_format_that_can_be_read(CommandLine command) {
    assertThat(command.getUsageMessage()).isNotBlank().doesNotContain("%%", "%n", "${");
  }

  @ParameterizedTest
  @MethodSource("commands")
  void no_two_options_or_parameters_of_a_command_share_a_description(CommandLine command) {
    assertThat(
            command.getCommandSpec().args().stream()
                .filter(argument -> !argument.hidden())
                .map(argument -> String.join(" ", argument.description())))
        .as(command.getCommandSpec().qualifiedName())
        .doesNotHaveDuplicates();
  }

  @Test
  void the_top_level_help_groups_commands_by_task_with_one_line_each() {
    String help = InspectionFixture.run("--help").out();
    assertThat(help).contains("\nGet started:\n  quickstart ", "\nRun a cluster:\n");
    List<String> lines =
        help.substring(help.indexOf("Get started:"))
            .lines()
            .filter(line -> line.startsWith(" "))
            .toList();
    assertThat(lines).allSatisfy(line -> assertThat(line).hasSizeLessThanOrEqualTo(100));
    assertThat(lines.stream().map(line -> line.strip().split(" ", 2)[0]))
        .containsExactlyInAnyOrderElementsOf(
            ManPage.subcommands(new CommandLine(Curvefs.class)).stream()
                .map(CommandLine::getCommandName)
                .toList());
  }

  @Test
  void a_command_that_is_named_is_the_only_one_loaded_and_says_the_same() {
    new CommandLine(Curvefs.class)
        .getSubcommands()
        .forEach(
            (name, command) -> {
              Map<String, CommandLine> loaded = ALL.commandLineFor(name, "--help").getSubcommands();
              assertThat(loaded).containsOnlyKeys(name);
              assertThat(loaded.get(name).getUsageMessage()).isEqualTo(command.getUsageMessage());
            });
  }

  @ParameterizedTest
  @ValueSource(strings = {"--help", "-h", "", "stat"})
  @Tag("extended")
  void all_commands_are_known_where_none_is_named(String argument) {
    assertThat(ALL.commandLineFor(argument).getSubcommands())
        .hasSameSizeAs(new CommandLine(Curvefs.class).getSubcommands());
    assertThat(ALL.commandLineFor().getSubcommands()).isNotEmpty();
  }
}
