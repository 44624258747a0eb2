package io.curvefs.cli.support;

import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.stream.Collectors;
import picocli.CommandLine;
import picocli.CommandLine.Help;
import picocli.CommandLine.Model.ArgSpec;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;

/**
 * The man page of one command, in man(7) macros. Picocli's generator is not used because it writes
 * AsciiDoc, which needs Ruby to convert.
 *
 * @param invocation the command as the user types it
 */
public record ManPage(CommandLine command, String invocation, int section) {
  /** Returns the page name, such as {@code curvefs-fs-create}. */
  public static String name(CommandLine command) {
    return command.getCommandSpec().qualifiedName("-");
  }

  /** Returns the subcommands listed in the command's help, without duplicates. */
  public static List<CommandLine> subcommands(CommandLine command) {
    return command.getSubcommands().values().stream()
        .distinct()
        .filter(below -> !below.getCommandSpec().usageMessage().hidden())
        .toList();
  }

  public String roff(String version, String date) {
    CommandSpec spec = command.getCommandSpec();
    spec.usageMessage().width(1000); // man wraps the lines itself
    Help help = new Help(spec, Help.defaultColorScheme(Help.Ansi.OFF));
    String name = invocation.replace(' ', '-');
    List<String> lines = new ArrayList<>();
    lines.add(
        ".TH %s %d %s \"curvefs %s\" CurveFS"
            .formatted(name.toUpperCase(Locale.ROOT), section, date, version));
    lines.addAll(List.of(".nh", ".ad l")); // no hyphenation: users copy options and paths
    lines.addAll(List.of(".SH NAME", escaped(name) + " \\- " + escaped(summary(command))));
    String arguments = singleLine(help.synopsis(0)).substring(spec.qualifiedName().length());
    lines.addAll(List.of(".SH SYNOPSIS", bold(invocation) + escaped(arguments)));
    lines.addAll(List.of(".SH DESCRIPTION", escaped(description(command))));
    addArguments(lines, help);
    addSubcommands(lines);
    addFooter(lines, help);
    lines.add(".SH SEE ALSO");
    CommandLine above = command.getParent();
    lines.add(above == null ? bold("mount.curvefs") + "(8)" : bold(name(above)) + "(1)");
    lines.addAll(List.of(".PP", "/usr/share/doc/curvefs/README.md"));
    return String.join("\n", lines) + "\n";
  }

  private void addArguments(List<String> lines, Help help) {
    List<ArgSpec> arguments = new ArrayList<>(command.getCommandSpec().positionalParameters());
    arguments.addAll(command.getCommandSpec().options());
    lines.add(".SH OPTIONS");
    for (ArgSpec argument : arguments) {
      if (!argument.hidden()) {
        String names =
            argument instanceof OptionSpec option ? bold(String.join(", ", option.names())) : "";
        String label =
            help.parameterLabelRenderer()
                .renderParameterLabel(argument, Help.Ansi.OFF, List.of())
                .toString();
        String text = singleLine(String.join(" ", argument.description()));
        lines.addAll(List.of(".TP", names + escaped(label), escaped(text)));
      }
    }
  }

  private void addSubcommands(List<String> lines) {
    if (!subcommands(command).isEmpty()) {
      lines.add(".SH COMMANDS");
    }
    for (CommandLine below : subcommands(command)) {
      lines.addAll(List.of(".TP", bold(name(below)) + "(1)", escaped(summary(below))));
    }
  }

  /** Adds the footer, preserving its layout. */
  private static void addFooter(List<String> lines, Help help) {
    String footer = (help.footerHeading() + help.footer()).strip();
    if (!footer.isEmpty()) {
      lines.addAll(List.of(".SH NOTES", ".nf"));
      lines.add(footer.lines().map(ManPage::escaped).collect(Collectors.joining("\n")));
      lines.add(".fi");
    }
  }

  public static String description(CommandLine command) {
    return singleLine(String.join(" ", command.getCommandSpec().usageMessage().description()));
  }

  /** Returns the first sentence of the description. */
  public static String summary(CommandLine command) {
    return description(command).replaceFirst("\\.( .*)?$", "");
  }

  /** Joins the text into one line, and undoes picocli's format escapes. */
  public static String singleLine(String text) {
    return text.replace("%n", " ").replace("%%", "%").replaceAll("\\s+", " ").strip();
  }

  private static String bold(String text) {
    return "\\fB" + escaped(text) + "\\fR";
  }

  /** Escapes a line so that roff prints it verbatim, whatever its first character. */
  public static String escaped(String line) {
    StringBuilder roff = new StringBuilder(line.isEmpty() || line.startsWith(".") ? "\\&" : "");
    line.codePoints()
        .forEach(
            c ->
                roff.append(
                    switch (c) {
                      case '\\' -> "\\e";
                      case '-' -> "\\-";
                      case '\'' -> "\\(aq";
                      case '`' -> "\\(ga";
                      case '~' -> "\\(ti";
                      case '^' -> "\\(ha";
                      default -> c < 128 ? Character.toString(c) : "\\[u%04X]".formatted(c);
                    }));
    return roff.toString();
  }
}
