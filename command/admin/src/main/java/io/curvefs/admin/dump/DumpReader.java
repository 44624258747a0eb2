package io.curvefs.admin.dump;

import io.curvefs.admin.support.CompressionFormat;
import io.curvefs.runtime.io.TextLines;
import java.io.BufferedInputStream;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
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

  /** Enough for a first line with 500,000 quotas. An extended attribute takes at most 400 KB. */
  private static final int LINE_BYTES_MAX = 48 << 20;

  private static final byte[] BACKUP = "CURVEFSB".getBytes(StandardCharsets.US_ASCII);

  private final String source;
  private final TextLines lines;
  private final DumpTotals.TotalsAccumulator counter = new DumpTotals.TotalsAccumulator();
  private final DumpOrderValidator order = new DumpOrderValidator();
  private final DumpHeader header;
  private @Nullable DumpTotals totals;

  /**
   * Reads the header line.
   *
   * @param source the dump's name in messages
   * @param bytes the input, which the caller must close
   */
  public DumpReader(String source, InputStream bytes) throws IOException {
    this.source = source;
    try {
      InputStream text = decompressed(new BufferedInputStream(bytes, BUFFER_BYTES));
      this.lines = new TextLines(source, text, LINE_BYTES_MAX);
    } catch (EOFException | ZipException e) {
      throw badlyCompressed(e, 1);
    }
    this.header = readHeader();
  }

  private InputStream decompressed(BufferedInputStream bytes) throws IOException {
    if (beginsWith(bytes, BACKUP)) {
      throw new IOException(source + " is a backup, not a dump: use 'curvefs restore'");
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
    return new GZIPInputStream(bytes, BUFFER_BYTES);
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
    boolean hasEndMarker = false;
    try {
      String text = readLine();
      if (text == null) {
        throw truncated(null, lines.number());
      }
      DumpLineParser line = new DumpLineParser(text);
      if (line.is("end")) {
        hasEndMarker = true;
        end(line.totals());
        return null;
      }
      DumpEntry entry = line.entry();
      order.add(entry);
      counter.add(text);
      counter.add(entry);
      return entry;
    } catch (IllegalArgumentException e) {
      IOException damaged = damaged(e);
      long line = lines.number();
      throw !hasEndMarker && isAtEnd() ? truncated(e, line) : damaged;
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

  /** Returns the next line that is not blank. */
  private @Nullable String readLine() throws IOException {
    try {
      for (String line = lines.next(); line != null; line = lines.next()) {
        String text = line.trim();
        if (!text.isEmpty()) {
          return text;
        }
      }
      return null;
    } catch (TextLines.InvalidTextException e) {
      throw new IllegalArgumentException(e.reason(), e);
    } catch (EOFException | ZipException e) {
      throw badlyCompressed(e, lines.number());
    }
  }

  private boolean isAtEnd() {
    try {
      return lines.nextBytes() == null;
    } catch (IOException e) {
      return false; // the earlier damage is reported
    }
  }

  private IOException notADump(@Nullable Throwable cause) {
    return new IOException(
        source + " is not a dump: pass a file written by 'curvefs dump', plain or gzip-compressed",
        cause);
  }

  private IOException badlyCompressed(IOException cause, long line) {
    return cause instanceof EOFException
        ? truncated(cause, line)
        : new IOException(
            source + " is damaged, gzip cannot unpack it: use another copy, or dump again", cause);
  }

  private IOException truncated(@Nullable Throwable cause, long line) {
    return new IOException(
        "%s is truncated at line %d: use another copy, or dump again".formatted(source, line),
        cause);
  }

  private IOException damaged(IllegalArgumentException why) {
    return new IOException(
        "%s is damaged in line %d: %s; use another copy, or dump again"
            .formatted(source, lines.number(), why.getMessage()),
        why);
  }
}
