package io.curvefs.e2e.project;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.cli.support.SubcommandRunner;
import io.curvefs.client.cli.Curvefs;
import io.curvefs.client.control.MountSourceAddress;
import io.curvefs.client.mount.options.MountOptions;
import io.curvefs.e2e.fixture.Manual;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.MatchResult;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import picocli.CommandLine;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.ParseResult;

/** Parses the CurveFS commands in the manual's {@code sh} blocks, without running them. */
class DocumentedCommandsTest {
  private static final Pattern SUBSTITUTION = Pattern.compile("\\$\\(([^()]*)\\)");
  private static final Pattern TOKEN =
      Pattern.compile(
          "#.*|\\d?[<>]+&? *[^\\s|;&]+|(?<end>[\n|;&()])"
              + "|(?<word>(?:'[^']*'|\"[^\"]*\"|[^\\s|;&()<>'\"])+)");

  /** The words before a command: assignments, keywords and programs that start it. */
  private static final Pattern LAUNCHERS =
      Pattern.compile(
          "(.* -- )?(\\w+=\\S* |(do|then|if|until|while|exec|env|time) |sudo (-u \\S+ )?"
              + "|(ssh|timeout) \\S+ |srun (-\\S+ )*)*");

  @Test
  void every_command_in_the_manual_is_accepted() {
    List<String> pages = new ArrayList<>(Manual.pages("docs"));
    pages.add("README.md");
    List<String> rejected = new ArrayList<>();
    int count = 0;
    for (String page : pages) {
      for (String block : Manual.shellBlocks(page)) {
        for (List<String> arguments : curvefsCommands(block)) {
          count++;
          try {
            parse(arguments);
          } catch (ParameterException | IllegalArgumentException e) {
            rejected.add(page + ": " + String.join(" ", arguments) + ": " + e.getMessage());
          }
        }
      }
    }
    assertThat(rejected).isEmpty();
    assertThat(count).as("commands found").isGreaterThan(50);
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "curvefs snapshot make /mnt/train v1",
        "KEY='a b' sudo -u curvefs bin/curvefs fs list \\\n  --yaml | cat",
        "job=$(curvefs warmup add --threads many $DIR)",
        "kubectl -n curvefs exec pod -- curvefs copy /one > log",
        "sudo mount -t curvefs meta1:6700/train /mnt/train -o cache_size=big # comment",
        "mount.curvefs meta1:6700 /mnt/train -- true",
        "curvefs upgrade /mnt/train -o no_such_option"
      })
  void a_wrong_command_is_found_and_rejected(String script) {
    List<List<String>> commands = curvefsCommands(script);
    assertThat(commands).hasSize(1);
    assertThatThrownBy(() -> parse(commands.get(0)))
        .isInstanceOfAny(ParameterException.class, IllegalArgumentException.class);
  }

  private static void parse(List<String> arguments) {
    String[] words = arguments.toArray(String[]::new);
    CommandLine program = new SubcommandRunner(Curvefs.class).commandLineFor(words);
    addStandardOptions(program);
    ParseResult command =
        program.setCaseInsensitiveEnumValuesAllowed(true).parseArgs(words).subcommand();
    if (command == null || command.isUsageHelpRequested()) {
      return;
    }
    String name = command.commandSpec().name();
    if (name.equals("mount")) {
      MountSourceAddress.parse(command.matchedPositionalValue(0, ""));
    }
    if (name.equals("mount") || name.equals("upgrade")) {
      List<String> options = command.matchedOptionValue("-o", List.of());
      MountOptions.parse(String.join(",", options), true, Path.of("/root"));
    }
  }

  private static void addStandardOptions(CommandLine command) {
    command.getCommandSpec().mixinStandardHelpOptions(true);
    command.getSubcommands().values().stream()
        .distinct()
        .forEach(DocumentedCommandsTest::addStandardOptions);
  }

  /** Returns the arguments that each call of CurveFS in a script passes to the Java program. */
  private static List<List<String>> curvefsCommands(String script) {
    List<List<String>> commands = new ArrayList<>();
    for (List<String> words : simpleCommands(script)) {
      StringBuilder before = new StringBuilder();
      for (int i = 0; i < words.size(); i++) {
        if (LAUNCHERS.matcher(before).matches()) {
          List<String> arguments = curvefsArguments(words.subList(i, words.size()));
          if (!arguments.isEmpty()) {
            commands.add(arguments);
          }
        }
        before.append(words.get(i).replace(' ', '_')).append(' ');
      }
    }
    return commands;
  }

  /** Returns an empty list for another program. */
  private static List<String> curvefsArguments(List<String> words) {
    String program = words.get(0).replaceAll(".*/", "");
    List<String> arguments = new ArrayList<>(words.subList(1, words.size()));
    if (program.equals("mount.curvefs")
        || (program.equals("mount") && arguments.contains("curvefs"))) {
      arguments.add(0, "mount");
    } else if (!program.equals("curvefs") || words.get(0).contains("=")) {
      return List.of();
    }
    // The launcher scripts run the command after the dashes themselves.
    return arguments.contains("--") ? arguments.subList(0, arguments.indexOf("--")) : arguments;
  }

  /** Splits a script into commands and unquoted words. Every expansion becomes the value 1. */
  private static List<List<String>> simpleCommands(String script) {
    Matcher substitution = SUBSTITUTION.matcher(script.replace("\\\n", " "));
    List<List<String>> commands = new ArrayList<>();
    for (MatchResult inner : substitution.results().toList()) {
      commands.addAll(simpleCommands(inner.group(1)));
    }
    List<String> words = new ArrayList<>();
    Matcher token = TOKEN.matcher(substitution.replaceAll("1") + "\n");
    while (token.find()) {
      if (token.group("word") != null) {
        words.add(token.group("word").replaceAll("['\"]", "").replaceAll("\\$\\{?\\w+}?", "1"));
      } else if (token.group("end") != null) {
        commands.add(List.copyOf(words));
        words.clear();
      }
    }
    return commands;
  }
}
