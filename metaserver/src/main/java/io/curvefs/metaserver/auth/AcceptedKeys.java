package io.curvefs.metaserver.auth;

import com.google.protobuf.ByteString;
import io.curvefs.proto.AuthState;
import io.curvefs.proto.Grant;
import io.curvefs.proto.SignedGrant;
import io.curvefs.runtime.auth.AccessToken;
import io.curvefs.runtime.auth.ClusterKey;
import io.curvefs.runtime.auth.TlsContext;
import java.util.stream.Stream;

/**
 * The keys that a metaserver accepts: the cluster key and, during a rotation, the staged or the
 * previous one. Immutable.
 *
 * <p>A server with two keys presents the older one unless it is asked for the other, as earlier
 * releases expect.
 */
final class AcceptedKeys {
  /** What a key is good for. */
  enum Standing {
    CURRENT,
    /** The next key, which this server does not use yet. It has all rights. */
    STAGED,
    /** The previous key, which other servers may still use. It cannot obtain the current one. */
    OUTGOING,
    /** The previous key during the grace period: no admin rights, and not for the Raft port. */
    IN_GRACE,
    REJECTED
  }

  /**
   * A grant with a valid signature.
   *
   * @param signer the fingerprint of the key that signed it
   */
  record VerifiedGrant(Grant grant, ByteString signer) {}

  private final ClusterKey current;
  private final ByteString currentFingerprint;
  private final TlsContext currentTls;

  /** The second key, or the current one again if there is none. */
  private final ClusterKey other;

  private final ByteString otherFingerprint;
  private final Standing otherStanding;
  private final TlsContext bothTls;

  /**
   * Prepares the keys for use.
   *
   * @throws IllegalArgumentException if a key is malformed
   */
  AcceptedKeys(AuthState stored) {
    current = new ClusterKey(stored.getKey());
    currentTls = TlsContext.of(current);
    if (stored.hasStaged()) {
      other = new ClusterKey(stored.getStaged());
      otherStanding = Standing.STAGED;
      bothTls = TlsContext.of(current, other);
    } else if (stored.getKey().hasPrevious()) {
      other = new ClusterKey(stored.getKey().getPrevious());
      otherStanding = current.awaitsGracePeriod() ? Standing.OUTGOING : Standing.IN_GRACE;
      bothTls = TlsContext.of(other, current);
    } else {
      other = current;
      otherStanding = Standing.REJECTED;
      bothTls = currentTls;
    }
    currentFingerprint = current.fingerprint();
    otherFingerprint = other.fingerprint();
  }

  /**
   * Returns the standing of a key.
   *
   * @param seconds the current time, in seconds since 1970
   */
  Standing standing(ByteString fingerprint, long seconds) {
    if (fingerprint.equals(currentFingerprint)) {
      return Standing.CURRENT;
    }
    boolean hasEnded =
        otherStanding == Standing.IN_GRACE && seconds >= current.material().getPreviousUntil();
    return fingerprint.equals(otherFingerprint) && !hasEnded ? otherStanding : Standing.REJECTED;
  }

  /**
   * Returns the grant if one of the keys signed it. What it says about its key is replaced, because
   * the holder of an old key can sign any claim.
   */
  Stream<VerifiedGrant> verify(SignedGrant token) {
    return Stream.of(current, other)
        .filter(key -> key.hasSigned(token))
        .limit(1)
        .map(
            key ->
                new VerifiedGrant(
                    AccessToken.grant(token).toBuilder()
                        .setKeyGeneration(key.generation())
                        .clearOldKey()
                        .build(),
                    key.fingerprint()));
  }

  TlsContext currentTls() {
    return currentTls;
  }

  TlsContext inboundRaftTls() {
    return otherStanding == Standing.IN_GRACE ? currentTls : bothTls;
  }

  TlsContext clientPortTls(long seconds) {
    return standing(otherFingerprint, seconds) == Standing.REJECTED ? currentTls : bothTls;
  }
}
