package io.curvefs.metaserver.backup;

import io.curvefs.proto.BackupHeader;
import io.curvefs.runtime.io.Checksums;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;

/**
 * The backup file format, fixed by a golden test: {@code CURVEFSB}, the version, then frames that
 * consist of a length, a CRC32C and a {@link io.curvefs.proto.BackupRecord}. Numbers are 4 bytes,
 * big-endian.
 */
final class BackupFormat {
  static final int VERSION = 1;

  /**
   * The same layout, for a cluster with import sources, which earlier versions must not restore.
   */
  static final int VERSION_IMPORTS = 2;

  /** The same layout, for a cluster with format version 6. */
  static final int VERSION_FORMAT_6 = 3;

  /** The same layout, for a cluster with format version 7. */
  static final int VERSION_FORMAT_7 = 4;

  /** The same layout, for a cluster with format version 8. */
  static final int VERSION_FORMAT_8 = 5;

  /** The same layout, for a cluster with format version 9. */
  static final int VERSION_FORMAT_9 = 6;

  /** The same layout, for a cluster with format version 10. */
  static final int VERSION_FORMAT_10 = 7;

  /** The same layout, for a cluster with format version 11. */
  static final int VERSION_FORMAT_11 = 8;

  /** The same layout, for a cluster with format version 12. */
  static final int VERSION_MAX = 9;

  /** Maximum frame size; large enough for a metaserver response. */
  static final int FRAME_BYTES_MAX = 64 << 20;

  static final int FRAME_HEADER_BYTES = 8;

  private static final byte[] MAGIC = "CURVEFSB".getBytes(StandardCharsets.US_ASCII);

  static final int FILE_HEADER_BYTES = MAGIC.length + 4;

  private BackupFormat() {}

  /** Returns the lowest version that keeps builds from restoring rows that they would misuse. */
  static int versionFor(BackupHeader header) {
    if (header.getFormatVersion() >= 12) {
      return VERSION_MAX;
    }
    if (header.getFormatVersion() >= 10) {
      return header.getFormatVersion() == 10 ? VERSION_FORMAT_10 : VERSION_FORMAT_11;
    }
    if (header.getFormatVersion() >= 8) {
      return header.getFormatVersion() == 8 ? VERSION_FORMAT_8 : VERSION_FORMAT_9;
    }
    if (header.getFormatVersion() >= 6) {
      return header.getFormatVersion() == 6 ? VERSION_FORMAT_6 : VERSION_FORMAT_7;
    }
    return header.getImports() ? VERSION_IMPORTS : VERSION;
  }

  static byte[] fileHeader(int version) {
    return ByteBuffer.allocate(FILE_HEADER_BYTES).put(MAGIC).putInt(version).array();
  }

  static boolean hasMagic(byte[] fileHeader) {
    return ByteBuffer.wrap(fileHeader, 0, MAGIC.length).equals(ByteBuffer.wrap(MAGIC));
  }

  static int versionOf(byte[] fileHeader) {
    return ByteBuffer.wrap(fileHeader).getInt(MAGIC.length);
  }

  static int checksum(byte[] record) {
    return Checksums.crc32c(ByteBuffer.wrap(record));
  }
}
