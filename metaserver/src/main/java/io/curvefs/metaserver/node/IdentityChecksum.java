package io.curvefs.metaserver.node;

import io.curvefs.runtime.io.Checksums;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;

/**
 * The first line of {@code identity.properties}, which has the checksum of the rest. It is a
 * comment, so an earlier release drops it when it rewrites the file, instead of leaving a wrong
 * checksum.
 */
final class IdentityChecksum {
  private static final String PREFIX = "#crc32c ";

  private IdentityChecksum() {}

  static String prependedTo(String text) {
    int checksum = Checksums.crc32c(ByteBuffer.wrap(text.getBytes(StandardCharsets.UTF_8)));
    return "%s%08x\n%s".formatted(PREFIX, checksum, text);
  }

  /** Reads the file, and fails if it is damaged. */
  static String verified(Path file) throws IOException {
    String text = new String(Files.readAllBytes(file), StandardCharsets.UTF_8);
    if (text.isEmpty()
        || text.contains("\0")
        || (text.startsWith(PREFIX)
            && !text.equals(prependedTo(text.substring(text.indexOf('\n') + 1))))) {
      throw new IOException(
          file
              + " is damaged. If you have edited it, delete its first line. Otherwise see 'Damaged"
              + " data' in docs/operating/recover.md");
    }
    return text;
  }
}
