package io.curvefs.cli.server;

import io.curvefs.runtime.io.TextLines;
import java.io.IOException;
import java.io.InputStream;
import java.io.StringReader;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine;
import picocli.CommandLine.Model.ArgSpec;
import picocli.CommandLine.Model.OptionSpec;

/**
 * A file of {@code key = value} lines that can set any option of a command, by its long name
 * without the dashes. Command-line options take precedence. The line syntax is that of
 * java.util.Properties; the text after the separator is parsed by {@link ConfigValueParser}.
 * Ambiguous input is rejected with its line number, because a wrong directory would result in an
 * empty cluster.
 */
final class ConfigFile implements CommandLine.IDefaultValueProvider {
  static final String OPTION = "--config";

  private static final int LINE_BYTES_MAX = 1 << 20;
  private static final Pattern KEY = Pattern.compile("^\\h*[\\w-]*\\h*");

  /** A backslash before a letter or a digit, which Properties drops unless it starts a code. */
  private static final Pattern DROPPED_BACKSLASH =
      Pattern.compile("(?<!\\\\)(\\\\\\\\)*\\\\[\\p{Alnum}&&[^u]]");

  private final Path file;
  private final CommandLine command;
  private final Map<String, ConfigEntry> entries = new HashMap<>();

  private record ConfigEntry(int line, String value) {}

  ConfigFile(Path file, CommandLine command) {
    this.file = file;
    this.command = command;
    List<String> lines = lines(file);
    for (int at = 0; at < lines.size(); at++) {
      int first = at + 1;
      StringBuilder logical = new StringBuilder(lines.get(at));
      while (isContinued(logical) && at + 1 < lines.size()) {
        logical.append('\n').append(lines.get(++at));
      }
      read(first, logical.toString());
    }
  }

  private static List<String> lines(Path file) {
    try (InputStream in = Files.newInputStream(file)) {
      return new TextLines(file.toString(), in, LINE_BYTES_MAX).remaining();
    } catch (TextLines.InvalidTextException e) {
      throw new IllegalArgumentException(e.getMessage(), e);
    } catch (NoSuchFileException e) {
      throw new IllegalArgumentException("configuration file not found: " + file, e);
    } catch (IOException e) {
      throw new IllegalArgumentException("cannot read the configuration file: " + e, e);
    }
  }

  /** Returns whether a non-comment line ends with an odd number of backslashes. */
  private static boolean isContinued(CharSequence logical) {
    String text = logical.toString();
    int end = text.length();
    while (end > 0 && text.charAt(end - 1) == '\\') {
      end--;
    }
    return (text.length() - end) % 2 == 1 && !text.stripLeading().matches("(?s)[#!].*");
  }

  private void read(int line, String logical) {
    Properties one = new Properties();
    try {
      one.load(new StringReader(withPlainBlanksAroundKey(logical)));
    } catch (IOException | IllegalArgumentException e) { // a malformed \\uxxxx
      throw lineError(line, String.valueOf(e.getMessage()), e);
    }
    for (String key : one.stringPropertyNames()) {
      String written = one.getProperty(key);
      OptionSpec option = option(line, key);
      ConfigEntry entry = new ConfigEntry(line, value(line, option, key, written));
      if (DROPPED_BACKSLASH.matcher(logical.split("\\s#", 2)[0]).find()) {
        throw lineError(
            line,
            key
                + " has a backslash, which would be dropped: write / between directories, or \\\\"
                + " for a backslash"
                + (option.type().equals(Path.class)
                    ? ConfigValueParser.existingData(entry.value)
                    : ""),
            null);
      }
      ConfigEntry earlier = entries.put(option.longestName(), entry);
      if (earlier != null && !earlier.value.equals(entry.value)) {
        throw lineError(
            line,
            "%s is '%s' here and '%s' in line %d: remove one"
                .formatted(key, entry.value, earlier.value, earlier.line),
            null);
      }
    }
  }

  /**
   * Replaces no-break spaces before and after the key, which text from a web page often has. Those
   * after the separator are left to {@link ConfigValueParser}.
   */
  private static String withPlainBlanksAroundKey(String logical) {
    return KEY.matcher(logical).replaceFirst(key -> key.group().replaceAll("\\h", " "));
  }

  /** Adds the file and the line to the error for a value that does not have its option's type. */
  RuntimeException explain(CommandLine.ParameterException invalid) {
    if (invalid.getArgSpec() instanceof OptionSpec option) {
      ConfigEntry entry = entries.get(option.longestName());
      if (entry != null) {
        return lineError(entry.line, String.valueOf(invalid.getMessage()), invalid);
      }
    }
    return invalid;
  }

  private OptionSpec option(int line, String key) {
    OptionSpec option = command.getCommandSpec().findOption("--" + key);
    if (option == null) {
      List<String> similar =
          new CommandLine.UnmatchedArgumentException(command, List.of("--" + key)).getSuggestions();
      throw lineError(
          line,
          "unknown key '%s'%s: keys are the options of 'curvefs %s --help' without their dashes"
              .formatted(
                  key,
                  similar.isEmpty()
                      ? ""
                      : ", did you mean '" + similar.get(0).replaceFirst("^--", "") + "'?",
                  command.getCommandName()),
          null);
    }
    return option;
  }

  private String value(int line, OptionSpec option, String key, String written) {
    boolean isPath = option.type().equals(Path.class);
    String value;
    try {
      value = ConfigValueParser.parse(written, isPath);
    } catch (IllegalArgumentException e) {
      throw lineError(line, key + " " + e.getMessage(), e);
    }
    // Released versions used the text literally, and may have created that directory.
    if (isPath && !value.equals(written) && Files.exists(Path.of(written))) {
      throw lineError(
          line,
          ("%s is '%s', but '%s', the literal path that earlier versions used, also exists:"
                  + " rename it, or put its name in quotes")
              .formatted(key, value, written),
          null);
    }
    return value;
  }

  private IllegalArgumentException lineError(int line, String why, @Nullable Exception cause) {
    return new IllegalArgumentException(file + ", line " + line + ": " + why, cause);
  }

  @Override
  public @Nullable String defaultValue(ArgSpec argument) {
    if (argument instanceof OptionSpec option) {
      ConfigEntry entry = entries.get(option.longestName());
      if (entry != null) {
        return entry.value;
      }
    }
    return argument.defaultValue();
  }
}
