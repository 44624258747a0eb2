package io.curvefs.objectstore.s3.credentials;

import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.Locale;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import software.amazon.awssdk.profiles.ProfileFile;

/**
 * Rewrites a config or credentials file from the syntax of the {@code aws} command, which is that
 * of Python's configparser, to the SDK's stricter one. Lines keep their numbers. Not thread-safe.
 */
final class AwsFileSyntax {
  private static final Pattern HEADER = Pattern.compile("\\[([^]]*)].*");
  private static final Pattern SECTION = Pattern.compile("(profile|sso-session|services)\\s+(.+)");
  private static final Pattern SETTING = Pattern.compile("([^=:]+)[=:](.*)", Pattern.DOTALL);
  private static final Pattern QUOTED = Pattern.compile("([\"'])(.*)\\1");
  private static final Pattern COMMENT = Pattern.compile("[ \t][#;].*");
  private static final Pattern NAME_CHARACTER = Pattern.compile("[A-Za-z0-9_/.%@:+-]");
  private static final int NO_SETTING = Integer.MAX_VALUE;

  private final Path file;
  private final ProfileFile.Type type;
  private int lineNumber;
  private boolean inSection;
  private boolean skipsSection;

  /** Lines that are indented further continue the last setting. */
  private int settingIndent = NO_SETTING;

  private boolean expectsNestedSettings;

  private AwsFileSyntax(Path file, ProfileFile.Type type) {
    this.file = file;
    this.type = type;
  }

  /**
   * Returns the text for the SDK.
   *
   * @throws AwsProfileException naming the file and the line, but not its possibly secret content
   */
  static String normalize(String text, Path file, ProfileFile.Type type) {
    AwsFileSyntax syntax = new AwsFileSyntax(file, type);
    StringBuilder result = new StringBuilder();
    text.replaceFirst("^\ufeff", "")
        .lines()
        .forEachOrdered(line -> result.append(syntax.rewrite(line)).append('\n'));
    return result.toString();
  }

  /** Percent-encodes the characters that the SDK rejects in the name of a profile. */
  static String sdkName(String name) {
    StringBuilder encoded = new StringBuilder();
    for (byte unit : name.getBytes(StandardCharsets.UTF_8)) {
      String character = Character.toString(unit & 0xff);
      encoded.append(
          NAME_CHARACTER.matcher(character).matches() ? character : "%%%02X".formatted(unit));
    }
    return encoded.toString();
  }

  private String rewrite(String original) {
    lineNumber++;
    String spaced = original.replace('\u00a0', ' '); // white space in Python, but not in Java
    String line = spaced.strip();
    if (line.isEmpty() || line.startsWith("#") || line.startsWith(";")) {
      return "";
    }
    int indent = spaced.length() - spaced.stripLeading().length();
    if (indent > settingIndent) {
      if (expectsNestedSettings && line.indexOf('=') <= 0) {
        throw malformed("write an indented setting as 'key = value'");
      }
      return "  " + line;
    }
    if (line.startsWith("[")) {
      return header(line);
    }
    if (skipsSection) {
      return "";
    }
    if (!inSection) {
      throw malformed("begin the file with a section such as [default], and save it as UTF-8");
    }
    settingIndent = indent;
    return setting(line);
  }

  private String header(String line) {
    Matcher header = HEADER.matcher(line);
    if (!header.matches()) {
      throw malformed("end the section's name with ']'");
    }
    inSection = true;
    skipsSection = false;
    settingIndent = NO_SETTING;
    String title = header.group(1).strip();
    if (type == ProfileFile.Type.CREDENTIALS || title.equals("default")) {
      return "[" + sdkName(title) + "]";
    }
    Matcher section = SECTION.matcher(title);
    if (!section.matches()) { // such as [plugins]
      skipsSection = true;
      return "";
    }
    String kind = section.group(1);
    Matcher quoted = QUOTED.matcher(section.group(2));
    String name = quoted.matches() ? quoted.group(2) : section.group(2).replace("\\ ", " ");
    // The SDK finds a session's cached token by the session's name, so that must not be encoded.
    return "[" + kind + " " + (kind.equals("sso-session") ? name : sdkName(name)) + "]";
  }

  private String setting(String line) {
    Matcher setting = SETTING.matcher(line);
    if (!setting.matches()) {
      throw malformed("write a setting as 'key = value', or begin a comment with '#'");
    }
    String key = setting.group(1).strip().toLowerCase(Locale.ROOT);
    String value = COMMENT.matcher(setting.group(2)).replaceFirst("").strip();
    expectsNestedSettings = value.isEmpty();
    return key
        + "="
        + (key.equals("source_profile") || key.equals("services") ? sdkName(value) : value);
  }

  private AwsProfileException malformed(String fix) {
    return new AwsProfileException("cannot read " + file + ", line " + lineNumber + ": " + fix);
  }
}
