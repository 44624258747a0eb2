package io.curvefs.metaserver.auth;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.ServerId;
import io.curvefs.metaserver.auth.AcceptedKeys.Standing;
import io.curvefs.metaserver.auth.AcceptedKeys.VerifiedGrant;
import io.curvefs.metaserver.membership.HeartbeatAuthState;
import io.curvefs.metaserver.node.DataDirectory;
import io.curvefs.metaserver.node.MetaServerConfig;
import io.curvefs.proto.AuthStage;
import io.curvefs.proto.AuthState;
import io.curvefs.proto.Grant;
import io.curvefs.proto.KeyMaterial;
import io.curvefs.proto.KeyRequest;
import io.curvefs.proto.KeyStatus;
import io.curvefs.proto.SignedGrant;
import io.curvefs.runtime.auth.AccessToken;
import io.curvefs.runtime.auth.ClusterKey;
import io.curvefs.runtime.auth.GrantChecks;
import io.curvefs.runtime.auth.TlsContext;
import io.curvefs.runtime.auth.TokenSource.Keyring;
import io.curvefs.runtime.rpc.ClientCredentials;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.RaftPeerAuthenticator;
import io.curvefs.runtime.time.WallClock;
import java.io.IOException;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Holds this server's copy of the cluster key and the current stage of authentication enforcement.
 * Thread-safe.
 */
public final class ClusterKeyStore implements HeartbeatAuthState {
  private static final Logger log = LoggerFactory.getLogger(ClusterKeyStore.class);
  private final DataDirectory directory;
  private final MetaServerConfig config;
  private final WallClock clock;
  private final SecureRandom random;

  /** The credentials that this server presents to the other servers. */
  private final ClientCredentials credentials = ClientCredentials.none();

  private volatile AuthState stored;
  private volatile Set<Long> revoked;
  private volatile @Nullable Grant ownToken;

  /** Null without a cluster key. */
  private volatile @Nullable AcceptedKeys accepted;

  @GuardedBy("this")
  private @Nullable TlsContext throwawayTls;

  public ClusterKeyStore(
      DataDirectory directory, MetaServerConfig config, WallClock clock, SecureRandom random)
      throws IOException {
    this.directory = directory;
    this.config = config;
    this.clock = clock;
    this.random = random;
    this.stored = directory.key();
    this.accepted = stored.hasKey() ? new AcceptedKeys(stored) : null;
    this.revoked = Set.copyOf(stored.getRevokedList());
  }

  AuthStage authStage() {
    return stored.getAuthStage();
  }

  /** Returns the key state in the form that another server should store. */
  AuthState forOthers() {
    return stored.toBuilder().clearStaged().build();
  }

  /**
   * Applies a request for the key and returns the resulting state. The caller's key is checked
   * under the same lock, so that a token of an older key never obtains a newer one.
   *
   * @param signer the fingerprint of the key that signed the grant; empty without a grant
   */
  synchronized AuthState handle(KeyRequest request, Grant grant, ByteString signer)
      throws IOException {
    Standing standing = signer.isEmpty() ? Standing.CURRENT : standing(signer);
    if (signer.isEmpty() && (request.hasRotate() || authStage() == AuthStage.AUTH_STAGE_ENFORCED)) {
      throw RequestAuthorizer.authenticationRequired();
    }
    if (standing != Standing.CURRENT && standing != Standing.STAGED) {
      throw GrantChecks.oldKeyDenied(grant);
    }
    if (request.hasPut()) {
      advance(request.getPut());
    }
    if (request.hasRotate()) {
      AuthState next = KeyRotationSteps.apply(stored, request.getRotate(), standing);
      boolean changesKey = !next.getKey().equals(stored.getKey());
      store(next);
      if (changesKey) {
        activate();
      }
    }
    return standing == Standing.STAGED ? stored : forOthers();
  }

  @Override
  public synchronized void follow(KeyStatus recorded) throws IOException {
    ClusterKey key = new ClusterKey(stored.getKey());
    if (key.material().hasPrevious()
        && recorded.getOldTokensUntil() == 0
        && recorded.getFingerprint().equals(key.fingerprint())) {
      store(stored.toBuilder().setKey(key.withoutPrevious()).build());
      log.warn("the grace period has ended: only tokens of cluster key {} are accepted", key);
    }
  }

  @Override
  public @Nullable ClusterKey key() {
    AuthState now = stored;
    return now.getAuthStageValue() >= AuthStage.AUTH_STAGE_ENABLING_VALUE
        ? new ClusterKey(now.getKey())
        : null;
  }

  public ClientCredentials credentials() {
    return credentials;
  }

  public RaftPeerAuthenticator peerAuthenticator() {
    return new RaftPeerAuthenticator(
        this::authStage,
        () -> tls(AcceptedKeys::inboundRaftTls),
        () -> tls(AcceptedKeys::currentTls));
  }

  /** Returns the TLS context of the client port. */
  TlsContext clientPortTls() {
    return tls(keys -> keys.clientPortTls(clock.now().getSeconds()));
  }

  private TlsContext tls(Function<AcceptedKeys, TlsContext> select) {
    AcceptedKeys keys = accepted;
    return keys == null ? throwawayTls() : select.apply(keys);
  }

  /**
   * Returns a context with a throwaway key, which authenticates nothing but encrypts the transfer
   * of the real one.
   */
  private synchronized TlsContext throwawayTls() {
    if (throwawayTls == null) {
      throwawayTls = TlsContext.of(ClusterKey.generate(random));
    }
    return throwawayTls;
  }

  /** Generates the key of a new cluster, which the other servers of {@code --peers} then fetch. */
  void generateKey() throws IOException {
    store(enforcedKey(ClusterKey.generate(random).material()));
  }

  public static AuthState enforcedKey(KeyMaterial key) {
    return AuthState.newBuilder().setKey(key).setAuthStage(AuthStage.AUTH_STAGE_ENFORCED).build();
  }

  /** Stores the key state, unconditionally replacing the previous one. */
  public synchronized void store(AuthState next) throws IOException {
    AcceptedKeys nextKeys = accepted;
    if (!next.getKey().equals(stored.getKey()) || !next.getStaged().equals(stored.getStaged())) {
      nextKeys = next.hasKey() ? new AcceptedKeys(next) : null; // validates them
    }
    directory.saveKey(next);
    accepted = nextKeys;
    stored = next;
    revoked = Set.copyOf(next.getRevokedList());
  }

  /** Applies one step of {@code curvefs cluster enable-auth}. Steps cannot be reverted. */
  private void advance(AuthState step) throws IOException {
    if (!step.hasKey() || step.getAuthStage() == AuthStage.UNRECOGNIZED) {
      throw new ErrorCodeException(ErrorCode.BAD_REQUEST);
    }
    if (stored.hasKey() && !stored.getKey().equals(step.getKey())) {
      throw new ErrorCodeException(
          ErrorCode.WRONG_STATE,
          "metaserver "
              + config.id()
              + " has a different cluster key: is 'curvefs cluster enable-auth' running elsewhere?");
    }
    if (step.getAuthStageValue() > stored.getAuthStageValue()) {
      store(stored.toBuilder().setKey(step.getKey()).setAuthStage(step.getAuthStage()).build());
      activate();
    }
  }

  /**
   * Starts using the key as the current stage requires, and warns if unauthenticated clients are
   * accepted.
   */
  public synchronized void activate() {
    ClusterKey key = key();
    if (key != null) {
      credentials.adopt(
          key.issue(Grant.newBuilder().setServer(config.id().value()).build(), List.of()));
      Grant own = ownToken;
      if (own == null || own.getKeyGeneration() != key.generation()) {
        ownToken = saveOwnToken(key);
      }
      long until = key.material().getPreviousUntil();
      if (until > clock.now().getSeconds()) {
        log.warn(
            "tokens of the previous cluster key are accepted until {}",
            Instant.ofEpochSecond(until));
      } else if (key.awaitsGracePeriod()) {
        log.warn(
            "the previous cluster key has all rights until 'curvefs cluster rotate-key' has finished");
      }
    }
    switch (authStage()) {
      case AUTH_STAGE_DISABLED ->
          log.warn(
              "authentication is disabled: anyone who can reach this cluster's ports can"
                  + " access its files and bucket credentials. 'curvefs cluster enable-auth' enables"
                  + " it without downtime");
      case AUTH_STAGE_KEY_INSTALLED, AUTH_STAGE_ENABLING ->
          log.warn(
              "authentication is not enforced until 'curvefs cluster enable-auth' has finished");
      case AUTH_STAGE_ENFORCED, UNRECOGNIZED ->
          log.info("authentication is enabled: clients need a token");
    }
  }

  /**
   * Saves an admin token on this host, so that a cluster never loses its last admin. A metaserver's
   * operator has full access anyway.
   */
  private @Nullable Grant saveOwnToken(ClusterKey key) {
    Path named = config.access().tokenFile();
    Path file =
        named != null
            ? named
            : Keyring.ofThisUser().fileFor(ownTokenName(key.toString(), config.id()));
    for (Path place : List.of(file, config.dataDirectory().resolve("admin.token"))) {
      try {
        Grant grant = saveOwnToken(key, place);
        log.info("an admin token is in {}", place);
        return grant;
      } catch (IOException e) {
        log.warn(
            "cannot save a token in {} ({}): choose another file with --token-file",
            place,
            e.toString());
      }
    }
    return null;
  }

  /** Returns the name of a server's token file among the host's default ones. */
  public static String ownTokenName(String key, ServerId server) {
    return "cluster-" + key + "-metaserver-" + server;
  }

  private Grant saveOwnToken(ClusterKey key, Path file) throws IOException {
    for (AccessToken token : Keyring.readValid(file)) {
      if (key.hasSigned(token.content().getSigned())
          && GrantChecks.isAdmin(token.grant())
          && problem(token.grant()) == null) {
        return token.grant();
      }
    }
    Grant grant = Grant.newBuilder().setId(AccessToken.randomId(random)).build();
    List<String> servers =
        config.peers().values().stream().map(HostPort::toString).sorted().toList();
    AccessToken token = key.issue(grant, servers);
    Keyring.append(
        file, token, "for admins, by metaserver " + config.id() + " at " + config.listen());
    return token.grant();
  }

  @Override
  public Optional<Grant> ownToken() {
    return Optional.ofNullable(ownToken);
  }

  /** Returns the tokens that an accepted key has signed, whether they are still valid or not. */
  List<VerifiedGrant> verify(List<SignedGrant> tokens) {
    AcceptedKeys keys = accepted;
    return keys == null ? List.of() : tokens.stream().flatMap(keys::verify).toList();
  }

  /**
   * Returns the first valid token.
   *
   * @param ours the result of {@link #verify}
   * @throws ErrorCodeException BAD_TOKEN with the first token's problem if none is valid
   */
  VerifiedGrant authenticate(List<VerifiedGrant> ours) throws ErrorCodeException {
    if (ours.isEmpty()) {
      throw refusal("the token was not issued by this cluster");
    }
    VerifiedGrant best =
        ours.stream().filter(one -> problem(one.grant()) == null).findFirst().orElse(ours.get(0));
    requireValid(best.grant(), best.signer());
    return best;
  }

  /**
   * Checks that a token is still valid, and returns the standing of the key that signed it.
   *
   * @param signer the fingerprint of that key
   */
  @CanIgnoreReturnValue
  Standing requireValid(Grant grant, ByteString signer) throws ErrorCodeException {
    Standing standing = standing(signer);
    String problem =
        standing == Standing.REJECTED
            ? " was issued before the cluster key was rotated"
            : problem(grant);
    if (problem != null) {
      throw refusal(GrantChecks.name(grant) + problem);
    }
    return standing;
  }

  /** Whether the key with this fingerprint is still good for anything. */
  boolean isAccepted(ByteString signer) {
    return standing(signer) != Standing.REJECTED;
  }

  private Standing standing(ByteString signer) {
    AcceptedKeys keys = accepted;
    return keys == null ? Standing.REJECTED : keys.standing(signer, clock.now().getSeconds());
  }

  private @Nullable String problem(Grant grant) {
    if (revoked.contains(grant.getId())) {
      return " was revoked";
    }
    return GrantChecks.hasExpired(grant, clock.now().getSeconds())
        ? " has expired (at " + Instant.ofEpochSecond(grant.getExpires()) + ")"
        : null;
  }

  private static ErrorCodeException refusal(String why) {
    return new ErrorCodeException(
        ErrorCode.BAD_TOKEN, why + ": ask your administrator to replace it");
  }

  @Override
  public synchronized void revoke(List<Long> ids) throws IOException {
    List<Long> newIds = ids.stream().filter(id -> !revoked.contains(id)).toList();
    if (!newIds.isEmpty()) {
      store(stored.toBuilder().addAllRevoked(newIds).build());
      newIds.forEach(id -> log.info("token {} is revoked", AccessToken.idText(id)));
    }
  }
}
