package io.curvefs.objectstore.s3;

import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.s3.http.ErrorResponseParser;
import java.nio.ByteBuffer;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.Base64;
import java.util.HexFormat;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.zip.CRC32C;
import software.amazon.awssdk.awscore.exception.AwsServiceException;

/** The checksums that a store can verify on upload, in the order of their cost. */
enum UploadChecksum {
  NONE,
  /** Costs nothing, because {@link BodyChecksum} has the same value. */
  CRC32C,
  /** Needs another pass over the body, so it is sent only to a store that demands it. */
  MD5;

  /** The error codes for a body that does not match its checksum, or the hash in its signature. */
  private static final Set<String> MISMATCH_CODES =
      Set.of("BadDigest", "XAmzContentChecksumMismatch", "XAmzContentSHA256Mismatch");

  /**
   * Returns the header for a body, if any.
   *
   * @param crc32c the body's {@link BodyChecksum}
   */
  Map<String, String> headers(List<ByteBuffer> body, String crc32c) {
    return switch (this) {
      case NONE -> Map.of();
      case CRC32C -> Map.of("x-amz-checksum-crc32c", base64(HexFormat.of().parseHex(crc32c)));
      case MD5 -> Map.of("content-md5", md5(body));
    };
  }

  /**
   * Returns the costlier checksum that a rejection asks for, as under Object Lock, or else this.
   */
  UploadChecksum demandedBy(AwsServiceException response) {
    String text =
        (ErrorResponseParser.code(response) + " " + response.awsErrorDetails().errorMessage())
            .toLowerCase(Locale.ROOT);
    boolean isDemand =
        response.statusCode() == 400
            && !isMismatch(response)
            && (text.contains("content-md5") || text.contains("contentmd5"));
    if (!isDemand) {
      return this;
    }
    return this == NONE && text.contains("checksum") ? CRC32C : MD5;
  }

  static boolean isMismatch(AwsServiceException response) {
    return MISMATCH_CODES.contains(ErrorResponseParser.code(response));
  }

  /** Returns the failure for a mismatch, which is retried a few times. */
  static ObjectStoreException mismatch(String key) {
    return new ObjectStoreException(
        ObjectStoreException.Kind.CORRUPT,
        "writing '%s' failed: the data keeps arriving with a wrong checksum: check the network and any proxy"
            .formatted(key),
        new DamagedBodyException("BadDigest"));
  }

  /** Returns the value of Content-MD5. */
  static String md5(List<ByteBuffer> body) {
    try {
      MessageDigest digest = MessageDigest.getInstance("MD5");
      body.forEach(buffer -> digest.update(buffer.duplicate()));
      return base64(digest.digest());
    } catch (NoSuchAlgorithmException e) {
      throw new IllegalStateException(e); // every JVM has it
    }
  }

  private static String base64(byte[] bytes) {
    return Base64.getEncoder().encodeToString(bytes);
  }
}
