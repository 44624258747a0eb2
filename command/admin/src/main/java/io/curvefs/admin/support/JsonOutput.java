package io.curvefs.admin.support;

import io.curvefs.client.text.TerminalEscaper;
import tools.jackson.databind.SerializationFeature;
import tools.jackson.databind.json.JsonMapper;

/** Prints JSON output for scripts, following the conventions of docs/reference/json.md. */
public final class JsonOutput {
  private static final JsonMapper MAPPER =
      JsonMapper.builder().enable(SerializationFeature.INDENT_OUTPUT).build();

  private JsonOutput() {}

  /** Prints maps, lists, records and numbers to standard output. */
  public static void print(Object value) {
    System.out.println(text(value));
  }

  public static String text(Object value) {
    StringBuilder text = new StringBuilder();
    MAPPER.writeValueAsString(value).codePoints().forEach(c -> append(text, c));
    return text.toString();
  }

  /**
   * Escapes what Jackson leaves raw: controls above C0, and the bytes of a name that are not valid
   * UTF-8; see {@link io.curvefs.client.text.FileNameCodec}.
   */
  private static void append(StringBuilder text, int c) {
    if ((c >= ' ' && TerminalEscaper.needsEscape(c)) || (c >= 0xdc80 && c <= 0xdcff)) {
      text.append("\\u%04x".formatted(c));
    } else {
      text.appendCodePoint(c);
    }
  }
}
