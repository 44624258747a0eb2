package io.curvefs.client.dump;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.protobuf.ByteString;
import io.curvefs.posix.Acl;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeExtras;
import java.io.BufferedOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.util.Base64;
import java.util.HexFormat;
import java.util.List;
import java.util.StringJoiner;

/**
 * Writes the lines of a dump. Generates the JSON itself, so the same tree yields the same bytes
 * regardless of library versions. Not thread-safe.
 */
public final class DumpWriter {
  private static final int BUFFER_BYTES = 1 << 16;
  private static final HexFormat HEX = HexFormat.of();

  private final OutputStream out;
  private final DumpTotals.Counter counter = new DumpTotals.Counter();

  /**
   * Writes the header line.
   *
   * @param out the output, which the caller must close
   */
  public DumpWriter(OutputStream out, DumpHeader header) throws IOException {
    this.out = new BufferedOutputStream(out, BUFFER_BYTES);
    Line line =
        new Line("curvefs_dump")
            .plain("version", DumpHeader.VERSION)
            .text("name", header.name())
            .text("uuid", header.uuid())
            .text("cluster", header.cluster())
            .text("time", DumpText.of(header.time()));
    DumpHeader.Bucket bucket = header.bucket();
    if (bucket != null) {
      line.text("bucket", bucket.name())
          .text("endpoint", bucket.endpoint())
          .text("region", bucket.region())
          .text("addressing_style", bucket.virtualHost() ? "virtual" : "path");
    }
    line.plain("trash_seconds", header.trashSeconds()).plain("next_session", header.nextSession());
    if (header.release() != null) {
      line.text("release", header.release());
    }
    counter.add(write(line));
  }

  public void add(DumpEntry entry) throws IOException {
    counter.add(write(line(entry)));
    counter.add(entry);
  }

  /** Writes the trailer and flushes the output. */
  public DumpTotals end() throws IOException {
    DumpTotals totals = counter.totals();
    write(
        new Line("end")
            .plain("lines", totals.lines())
            .plain("inodes", totals.inodes())
            .plain("directories", totals.directories())
            .plain("files", totals.files())
            .plain("length_bytes", totals.lengthBytes())
            .text("sha256", totals.sha256()));
    out.flush();
    return totals;
  }

  @CanIgnoreReturnValue
  private String write(Line line) throws IOException {
    String text = line.json + "}";
    out.write(text.getBytes(StandardCharsets.UTF_8));
    out.write('\n');
    return text;
  }

  private static Line line(DumpEntry entry) {
    if (entry instanceof DumpEntry.Node node) {
      return node(node.path(), node.inode());
    }
    if (entry instanceof DumpEntry.Link link) {
      return new Line("link").bytes("path", link.path()).bytes("target", link.target());
    }
    if (entry instanceof DumpEntry.Xattr xattr) {
      return new Line("xattr")
          .bytes("path", xattr.path())
          .bytes("name", xattr.name())
          .bytes("value", xattr.value());
    }
    return new Line("extents")
        .bytes("path", entry.path())
        .plain("extents", pieces(((DumpEntry.Extents) entry).pieces()));
  }

  private static Line node(ByteString path, Inode inode) {
    String octal = Integer.toOctalString(inode.getMode());
    Line line =
        new Line(DumpText.of(inode.getType()))
            .bytes("path", path)
            .text("mode", "0".repeat(Math.max(0, 4 - octal.length())) + octal)
            .plain("uid", Integer.toUnsignedLong(inode.getUid()))
            .plain("gid", Integer.toUnsignedLong(inode.getGid()))
            .text("atime", DumpText.of(inode.getAtime()))
            .text("mtime", DumpText.of(inode.getMtime()))
            .text("ctime", DumpText.of(inode.getCtime()));
    if (inode.getType() != FileType.DIRECTORY && inode.getNlink() > 1) {
      line.plain("links", inode.getNlink());
    }
    if (inode.getType() == FileType.REGULAR) {
      line.plain("length_bytes", inode.getLength());
    }
    if (inode.getType() == FileType.SYMLINK) {
      line.bytes("target", inode.getSymlinkTarget());
    }
    if (inode.getRdev() != 0) {
      line.plain("rdev", Integer.toUnsignedLong(inode.getRdev()));
    }
    addExtras(line, inode.getExtras(), inode.getMode());
    return line;
  }

  private static void addExtras(Line line, InodeExtras extras, int mode) {
    if (!extras.getAcl().isEmpty()) {
      line.base64("acl", new Acl(extras.getAcl()).withMode(mode).bytes());
    }
    if (!extras.getDefaultAcl().isEmpty()) {
      line.base64("default_acl", extras.getDefaultAcl());
    }
    if (!extras.getCapability().isEmpty()) {
      line.base64("capability", extras.getCapability());
    }
    if (extras.hasQuota()) {
      line.plain("quota_bytes", extras.getQuota().getBytesMax())
          .plain("quota_inodes", extras.getQuota().getInodesMax());
    }
    if (extras.getPromisedCount() > 0) {
      StringJoiner spans = new StringJoiner(",", "[", "]");
      extras
          .getPromisedList()
          .forEach(
              span ->
                  spans.add("[" + span.getBegin() + "," + (span.getEnd() - span.getBegin()) + "]"));
      line.plain("promised", spans);
    }
  }

  private static StringJoiner pieces(List<DumpEntry.Piece> pieces) {
    StringJoiner all = new StringJoiner(",", "[", "]");
    for (DumpEntry.Piece piece : pieces) {
      Extent extent = piece.extent();
      all.add(
          new StringJoiner(",", "[", "]")
              .add(Long.toString(piece.offset()))
              .add(Integer.toString(extent.getLength()))
              .add('"' + HEX.toHexDigits(extent.getSlice()) + '"')
              .add(Integer.toString(extent.getSliceOffset()))
              .add(Integer.toString(extent.getSliceLength()))
              .toString());
    }
    return all;
  }

  /** A JSON object without its closing brace. */
  private static final class Line {
    final StringBuilder json = new StringBuilder(256);

    Line(String type) {
      json.append("{\"type\":\"").append(type).append('"');
    }

    /**
     * Appends a member without quoting.
     *
     * @param value an object whose string form is valid JSON
     */
    @CanIgnoreReturnValue
    Line plain(String key, Object value) {
      json.append(",\"").append(key).append("\":").append(value);
      return this;
    }

    @CanIgnoreReturnValue
    Line bytes(String key, ByteString value) {
      return text(key, DumpText.of(value));
    }

    void base64(String key, ByteString value) {
      text(key, Base64.getEncoder().encodeToString(value.toByteArray()));
    }

    @CanIgnoreReturnValue
    Line text(String key, String value) {
      plain(key, '"');
      for (int i = 0; i < value.length(); ) {
        int point = value.codePointAt(i);
        i += Character.charCount(point);
        if (point == '"' || point == '\\') {
          json.append('\\').append((char) point);
        } else if (isUnsafe(point)) {
          json.append("\\u").append(HEX.toHexDigits((char) point));
        } else {
          json.appendCodePoint(point);
        }
      }
      json.append('"');
      return this;
    }

    /**
     * Returns whether a character must be escaped: control characters, line separators, and
     * surrogates, which UTF-8 cannot encode.
     */
    private static boolean isUnsafe(int point) {
      return Character.isISOControl(point)
          || point == 0x2028
          || point == 0x2029
          || (point >= Character.MIN_SURROGATE && point <= Character.MAX_SURROGATE);
    }
  }
}
