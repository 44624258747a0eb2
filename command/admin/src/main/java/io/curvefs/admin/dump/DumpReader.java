package io.curvefs.admin.dump;

import io.curvefs.admin.support.CompressionFormat;
import java.io.BufferedInputStream;
import java.io.ByteArrayOutputStream;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.CharsetDecoder;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Objects;
import java.util.zip.GZIPInputStream;
import java.util.zip.ZipException;
import org.jspecify.annotations.Nullable;

/**
 * Reads and fully validates a plain or compressed dump. Ignores what editors and file transfers
 * add: a byte order mark, carriage returns, whitespace around lines, and empty lines. Every error
 * message is one line with the location and the fix. Not thread-safe.
 */
public final class DumpReader {
  private static final int BUFFER_BYTES = 1 << 16;

  /** An extended attribute takes at most 400 KB; the rest is for its path. */
  private static final int LINE_BYTES_MAX = 8 << 20;

  private static final byte[] UTF_16_LITTLE = {(byte) 0xff, (byte) 0xfe};
  private static final byte[] UTF_16_BIG = {(byte) 0xfe, (byte) 0xff};
  private static final byte[] BACKUP = "CURVEFSB".getBytes(StandardCharsets.US_ASCII);
  private static final String BYTE_ORDER_MARK = "\uFEFF";

  private final String source;
  private final InputStream in;
  private final byte[] buffer = new byte[BUFFER_BYTES];
  private final CharsetDecoder decoder = StandardCharsets.UTF_8.newDecoder();
  private final DumpTotals.TotalsAccumulator counter = new DumpTotals.TotalsAccumulator();
  private final DumpOrderValidator order = new DumpOrderValidator();
  private final DumpHeader header;
  private int position;
  private int limit;
  private long lineNumber;

  /** Whether the end of the input was reached, so the last line read had no line feed. */
  private boolean isExhausted;

  private @Nullable DumpTotals totals;

  /**
   * Reads the header line.
   *
   * @param source the dump's name in messages
   * @param bytes the input, which the caller must close
   */
  public DumpReader(String source, InputStream bytes) throws IOException {
    this.source = source;
    this.in = decompressed(new BufferedInputStream(bytes, BUFFER_BYTES));
    this.header = readHeader();
  }

  private InputStream decompressed(BufferedInputStream bytes) throws IOException {
    if (beginsWith(bytes, BACKUP)) {
      throw new IOException(source + " is a backup, not a dump: use 'curvefs restore'");
    }
    if (beginsWith(bytes, UTF_16_LITTLE) || beginsWith(bytes, UTF_16_BIG)) {
      throw new IOException(
          source + " was saved as UTF-16: convert it with 'iconv -f UTF-16 -t UTF-8'");
    }
    CompressionFormat format =
        CompressionFormat.ofContent(peek(bytes, CompressionFormat.MAGIC_BYTES_MAX)).orElse(null);
    if (format == null) {
      return bytes;
    }
    if (format != CompressionFormat.GZIP) {
      throw new IOException(
          "%s is compressed with %s: use '%s FILE | curvefs load NAME -'"
              .formatted(source, format.program(), format.decompressCommand()));
    }
    try {
      return new GZIPInputStream(bytes, BUFFER_BYTES);
    } catch (EOFException | ZipException e) {
      throw badlyCompressed(e);
    }
  }

  private static boolean beginsWith(BufferedInputStream bytes, byte[] first) throws IOException {
    return Arrays.equals(peek(bytes, first.length), first);
  }

  private static byte[] peek(BufferedInputStream bytes, int count) throws IOException {
    bytes.mark(count);
    byte[] start = bytes.readNBytes(count);
    bytes.reset();
    return start;
  }

  private DumpHeader readHeader() throws IOException {
    String text;
    DumpLineParser line;
    try {
      text = readLine();
      if (text == null) {
        throw new IOException(source + " is empty: check whether 'curvefs dump' failed");
      }
      line = new DumpLineParser(text);
    } catch (IllegalArgumentException e) {
      throw notADump(e);
    }
    if (!line.is("curvefs_dump")) {
      throw notADump(null);
    }
    try {
      if (line.version() < 1 || line.version() > DumpHeader.VERSION_MAX) {
        throw new IOException(
            "%s is a dump of version %d, but this curvefs reads versions 1 to %d: upgrade curvefs"
                .formatted(source, line.version(), DumpHeader.VERSION_MAX));
      }
      counter.add(text);
      return line.header();
    } catch (IllegalArgumentException e) {
      throw damaged(e);
    }
  }

  public DumpHeader header() {
    return header;
  }

  /**
   * Returns the next entry, or null at the end of a valid dump. Until null is returned, the entries
   * read may still turn out to be corrupt.
   */
  public @Nullable DumpEntry next() throws IOException {
    try {
      String text = readLine();
      if (text == null) {
        throw truncated(null);
      }
      DumpLineParser line = new DumpLineParser(text);
      if (line.is("end")) {
        end(line.totals());
        return null;
      }
      DumpEntry entry = line.entry();
      order.add(entry);
      counter.add(text);
      counter.add(entry);
      return entry;
    } catch (IllegalArgumentException e) {
      throw isExhausted ? truncated(e) : damaged(e);
    }
  }

  private void end(DumpTotals declared) throws IOException {
    order.end();
    DumpTotals found = counter.totals();
    if (!found.equals(declared)) {
      throw new IOException(
          "%s was changed or is damaged: %s; use another copy, or dump again"
              .formatted(
                  source,
                  found.lines() == declared.lines()
                      ? "checksum or counts differ from those in its last line"
                      : "it has %d lines before its last, not %d"
                          .formatted(found.lines(), declared.lines())));
    }
    if (readLine() != null) {
      throw damaged(new IllegalArgumentException("it follows the end marker"));
    }
    totals = found;
  }

  /** Returns the totals. Available once {@link #next} has returned null. */
  public DumpTotals totals() {
    return Objects.requireNonNull(totals, "the end was not read");
  }

  private @Nullable String readLine() throws IOException {
    while (!isExhausted) {
      String line = readAnyLine();
      line =
          (lineNumber == 1 && line.startsWith(BYTE_ORDER_MARK) ? line.substring(1) : line).trim();
      if (!line.isEmpty()) {
        return line;
      }
    }
    return null;
  }

  private String readAnyLine() throws IOException {
    lineNumber++;
    ByteArrayOutputStream line = new ByteArrayOutputStream(256);
    while (fill()) {
      int end = position;
      while (end < limit && buffer[end] != '\n') {
        end++;
      }
      line.write(buffer, position, end - position);
      position = Math.min(end + 1, limit);
      if (end < limit) {
        break;
      }
      if (line.size() > LINE_BYTES_MAX) {
        throw new IllegalArgumentException("the line is too long");
      }
    }
    try {
      return decoder.decode(ByteBuffer.wrap(line.toByteArray())).toString();
    } catch (CharacterCodingException e) {
      throw new IllegalArgumentException("invalid UTF-8", e);
    }
  }

  /** Refills the buffer if it is empty, and returns whether more bytes are available. */
  private boolean fill() throws IOException {
    if (position == limit) {
      try {
        limit = Math.max(0, in.read(buffer));
      } catch (EOFException | ZipException e) {
        throw badlyCompressed(e);
      }
      position = 0;
      isExhausted = limit == 0;
    }
    return !isExhausted;
  }

  private IOException notADump(@Nullable Throwable cause) {
    return new IOException(
        source + " is not a dump: pass a file written by 'curvefs dump', plain or gzip-compressed",
        cause);
  }

  private IOException badlyCompressed(IOException cause) {
    return cause instanceof EOFException
        ? truncated(cause)
        : new IOException(
            source + " is damaged, gzip cannot unpack it: use another copy, or dump again", cause);
  }

  private IOException truncated(@Nullable Throwable cause) {
    return new IOException(
        "%s is truncated at line %d: use another copy, or dump again"
            .formatted(source, Math.max(1, lineNumber)),
        cause);
  }

  private IOException damaged(IllegalArgumentException why) {
    return new IOException(
        "%s is damaged in line %d: %s; use another copy, or dump again"
            .formatted(source, lineNumber, why.getMessage()),
        why);
  }
}
