package io.curvefs.access;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import io.curvefs.proto.Grant;
import io.curvefs.proto.SignedGrant;
import io.curvefs.proto.TokenContent;
import java.nio.ByteBuffer;
import java.util.Base64;
import java.util.random.RandomGenerator;
import java.util.zip.CRC32C;

/**
 * One string that names a cluster, and proves to it what its holder may do: {@code curvefs1_}, then
 * the content and its CRC32C in base64url.
 */
public record Token(TokenContent content) {
  private static final String PREFIX = "curvefs1_";
  private static final int ID_BITS = 48;

  /**
   * @throws IllegalArgumentException saying what is wrong with it, without repeating it
   */
  public static Token parse(String text) {
    if (!text.startsWith(PREFIX)) {
      throw new IllegalArgumentException("it does not start with " + PREFIX);
    }
    try {
      byte[] bytes = Base64.getUrlDecoder().decode(text.substring(PREFIX.length()));
      int length = bytes.length - Integer.BYTES;
      if (length > 0 && ByteBuffer.wrap(bytes).getInt(length) == checksum(bytes, length)) {
        return new Token(TokenContent.parser().parseFrom(bytes, 0, length));
      }
    } catch (IllegalArgumentException | InvalidProtocolBufferException e) {
      // as any other damage
    }
    throw new IllegalArgumentException("it is truncated or mistyped");
  }

  private static int checksum(byte[] bytes, int length) {
    CRC32C sum = new CRC32C();
    sum.update(bytes, 0, length);
    return (int) sum.getValue();
  }

  /** The secret itself. */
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

  /** As it claims. */
  public Grant grant() {
    return grant(content.getSigned());
  }

  /**
   * @throws IllegalArgumentException when it holds none
   */
  public static Grant grant(SignedGrant signed) {
    try {
      return Grant.parseFrom(signed.getGrant());
    } catch (InvalidProtocolBufferException e) {
      throw new IllegalArgumentException("a token holds no grant", e);
    }
  }

  /** For a new one; never 0. */
  public static long drawId(RandomGenerator random) {
    return random.nextLong(1, 1L << ID_BITS);
  }

  /** As people see and type it. */
  public static String idText(long id) {
    return "%012x".formatted(id);
  }

  /** No secret gets into a log. */
  @Override
  public String toString() {
    return "token " + idText(grant().getId());
  }
}
