package io.curvefs.cli.cache;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;

import io.curvefs.cli.support.TextFileDecoder;
import java.io.BufferedReader;
import java.io.BufferedWriter;
import java.io.IOException;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.io.OutputStream;
import java.io.OutputStreamWriter;
import java.io.Reader;
import java.io.Writer;
import java.nio.charset.Charset;
import java.util.regex.Pattern;

/**
 * The text format of a list of file names. Names are arbitrary bytes and are preserved; only
 * definite editor artifacts are removed: a byte-order mark, UTF-16 encoding, and carriage returns
 * if every line ends with one.
 *
 * @param in the charset for decoding
 * @param out the charset for encoding again
 * @param hasMark whether the first character is a byte-order mark
 * @param hasReturns whether lines end with CRLF
 */
record PathListFormat(Charset in, Charset out, boolean hasMark, boolean hasReturns) {
  private static final Pattern PLAIN_END = Pattern.compile("[^\\r]\\n");

  /** Detects the format from the first bytes of a list. */
  static PathListFormat of(byte[] beginning) {
    boolean isWide = !TextFileDecoder.encoding(beginning).equals(UTF_8);
    Charset in = isWide ? TextFileDecoder.encoding(beginning) : ISO_8859_1;
    Charset out = isWide ? UTF_8 : ISO_8859_1;
    String text = new String(beginning, in);
    return new PathListFormat(
        in,
        out,
        text.startsWith(mark(out)),
        text.contains("\r\n") && !PLAIN_END.matcher(text).find());
  }

  /**
   * Returns the decoded byte-order mark. A UTF-8 mark is three characters, because each byte is
   * decoded as one character.
   */
  private static String mark(Charset out) {
    return out.equals(UTF_8) ? "\uFEFF" : new String("\uFEFF".getBytes(UTF_8), ISO_8859_1);
  }

  boolean isPlain() {
    return in.equals(ISO_8859_1) && !hasMark && !hasReturns;
  }

  void copy(InputStream list, OutputStream plain) throws IOException {
    Reader reader = new BufferedReader(new InputStreamReader(list, in));
    Writer writer = new BufferedWriter(new OutputStreamWriter(plain, out));
    for (int i = 0; hasMark && i < mark(out).length(); i++) {
      reader.read();
    }
    boolean returned = false;
    for (int next = reader.read(); next >= 0; next = reader.read()) {
      if (returned && next != '\n') {
        writer.write('\r');
      }
      returned = hasReturns && next == '\r';
      if (!returned) {
        writer.write(next);
      }
    }
    writer.flush();
  }
}
