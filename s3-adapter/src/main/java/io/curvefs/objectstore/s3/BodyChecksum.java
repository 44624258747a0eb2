package io.curvefs.objectstore.s3;

import java.nio.ByteBuffer;
import java.util.HexFormat;
import java.util.List;
import java.util.zip.CRC32C;

/**
 * The CRC32C of a whole object, stored as 8 hex digits in the user metadata {@code
 * x-amz-meta-crc32c}. Used instead of the SDK's checksums, which re-chunk the body and are rejected
 * by many S3-compatible stores. The store does not verify it; see {@link UploadChecksum}.
 */
final class BodyChecksum {

  static final String HEADER = "x-amz-meta-crc32c";

  private BodyChecksum() {}

  /** The value of the header for a body. */
  static String of(List<ByteBuffer> body) {
    CRC32C crc = new CRC32C();
    for (ByteBuffer buffer : body) {
      crc.update(buffer.duplicate());
    }
    return hex(crc);
  }

  static String hex(CRC32C crc) {
    return HexFormat.of().toHexDigits((int) crc.getValue());
  }
}
