package io.curvefs.cli.server;

import io.curvefs.runtime.io.HomeDirectory;
import java.io.File;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Parses the text after {@code key =} in a configuration file. */
final class ConfigValueParser {
  private static final Pattern QUOTED =
      Pattern.compile("([\"'])(.*?)\\1[\\s\\h]*(#.*)?", Pattern.DOTALL);
  private static final Pattern COMMENT = Pattern.compile("(^|[\\s\\h])#.*", Pattern.DOTALL);

  private ConfigValueParser() {}

  /**
   * Strips surrounding whitespace, a trailing comment and quotes; quoted text is taken literally.
   *
   * @param isPath whether to expand {@code ~/} to the home directory
   * @throws IllegalArgumentException if the value is invalid; the message is meant to follow the
   *     key
   */
  static String parse(String written, boolean isPath) {
    String text = strip(written);
    if (text.startsWith("\"") || text.startsWith("'")) {
      Matcher quoted = QUOTED.matcher(text);
      if (!quoted.matches()) {
        throw new IllegalArgumentException(
            "has an opening quote but does not end with a closing one: " + text);
      }
      return check(quoted.group(2), quoted.group(1), isPath);
    }
    String value = check(strip(COMMENT.matcher(text).replaceFirst("")), "", isPath);
    if (isPath && (value.equals("~") || value.startsWith("~/"))) {
      return HomeDirectory.locate(value.substring(1)).toString();
    }
    if (isPath && value.startsWith("~")) {
      throw new IllegalArgumentException(
          "refers to a user's home directory: write the full path: " + value);
    }
    return value;
  }

  /** Also strips no-break spaces, which {@link String#strip} keeps. */
  private static String strip(String text) {
    return text.strip().replaceAll("^[\\s\\h]+|[\\s\\h]+$", "");
  }

  private static String check(String value, String quote, boolean isPath) {
    if (value.isEmpty()) {
      throw new IllegalArgumentException("has no value: add one, or remove the line");
    }
    Optional<String> problem = ConfigValueCheck.problem(value, quote);
    if (problem.isPresent()) {
      throw new IllegalArgumentException(problem.get() + (isPath ? existingData(value) : ""));
    }
    return value;
  }

  /** A corrected line would lead away from what a server has stored under the literal name. */
  static String existingData(String path) {
    File literal = new File(path); // unlike a Path, it accepts any character
    return literal.exists()
        ? (". '%s' exists and may hold this server's data: before you correct the line, move it to"
                + " the path that you meant")
            .formatted(literal.getAbsolutePath())
        : "";
  }
}
