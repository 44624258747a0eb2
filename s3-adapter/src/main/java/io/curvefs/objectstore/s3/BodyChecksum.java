package io.curvefs.objectstore.s3;

import io.curvefs.runtime.io.ChecksummedBuffers;
import io.curvefs.runtime.io.UnitChecksums;
import java.nio.ByteBuffer;
import java.util.HexFormat;
import java.util.List;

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
    return hex(ChecksummedBuffers.copyOf(body).checksums());
  }

  static String hex(UnitChecksums crc) {
    return HexFormat.of().toHexDigits(crc.whole());
  }
}
