package io.curvefs.cli.support;

import java.util.regex.Pattern;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.SerializationFeature;
import tools.jackson.databind.json.JsonMapper;

/** Prints JSON output for scripts, following the conventions of docs/reference/json.md. */
public final class JsonOutput {
  private static final JsonMapper MAPPER =
      JsonMapper.builder().enable(SerializationFeature.INDENT_OUTPUT).build();

  /**
   * Matches an escaped byte of a name that is not valid UTF-8; see {@link
   * io.curvefs.client.text.FileNameCodec}.
   */
  private static final Pattern ESCAPED_BYTE = Pattern.compile("[\\x{DC80}-\\x{DCFF}]");

  private JsonOutput() {}

  /** Prints maps, lists, records and numbers to standard output. */
  public static void print(Object value) {
    System.out.println(text(value));
  }

  public static String text(Object value) {
    JsonNode document = MAPPER.valueToTree(value);
    LegacyJsonKeys.addStandardKeys(document);
    return ESCAPED_BYTE
        .matcher(MAPPER.writeValueAsString(document))
        .replaceAll(b -> "\\\\u%04x".formatted((int) b.group().charAt(0)));
  }
}
