package io.curvefs.cli.support;

import io.curvefs.client.process.CurvefsHome;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import picocli.CommandLine;
import picocli.CommandLine.Help;
import picocli.CommandLine.Model.UsageMessageSpec;

/**
 * The list of subcommands in {@code --help}: one line each, and for the top level grouped by task.
 */
final class CommandList {
  private static final List<Map.Entry<String, List<String>>> TASKS =
      List.of(
          Map.entry("Get started", List.of("quickstart", "stop")),
          Map.entry(
              "Mount and use",
              List.of(
                  "mount",
                  "umount",
                  "upgrade",
                  "import",
                  "copy",
                  "warmup",
                  "clone",
                  "snapshot",
                  "remove",
                  "summary",
                  "trash",
                  "writeback",
                  "job")),
          Map.entry(
              "Manage file systems",
              List.of("fs", "volume", "quota", "source", "cachecluster", "site")),
          Map.entry(
              "Run a cluster",
              List.of("status", "metaserver", "cluster", "balance", "clients", "csi", "s3")),
          Map.entry(
              "Back up and migrate",
              List.of("backup", "restore", "recover", "dump", "load", "export")),
          Map.entry("Check and clean up", List.of("info", "fsck", "gc", "compact")),
          Map.entry("Measure", List.of("doctor", "top", "stats", "profile", "bench")));

  private CommandList() {}

  static void install(CommandLine command) {
    command.getHelpSectionMap().put(UsageMessageSpec.SECTION_KEY_COMMAND_LIST_HEADING, help -> "");
    command.getHelpSectionMap().put(UsageMessageSpec.SECTION_KEY_COMMAND_LIST, CommandList::render);
  }

  private static String render(Help help) {
    CommandLine command = help.commandSpec().commandLine();
    Map<String, CommandLine> left = new LinkedHashMap<>();
    ManPage.subcommands(command).forEach(below -> left.put(below.getCommandName(), below));
    int width = left.keySet().stream().mapToInt(String::length).max().orElse(0);
    StringBuilder text = new StringBuilder();
    Object program = help.commandSpec().userObject();
    if (program != null && program.getClass().getName().equals(CurvefsHome.MAIN_CLASS)) {
      TASKS.forEach(task -> append(text, task.getKey(), task.getValue(), left, width));
    }
    append(
        text,
        text.isEmpty() ? "Commands" : "Other commands",
        List.copyOf(left.keySet()),
        left,
        width);
    return text.toString();
  }

  /** Appends a section with these commands and removes them from {@code left}. */
  private static void append(
      StringBuilder text,
      String heading,
      List<String> names,
      Map<String, CommandLine> left,
      int width) {
    if (!names.isEmpty()) {
      text.append('\n').append(heading).append(":\n");
    }
    for (String name : names) {
      CommandLine command = Objects.requireNonNull(left.remove(name), name);
      text.append("  ").append(name).append(" ".repeat(width - name.length() + 2));
      text.append(ManPage.summary(command)).append('\n');
    }
  }
}
