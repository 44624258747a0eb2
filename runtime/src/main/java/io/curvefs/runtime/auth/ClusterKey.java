package io.curvefs.runtime.auth;

import com.google.protobuf.ByteString;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.Grant;
import io.curvefs.proto.KeyMaterial;
import io.curvefs.proto.SignedGrant;
import io.curvefs.proto.TokenContent;
import io.curvefs.runtime.io.Checksums;
import java.nio.ByteBuffer;
import java.security.GeneralSecurityException;
import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.security.MessageDigest;
import java.security.SecureRandom;
import java.security.spec.NamedParameterSpec;
import java.util.HexFormat;
import java.util.List;
import javax.crypto.Mac;
import javax.crypto.spec.SecretKeySpec;

/**
 * The secret shared only by the metaservers of a cluster with authentication enabled: the private
 * key of their certificate and the secret that signs tokens. Each metaserver can therefore verify a
 * token locally.
 */
public record ClusterKey(KeyMaterial material) {
  private static final String HMAC = "HmacSHA256";
  private static final int SECRET_BYTES = 32;

  /** Length of a token's proof (a truncated HMAC) and of a fingerprint. */
  private static final int SHORT_BYTES = 16;

  private static final byte FOR_GRANT = 1;

  // Purpose 2 is reserved: read-only tokens know the keys that were derived for it.
  private static final byte FOR_CACHE_OF_WRITERS = 3;
  private static final byte FOR_CACHE_OF_TOKEN = 4;

  public static ClusterKey generate(SecureRandom random) {
    try {
      KeyPairGenerator generator = KeyPairGenerator.getInstance("Ed25519");
      generator.initialize(NamedParameterSpec.ED25519, random);
      KeyPair keys = generator.generateKeyPair();
      byte[] secret = new byte[SECRET_BYTES];
      random.nextBytes(secret);
      return new ClusterKey(
          KeyMaterial.newBuilder()
              .setPrivateKey(ByteString.copyFrom(keys.getPrivate().getEncoded()))
              .setCertificate(ByteString.copyFrom(SelfSignedCertificate.certificate(keys)))
              .setSecret(ByteString.copyFrom(secret))
              .build());
    } catch (GeneralSecurityException e) {
      throw new IllegalStateException("this Java has no Ed25519", e);
    }
  }

  /** Generates the key that replaces this one. */
  public ClusterKey successor(SecureRandom random) {
    return new ClusterKey(
        generate(random).material.toBuilder()
            .addAllReplaced(material.getReplacedList())
            .addReplaced(fingerprint())
            .build());
  }

  /** Returns how many rotations preceded this key. */
  public int generation() {
    return material.getReplacedCount();
  }

  /** Returns this key without the previous one, as it is after the grace period. */
  public KeyMaterial withoutPrevious() {
    return material.toBuilder().clearPrevious().clearPreviousUntil().build();
  }

  /** Whether a rotation to this key is unfinished, so that the previous key has all rights. */
  public boolean awaitsGracePeriod() {
    return material.hasPrevious() && material.getPreviousUntil() == 0;
  }

  /** Returns the certificate fingerprint, by which tokens identify the cluster. */
  public ByteString fingerprint() {
    return fingerprint(material.getCertificate().toByteArray());
  }

  static ByteString fingerprint(byte[] certificate) {
    return ByteString.copyFrom(Checksums.sha256(certificate), 0, SHORT_BYTES);
  }

  /**
   * Issues a signed token.
   *
   * @param servers the cluster's addresses, each {@code HOST:PORT}
   */
  public AccessToken issue(Grant grant, List<String> servers) {
    ByteString encoded =
        grant.toBuilder().setKeyGeneration(generation()).clearOldKey().build().toByteString();
    return new AccessToken(
        TokenContent.newBuilder()
            .setCluster(fingerprint())
            .setSigned(SignedGrant.newBuilder().setGrant(encoded).setProof(proof(encoded)))
            .addAllServers(servers)
            .addAllReplaced(material.getReplacedList())
            .build());
  }

  /** Whether the grant was signed with this key. */
  public boolean hasSigned(SignedGrant signed) {
    return MessageDigest.isEqual(
        proof(signed.getGrant()).toByteArray(), signed.getProof().toByteArray());
  }

  /**
   * Returns the key of a token's values in memcached. Whoever has a key can change what its other
   * holders read, so only the tokens that may write to the file system share one. A read-only token
   * has its own, and so has a token of a replaced cluster key.
   */
  public ByteString cacheKey(FileSystem fileSystem, Grant grant) {
    if (!grant.getReadOnly() && grant.getKeyGeneration() >= generation()) {
      return mac(FOR_CACHE_OF_WRITERS, fileSystem.getUuidBytes());
    }
    ByteBuffer token =
        ByteBuffer.allocate(Long.BYTES + Integer.BYTES)
            .putLong(grant.getId())
            .putInt(grant.getKeyGeneration());
    return mac(
        FOR_CACHE_OF_TOKEN, ByteString.copyFrom(token.flip()).concat(fileSystem.getUuidBytes()));
  }

  private ByteString proof(ByteString grant) {
    return mac(FOR_GRANT, grant).substring(0, SHORT_BYTES);
  }

  private ByteString mac(byte purpose, ByteString message) {
    try {
      Mac mac = Mac.getInstance(HMAC);
      mac.init(new SecretKeySpec(material.getSecret().toByteArray(), HMAC));
      mac.update(purpose);
      return ByteString.copyFrom(mac.doFinal(message.toByteArray()));
    } catch (GeneralSecurityException e) {
      throw new IllegalStateException("every Java has " + HMAC, e);
    }
  }

  /** Omits the secrets, so that they never reach a log. */
  @Override
  public String toString() {
    return shortName(fingerprint());
  }

  /** Returns how messages and file names denote the key with this fingerprint. */
  public static String shortName(ByteString fingerprint) {
    return HexFormat.of().formatHex(fingerprint.toByteArray(), 0, 6);
  }
}
