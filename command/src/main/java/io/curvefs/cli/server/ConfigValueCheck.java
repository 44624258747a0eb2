package io.curvefs.cli.server;

import java.util.List;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Finds text in a configuration value that its author most likely did not mean literally: the
 * syntax of a shell or of another file format, and what a copy from a document adds. Single quotes
 * make other visible text literal.
 */
final class ConfigValueCheck {
  /** Joiners and variation selectors are part of the spelling of other scripts, and of emoji. */
  private static final Pattern INVISIBLE =
      Pattern.compile(
          "(?![ \\u3000]|(?<=\\P{ASCII})([\\u200C\\u200D]\\P{ASCII}))"
              + "[\\p{Cc}\\p{Cf}\\p{Z}\\u115F\\u1160\\u2800\\u3164\\uFFA0]"
              + "|(?<!\\P{ASCII})[\\u034F\\uFE00-\\uFE0F]");

  /** What a shell expands even in double quotes, and the variables of templates and of units. */
  private static final Rule VARIABLE =
      new Rule(
          "\\$[(A-Za-z_]|`|\\{\\{|^%[A-Za-z]|^<.*>",
          "has a variable or placeholder, which is not expanded: write its value");

  private static final List<Rule> IN_DOUBLE_QUOTES =
      List.of(VARIABLE, new Rule("^~", "has a ~ in quotes, which is not expanded: remove them"));

  private static final List<Rule> UNQUOTED =
      List.of(
          new Rule(
              "^[\\p{Pi}\\p{Pf}\\u201A\\u201E\\u00B4\\u300C\\uFF02\\uFF07]|[\\p{Pi}\\p{Pf}]$",
              "has typographic quotes: remove them"),
          new Rule("[\"']$", "has a closing quote but no opening one: remove it"),
          VARIABLE,
          new Rule(
              "(^|\\s);|[;#]\\s|;$|\\s(//|/\\*|!)",
              "has a comment or a semicolon: remove it, or start the comment with ' #'"),
          new Rule("^[=\\uFF1D]", "has a second equals sign: remove it"),
          new Rule(
              "\\s(--[a-z]|[a-z][a-z-]*\\s*=)", "has a second setting: put it on its own line"));

  private record Rule(Pattern pattern, String problem) {
    Rule(String pattern, String problem) {
      this(Pattern.compile(pattern), problem);
    }
  }

  private ConfigValueCheck() {}

  /**
   * Returns the cause and the fix, worded to follow the key.
   *
   * @param quote the quote that enclosed the value, or an empty string
   */
  static Optional<String> problem(String value, String quote) {
    Matcher invisible = INVISIBLE.matcher(value);
    if (invisible.find()) {
      int character = value.codePointAt(invisible.start());
      return Optional.of(
          "has the invisible character U+%04X after '%s': type the line again"
              .formatted(character, value.substring(0, invisible.start())));
    }
    // The option parser would expand it in any quotes, from the environment of whoever starts it.
    if (value.contains("${")) {
      return Optional.of("has a variable: write its value");
    }
    List<Rule> rules =
        quote.isEmpty() ? UNQUOTED : quote.equals("\"") ? IN_DOUBLE_QUOTES : List.of();
    return rules.stream()
        .filter(rule -> rule.pattern.matcher(value).find())
        .findFirst()
        .map(
            rule -> "%s. If you mean exactly this text, write '%s'".formatted(rule.problem, value));
  }
}
