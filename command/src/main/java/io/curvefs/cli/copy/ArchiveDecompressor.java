package io.curvefs.cli.copy;

import io.curvefs.cli.support.CompressionFormat;
import java.io.BufferedInputStream;
import java.io.EOFException;
import java.io.FilterInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.util.Arrays;
import org.apache.commons.compress.archivers.tar.TarConstants;
import org.apache.commons.compress.compressors.bzip2.BZip2CompressorInputStream;
import org.apache.commons.compress.compressors.gzip.GzipCompressorInputStream;

/**
 * Returns the bytes of a tar archive, which may be compressed with gzip or bzip2. The format is
 * recognized by content. Not thread-safe.
 */
final class ArchiveDecompressor extends InputStream {
  private static final int BUFFER_BYTES = 64 << 10;

  private final InputStream compressed;
  private final boolean isGzip;
  private InputStream member;

  private ArchiveDecompressor(InputStream compressed, boolean isGzip) throws IOException {
    this.compressed = compressed;
    this.isGzip = isGzip;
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
    boolean isGzip = GzipCompressorInputStream.matches(start, start.length);
    if (isGzip || BZip2CompressorInputStream.matches(start, start.length)) {
      return new BufferedInputStream(new ArchiveDecompressor(in, isGzip), BUFFER_BYTES);
    }
    CompressionFormat other = CompressionFormat.ofContent(start).orElse(null);
    if (other == CompressionFormat.ZIP) {
      throw new IOException(
          "the file is a zip archive: unpack it to a local directory and copy that");
    }
    if (other != null) {
      throw new IOException(
          "the file is compressed with %s: use '%s ARCHIVE | curvefs copy - DST'"
              .formatted(other.program(), other.decompressCommand()));
    }
    return in;
  }

  static byte[] peek(InputStream in, int count) throws IOException {
    in.mark(count);
    byte[] bytes = in.readNBytes(count);
    in.reset();
    return bytes;
  }

  private InputStream openMember() throws IOException {
    try {
      return isGzip
          ? new GzipCompressorInputStream(compressed)
          : new BZip2CompressorInputStream(compressed, true);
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
      // Parallel compressors write several gzip members, and some tars pad the last with zeros.
      if (count >= 0 || !Arrays.equals(peek(compressed, 1), new byte[] {0x1f})) {
        return count;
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
    member.close();
  }
}
