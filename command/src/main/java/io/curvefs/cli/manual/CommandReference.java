package io.curvefs.cli.manual;

import io.curvefs.cli.support.ManPage;
import io.curvefs.client.cli.Curvefs;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import picocli.CommandLine;
import picocli.CommandLine.Help;
import picocli.CommandLine.Model.ArgSpec;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;

/**
 * Generates docs/reference/commands.md from the same model as {@code --help}. The page is checked
 * in, so a help text must not depend on the host or its environment.
 */
public final class CommandReference {
  private static final int SYNOPSIS_WIDTH = 90;
  private static final String INTRODUCTION =
      """
      # Commands

      <!-- Generated from the help texts by 'bin/manual commands'. Do not edit. -->

      This page has the help text of every `curvefs` command. Each command also accepts `--help` and `--version`, and follows the
      rules for [command-line arguments](arguments.md). [JSON output](json.md) explains what `--json` prints.
      """;

  private final StringBuilder page = new StringBuilder(INTRODUCTION);

  private CommandReference() {}

  /** Takes the file to write as its argument. */
  public static void main(String[] args) throws IOException {
    Files.writeString(Path.of(args[0]), markdown(new CommandLine(Curvefs.class)));
  }

  static String markdown(CommandLine program) {
    CommandReference reference = new CommandReference();
    reference.addSubcommands(program, "##");
    return reference.page.toString();
  }

  private void addSubcommands(CommandLine parent, String heading) {
    List<CommandLine> commands = new ArrayList<>(ManPage.subcommands(parent));
    commands.sort(Comparator.comparing(CommandLine::getCommandName));
    addTable("Command", commands.stream().map(CommandReference::commandRow).toList());
    for (CommandLine command : commands) {
      addCommand(command, heading);
      addSubcommands(command, heading + "#");
    }
  }

  private void addCommand(CommandLine command, String heading) {
    CommandSpec spec = command.getCommandSpec();
    spec.usageMessage().width(SYNOPSIS_WIDTH);
    Help help = new Help(spec, Help.defaultColorScheme(Help.Ansi.OFF));
    addBlock(heading + " " + spec.qualifiedName());
    addBlock(escaped(ManPage.description(command)));
    addVerbatim(help.synopsis(0));
    List<ArgSpec> arguments = new ArrayList<>(spec.positionalParameters());
    spec.options().stream()
        .sorted(Comparator.comparing(OptionSpec::longestName))
        .forEach(arguments::add);
    arguments.removeIf(ArgSpec::hidden);
    addTable("Argument", arguments.stream().map(argument -> argumentRow(argument, help)).toList());
    spec.usageMessage().width(1000); // a footer has its own line breaks
    addVerbatim(help.footerHeading() + help.footer());
  }

  private static String commandRow(CommandLine command) {
    return "| [`%s`](#%s) | %s |"
        .formatted(
            command.getCommandName(), ManPage.name(command), escaped(ManPage.summary(command)));
  }

  private static String argumentRow(ArgSpec argument, Help help) {
    String names = argument instanceof OptionSpec option ? String.join(", ", option.names()) : "";
    String usage =
        names
            + help.parameterLabelRenderer()
                .renderParameterLabel(argument, Help.Ansi.OFF, List.of());
    return "| `%s` | %s |"
        .formatted(
            usage.replace("|", "\\|"),
            escaped(ManPage.singleLine(String.join(" ", argument.description()))));
  }

  private void addTable(String subject, List<String> rows) {
    if (!rows.isEmpty()) {
      addBlock("| " + subject + " | Description |\n|---|---|\n" + String.join("\n", rows));
    }
  }

  private void addVerbatim(String text) {
    if (!text.isBlank()) {
      addBlock("```text\n" + text.strip().replaceAll(" +\n", "\n") + "\n```");
    }
  }

  private void addBlock(String text) {
    page.append('\n').append(text).append('\n');
  }

  /** Escapes the characters that Markdown would interpret. */
  private static String escaped(String text) {
    return text.replaceAll("[\\\\`*|\\[]|\\b_|_\\b", "\\\\$0").replace("<", "&lt;");
  }
}
