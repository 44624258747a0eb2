package io.curvefs.cli.server;

import io.curvefs.runtime.io.HomeDirectory;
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
      return requireNonEmpty(quoted.group(2));
    }
    String value = requireNonEmpty(strip(COMMENT.matcher(text).replaceFirst("")));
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

  private static String requireNonEmpty(String value) {
    if (value.isEmpty()) {
      throw new IllegalArgumentException("has no value: add one, or remove the line");
    }
    return value;
  }
}
