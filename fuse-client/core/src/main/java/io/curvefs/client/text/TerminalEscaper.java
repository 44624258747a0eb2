package io.curvefs.client.text;

/**
 * Escapes file names for terminal output, so that a name chosen by one user cannot inject control
 * sequences into another user's terminal.
 */
public final class TerminalEscaper {
  private TerminalEscaper() {}

  /**
   * Returns the text on one line, with control characters escaped as {@code \n}, {@code \t} or
   * {@code \x1b}.
   */
  public static String escape(String text) {
    if (text.codePoints().noneMatch(TerminalEscaper::needsEscape)) {
      return text;
    }
    StringBuilder escaped = new StringBuilder();
    for (int c : text.codePoints().toArray()) {
      if (!needsEscape(c)) {
        escaped.appendCodePoint(c);
      } else if (c == '\n') {
        escaped.append("\\n");
      } else if (c == '\t') {
        escaped.append("\\t");
      } else {
        escaped.append((c < 0x100 ? "\\x%02x" : "\\u%04x").formatted(c));
      }
    }
    return escaped.toString();
  }

  /**
   * Whether a character is a control character, a line separator or a bidirectional text control.
   * That includes a C1 control as a single byte; see {@link FileNameCodec}.
   */
  public static boolean needsEscape(int c) {
    return Character.isISOControl(c)
        || (c >= 0xdc80 && c <= 0xdc9f)
        || c == 0x2028
        || c == 0x2029
        || (c >= 0x202a && c <= 0x202e)
        || (c >= 0x2066 && c <= 0x2069);
  }
}
