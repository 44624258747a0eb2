package io.curvefs.client.text;

import java.util.regex.Pattern;

/** Quotes the arguments of commands that messages suggest, so that they are safe to paste. */
public final class ShellQuoter {
  private static final Pattern SHELL_WORD = Pattern.compile("[\\w@%+=:,./-]+");

  private ShellQuoter() {}

  public static String quote(String argument) {
    return SHELL_WORD.matcher(argument).matches()
        ? argument
        : "'" + argument.replace("'", "'\\''") + "'";
  }
}
