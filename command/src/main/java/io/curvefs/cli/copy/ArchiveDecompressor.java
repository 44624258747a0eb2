package io.curvefs.cli.copy;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.admin.support.CompressionFormat;
import java.io.BufferedInputStream;
import java.io.EOFException;
import java.io.FilterInputStream;
import java.io.IOException;
import java.io.InputStream;
import org.apache.commons.compress.archivers.tar.TarConstants;
import org.apache.commons.compress.compressors.bzip2.BZip2CompressorInputStream;
import org.apache.commons.compress.compressors.gzip.GzipCompressorInputStream;

/**
 * Returns the bytes of a tar archive, which may be compressed. The format is recognized by content.
 * Not thread-safe.
 */
final class ArchiveDecompressor extends InputStream {
  private static final int BUFFER_BYTES = 64 << 10;

  private final InputStream compressed;
  private final CompressionFormat format;
  private InputStream member;

  private ArchiveDecompressor(InputStream compressed, CompressionFormat format) throws IOException {
    this.compressed = compressed;
    this.format = format;
    this.member = openMember();
  }

  static InputStream open(InputStream raw) throws IOException {
    InputStream in =
        new BufferedInputStream(
            new FilterInputStream(raw) {
              @Override
              public int available() {
                return 0; // the stream of a file channel would seek, which fails for a pipe
              }
            },
            BUFFER_BYTES);
    byte[] start = peek(in, TarConstants.DEFAULT_RCDSIZE);
    if (TarSource.isHeader(start)) { // a file name may begin like a magic number
      return in;
    }
    CompressionFormat format = CompressionFormat.ofContent(start).orElse(null);
    if (format == null) {
      return in;
    }
    InputStream plain =
        switch (format) {
          case GZIP, BZIP2 -> new ArchiveDecompressor(in, format);
          case XZ, ZSTD, LZ4 -> ExternalDecompressor.start(in, format);
          case ZIP ->
              throw new IOException(
                  "the file is a zip archive: unpack it to a local directory and copy that, or use"
                      + " 'bsdtar cf - @ARCHIVE | curvefs copy - DST'");
        };
    return new BufferedInputStream(plain, BUFFER_BYTES);
  }

  /** Skips to the next byte that is not zero, or to the end, and returns the distance. */
  @CanIgnoreReturnValue
  static long skipZeros(InputStream in) throws IOException {
    long count = 0;
    for (in.mark(1); in.read() == 0; in.mark(1)) {
      count++;
    }
    in.reset();
    return count;
  }

  static byte[] peek(InputStream in, int count) throws IOException {
    in.mark(count);
    byte[] bytes = in.readNBytes(count);
    in.reset();
    return bytes;
  }

  private InputStream openMember() throws IOException {
    try {
      return format == CompressionFormat.GZIP
          ? new GzipCompressorInputStream(compressed)
          : new BZip2CompressorInputStream(compressed);
    } catch (IOException e) {
      throw explained(e);
    }
  }

  @Override
  public int read(byte[] into, int offset, int length) throws IOException {
    while (true) {
      int count;
      try {
        count = member.read(into, offset, length);
      } catch (IOException e) {
        throw explained(e);
      }
      if (count >= 0) {
        return count;
      }
      // Parallel compressors and cat give several members, and bsdtar pads each with zeros.
      skipZeros(compressed);
      byte[] next = peek(compressed, CompressionFormat.MAGIC_BYTES_MAX);
      if (next.length == 0) {
        return -1;
      }
      if (CompressionFormat.ofContent(next).orElse(null) != format) {
        throw new IOException(
            "other data follows the compressed data: the archive is corrupt, or archives of"
                + " different formats are concatenated; copy those separately");
      }
      member = openMember();
    }
  }

  @Override
  public int read() throws IOException {
    byte[] one = new byte[1];
    return read(one, 0, 1) < 0 ? -1 : one[0] & 0xFF;
  }

  /** The checksum follows the data that it covers, so corruption is detected late. */
  private static IOException explained(IOException failure) {
    return new IOException(
        failure instanceof EOFException
            ? "the compressed data is truncated: copy the complete archive to resume, then verify"
                + " with --check"
            : "the compressed data is corrupt ("
                + failure.getMessage()
                + "): copy an intact archive with --overwrite, because damaged files may have"
                + " been copied",
        failure);
  }

  @Override
  public void close() throws IOException {
    try (compressed) {
      member.close();
    }
  }
}
