package io.curvefs.runtime.io;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.Charset;
import java.util.ArrayList;
import java.util.List;
import org.apache.commons.io.ByteOrderMark;
import org.apache.commons.io.input.BOMInputStream;
import org.apache.commons.io.input.BoundedInputStream;
import org.jspecify.annotations.Nullable;

/**
 * Reads a text file that a user has supplied. It is UTF-8, unless a byte order mark says that it is
 * UTF-16, and its lines end with LF, CRLF or CR. Nothing is guessed from the content. The caller
 * closes the stream. Not thread-safe.
 */
public final class TextLines {
  /** More than the readers buffer, so that a line within the limit is never refused. */
  private static final int READ_AHEAD_BYTES = 64 << 10;

  private static final String SAVE_AGAIN = "save the file as UTF-8";

  private final String name;
  private final int lineBytesMax;
  private final BoundedInputStream bytes;
  private final Charset charset;
  private final BufferedReader reader;
  private long number;

  /** The count of {@link #bytes} before the current line was read. */
  private long lineStart;

  /** The content is not valid text. The message names the file, the cause and the fix. */
  public static final class InvalidTextException extends IOException {
    private static final long serialVersionUID = 1;

    private final String reason;

    private InvalidTextException(String place, String reason, String fix) {
      super(place + ": " + reason + ": " + fix);
      this.reason = reason;
    }

    /** The cause alone. */
    public String reason() {
      return reason;
    }
  }

  /**
   * Reads the byte order mark.
   *
   * @param name of the file, for messages
   * @param lineBytesMax bounds the memory; somewhat longer lines are refused
   */
  public TextLines(String name, InputStream in, int lineBytesMax) throws IOException {
    this.name = name;
    this.lineBytesMax = lineBytesMax;
    BOMInputStream marked =
        BOMInputStream.builder()
            .setInputStream(in)
            .setByteOrderMarks(ByteOrderMark.UTF_8, ByteOrderMark.UTF_16LE, ByteOrderMark.UTF_16BE)
            .get();
    this.charset = marked.hasBOM() ? Charset.forName(marked.getBOMCharsetName()) : UTF_8;
    this.bytes =
        BoundedInputStream.builder()
            .setInputStream(marked)
            .setAfterRead(count -> checkLength())
            .get();
    // ISO 8859-1 preserves the bytes of each line, which may be a file name.
    Charset lines = charset.equals(UTF_8) ? ISO_8859_1 : charset;
    this.reader = new BufferedReader(new InputStreamReader(bytes, lines.newDecoder()));
  }

  public Charset charset() {
    return charset;
  }

  /** The number of the line that was read last, from 1. */
  public long number() {
    return number;
  }

  /** Returns the next line, or null at the end. */
  public @Nullable String next() throws IOException {
    byte[] line = nextBytes();
    try {
      return line == null ? null : UTF_8.newDecoder().decode(ByteBuffer.wrap(line)).toString();
    } catch (CharacterCodingException e) {
      throw invalid("invalid UTF-8", SAVE_AGAIN);
    }
  }

  public List<String> remaining() throws IOException {
    List<String> lines = new ArrayList<>();
    for (String line = next(); line != null; line = next()) {
      lines.add(line);
    }
    return lines;
  }

  /**
   * Like {@link #next}, for file names: returns UTF-8, and preserves the bytes that are invalid.
   */
  public byte @Nullable [] nextBytes() throws IOException {
    number++;
    lineStart = bytes.getCount();
    String line;
    try {
      line = reader.readLine();
    } catch (CharacterCodingException e) {
      throw new InvalidTextException(name, "invalid " + charset, SAVE_AGAIN);
    }
    if (line != null && line.indexOf(0) >= 0) {
      throw invalid("a NUL character, as in UTF-16 without a byte order mark", SAVE_AGAIN);
    }
    return line == null ? null : line.getBytes(charset.equals(UTF_8) ? ISO_8859_1 : UTF_8);
  }

  private void checkLength() throws InvalidTextException {
    if (bytes.getCount() - lineStart > (long) lineBytesMax + READ_AHEAD_BYTES) {
      throw invalid("the line is longer than " + lineBytesMax + " bytes", "split it");
    }
  }

  private InvalidTextException invalid(String reason, String fix) {
    return new InvalidTextException(name + ", line " + number, reason, fix);
  }
}
