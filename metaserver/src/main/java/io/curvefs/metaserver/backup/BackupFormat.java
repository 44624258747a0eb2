package io.curvefs.metaserver.backup;

import io.curvefs.proto.BackupHeader;
import io.curvefs.runtime.io.Checksums;
import io.curvefs.slice.FormatVersion;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;

/**
 * The backup file format, fixed by a golden test: {@code CURVEFSB}, the version, then frames that
 * consist of a length, a CRC32C and a {@link io.curvefs.proto.BackupRecord}. Numbers are 4 bytes,
 * big-endian.
 */
final class BackupFormat {
  /**
   * All versions have the same layout. A later one keeps earlier releases from restoring its rows.
   */
  static final int VERSION_MIN = 1;

  /** The version is this much lower than the cluster's format version. */
  private static final int VERSION_OFFSET = 3;

  static final int VERSION_MAX = FormatVersion.CURRENT - VERSION_OFFSET;

  /** Maximum frame size; large enough for a metaserver response. */
  static final int FRAME_BYTES_MAX = 64 << 20;

  static final int FRAME_HEADER_BYTES = 8;

  private static final byte[] MAGIC = "CURVEFSB".getBytes(StandardCharsets.US_ASCII);

  static final int FILE_HEADER_BYTES = MAGIC.length + 4;

  private BackupFormat() {}

  /** Returns the version to write, which the previous release can restore under a hold. */
  static int versionFor(BackupHeader header) {
    return Math.max(header.getFormatVersion(), FormatVersion.PREVIOUS) - VERSION_OFFSET;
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
