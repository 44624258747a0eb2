package io.curvefs.cli.support;

import static java.nio.charset.StandardCharsets.UTF_16BE;
import static java.nio.charset.StandardCharsets.UTF_16LE;
import static java.nio.charset.StandardCharsets.UTF_8;

import java.nio.charset.Charset;
import java.util.List;

/**
 * Decodes text as editors save it: UTF-8 or UTF-16, with or without a byte-order mark, and with any
 * line endings.
 */
public final class TextFileDecoder {
  /** The replacement character for bytes that are invalid in the encoding. */
  public static final char UNREADABLE = '\uFFFD';

  private static final String BYTE_ORDER_MARK = "\uFEFF";

  private TextFileDecoder() {}

  public static List<String> lines(byte[] bytes) {
    String text = new String(bytes, encoding(bytes));
    return text.startsWith(BYTE_ORDER_MARK)
        ? text.substring(1).lines().toList()
        : text.lines().toList();
  }

  /**
   * Detects the encoding. Text that starts with an ASCII character has a zero byte in UTF-16, but
   * never in UTF-8.
   */
  public static Charset encoding(byte[] bytes) {
    if (bytes.length < 2) {
      return UTF_8;
    }
    int mark = ((bytes[0] & 0xFF) << 8) | (bytes[1] & 0xFF);
    if (mark == 0xFFFE || (bytes[0] != 0 && bytes[1] == 0)) {
      return UTF_16LE;
    }
    return mark == 0xFEFF || (bytes[0] == 0 && bytes[1] != 0) ? UTF_16BE : UTF_8;
  }
}
