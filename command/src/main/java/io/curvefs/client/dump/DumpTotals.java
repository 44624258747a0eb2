package io.curvefs.client.dump;

import io.curvefs.proto.FileType;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.HexFormat;

/**
 * The last line of a dump.
 *
 * @param lines before it
 * @param inodes of all types, each once however many names it has
 * @param files regular ones
 * @param lengthBytes the sum of their lengths, at most {@link Long#MAX_VALUE}
 * @param sha256 of the lines before it, each with a line feed
 */
public record DumpTotals(
    long lines, long inodes, long directories, long files, long lengthBytes, String sha256) {

  /** Adds up the lines that are written or read. For one thread. */
  static final class Counter {
    private final MessageDigest digest = newDigest();
    private long lines;
    private long inodes;
    private long directories;
    private long files;
    private long lengthBytes;

    /**
     * @param line without its end
     */
    void add(String line) {
      digest.update(line.getBytes(StandardCharsets.UTF_8));
      digest.update((byte) '\n');
      lines++;
    }

    void add(DumpEntry entry) {
      if (entry instanceof DumpEntry.Node node) {
        inodes++;
        if (node.inode().getType() == FileType.DIRECTORY) {
          directories++;
        } else if (node.inode().getType() == FileType.REGULAR) {
          files++;
          lengthBytes += Math.min(node.inode().getLength(), Long.MAX_VALUE - lengthBytes);
        }
      }
    }

    /** Once. */
    DumpTotals totals() {
      String sha256 = HexFormat.of().formatHex(digest.digest());
      return new DumpTotals(lines, inodes, directories, files, lengthBytes, sha256);
    }

    private static MessageDigest newDigest() {
      try {
        return MessageDigest.getInstance("SHA-256");
      } catch (NoSuchAlgorithmException e) {
        throw new IllegalStateException("every Java has SHA-256", e);
      }
    }
  }
}
