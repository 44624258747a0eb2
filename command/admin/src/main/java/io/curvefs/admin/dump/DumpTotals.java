package io.curvefs.admin.dump;

import io.curvefs.admin.support.JsonObject;
import io.curvefs.admin.support.TimeFormat;
import io.curvefs.client.text.ByteSize;
import io.curvefs.proto.FileType;
import io.curvefs.runtime.io.Checksums;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.util.HexFormat;

/**
 * The trailer of a dump. For the rows of a backup, the lines and their digest are those of no text.
 *
 * @param lines the number of lines before the trailer
 * @param inodes inodes of all types, each counted once regardless of hard links
 * @param files regular files
 * @param lengthBytes the sum of their lengths, capped at {@link Long#MAX_VALUE}
 * @param sha256 the digest of the preceding lines, each followed by a line feed
 */
public record DumpTotals(
    long lines, long inodes, long directories, long files, long lengthBytes, String sha256) {

  /** Accumulates the totals of the lines written or read. Not thread-safe. */
  static final class TotalsAccumulator {
    private final MessageDigest digest = Checksums.newSha256();
    private long lines;
    private long inodes;
    private long directories;
    private long files;
    private long lengthBytes;

    /** Adds a line, given without its terminator, to the digest. */
    void add(String line) {
      digest.update(line.getBytes(StandardCharsets.UTF_8));
      digest.update((byte) '\n');
      lines++;
    }

    void add(DumpEntry entry) {
      if (entry instanceof DumpEntry.InodeEntry node) {
        inodes++;
        if (node.inode().getType() == FileType.DIRECTORY) {
          directories++;
        } else if (node.inode().getType() == FileType.REGULAR) {
          files++;
          lengthBytes += Math.min(node.inode().getLength(), Long.MAX_VALUE - lengthBytes);
        }
      }
    }

    /** Returns the totals. Call only once. */
    DumpTotals totals() {
      String sha256 = HexFormat.of().formatHex(digest.digest());
      return new DumpTotals(lines, inodes, directories, files, lengthBytes, sha256);
    }
  }

  public static JsonObject addTotals(
      JsonObject report, String name, DumpHeader header, DumpTotals totals) {
    return report
        .with("file_system", name)
        .with("uuid", header.uuid())
        .with("time", TimeFormat.instant(header.time()).toString())
        .with("inodes", totals.inodes())
        .with("directories", totals.directories())
        .with("files", totals.files())
        .with("length_bytes", totals.lengthBytes());
  }

  public static String text(DumpTotals totals) {
    return "%d directories, %d files of %s, %d others"
        .formatted(
            totals.directories(),
            totals.files(),
            ByteSize.text(totals.lengthBytes()),
            totals.inodes() - totals.directories() - totals.files());
  }
}
