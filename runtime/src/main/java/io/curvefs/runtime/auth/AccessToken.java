package io.curvefs.runtime.auth;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import io.curvefs.proto.Grant;
import io.curvefs.proto.SignedGrant;
import io.curvefs.proto.TokenContent;
import io.curvefs.runtime.io.Checksums;
import java.nio.ByteBuffer;
import java.util.Base64;
import java.util.random.RandomGenerator;

/**
 * A credential string that identifies a cluster and proves the holder's permissions to it. The
 * format is {@code curvefs1_} followed by the content and its CRC32C in base64url.
 */
public record AccessToken(TokenContent content) {
  static final String PREFIX = "curvefs1_";
  private static final int ID_BITS = 48;

  /**
   * Parses a token.
   *
   * @throws IllegalArgumentException if it is malformed; the message gives the reason but not the
   *     token
   */
  public static AccessToken parse(String text) {
    if (!text.startsWith(PREFIX)) {
      throw new IllegalArgumentException("it does not start with " + PREFIX);
    }
    try {
      byte[] bytes = Base64.getUrlDecoder().decode(text.substring(PREFIX.length()));
      int length = bytes.length - Integer.BYTES;
      if (length > 0 && ByteBuffer.wrap(bytes).getInt(length) == checksum(bytes, length)) {
        TokenContent content = TokenContent.parser().parseFrom(bytes, 0, length);
        if (content.hasSigned()) {
          Grant unused = grant(content.getSigned()); // so that grant() cannot fail
          return new AccessToken(content);
        }
      }
    } catch (IllegalArgumentException | InvalidProtocolBufferException e) {
      // reported below, like any other corruption
    }
    throw new IllegalArgumentException("it is truncated or mistyped");
  }

  private static int checksum(byte[] bytes, int length) {
    return Checksums.crc32c(ByteBuffer.wrap(bytes, 0, length));
  }

  /** Returns the token string, which is secret. */
  public String text() {
    byte[] bytes = content.toByteArray();
    ByteBuffer framed =
        ByteBuffer.allocate(bytes.length + Integer.BYTES)
            .put(bytes)
            .putInt(checksum(bytes, bytes.length));
    return PREFIX + Base64.getUrlEncoder().withoutPadding().encodeToString(framed.array());
  }

  /** See {@link ClusterKey#fingerprint}. */
  public ByteString cluster() {
    return content.getCluster();
  }

  /** Whether this token's key has replaced the key with the given fingerprint. */
  public boolean replaces(ByteString fingerprint) {
    return content.getReplacedList().contains(fingerprint);
  }

  /** Returns the grant that the token claims, without verifying its signature. */
  public Grant grant() {
    return grant(content.getSigned());
  }

  /**
   * Decodes a grant without verifying its signature.
   *
   * @throws IllegalArgumentException if the bytes are not a valid grant
   */
  public static Grant grant(SignedGrant signed) {
    try {
      return Grant.parseFrom(signed.getGrant());
    } catch (InvalidProtocolBufferException e) {
      throw new IllegalArgumentException("a token holds no grant", e);
    }
  }

  /** Returns a random id for a new token; never 0. */
  public static long randomId(RandomGenerator random) {
    return random.nextLong(1, 1L << ID_BITS);
  }

  /** Formats an id as users see and enter it. */
  public static String idText(long id) {
    return "%012x".formatted(id);
  }

  /** Omits the secret, so that it never reaches a log. */
  @Override
  public String toString() {
    return "token " + idText(grant().getId());
  }
}
