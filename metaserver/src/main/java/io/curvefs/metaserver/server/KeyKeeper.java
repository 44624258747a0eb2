package io.curvefs.metaserver.server;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.access.ClusterKey;
import io.curvefs.access.Grants;
import io.curvefs.access.Tls;
import io.curvefs.access.Token;
import io.curvefs.access.TokenSource.Keyring;
import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.id.ServerId;
import io.curvefs.proto.Closure;
import io.curvefs.proto.Grant;
import io.curvefs.proto.KeptKey;
import io.curvefs.proto.KeyMaterial;
import io.curvefs.proto.SignedGrant;
import io.curvefs.rpc.HostPort;
import io.curvefs.rpc.Passport;
import io.curvefs.rpc.PeerGuard;
import io.curvefs.time.WallClock;
import java.io.IOException;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Holds this server's copy of the cluster key and the current stage of authentication enforcement.
 * Thread-safe.
 */
final class KeyKeeper implements HeartbeatCredentials {
  private static final Logger log = LoggerFactory.getLogger(KeyKeeper.class);
  private final DataDirectory directory;
  private final MetaServerConfig config;
  private final WallClock clock;
  private final SecureRandom random;

  /** The credentials that this server presents to the other servers. */
  private final Passport passport = Passport.none();

  private volatile KeptKey kept;
  private volatile Set<Long> revoked;
  private volatile @Nullable Grant ownToken;

  @GuardedBy("this")
  private @Nullable Tls tls;

  KeyKeeper(DataDirectory directory, MetaServerConfig config, WallClock clock, SecureRandom random)
      throws IOException {
    this.directory = directory;
    this.config = config;
    this.clock = clock;
    this.random = random;
    this.kept = directory.key();
    this.revoked = Set.copyOf(kept.getRevokedList());
  }

  Closure closure() {
    return kept.getClosure();
  }

  /** Returns the key state in the form that another server should store. */
  KeptKey forOthers() {
    return kept.toBuilder().clearAwaited().build();
  }

  @Override
  public @Nullable ClusterKey key() {
    KeptKey now = kept;
    return now.getClosureValue() >= Closure.CLOSURE_CLOSING_VALUE
        ? new ClusterKey(now.getKey())
        : null;
  }

  Passport passport() {
    return passport;
  }

  PeerGuard guard() {
    return new PeerGuard(this::closure, this::tls);
  }

  /**
   * Returns the TLS context. Without a cluster key it uses a throwaway key, which authenticates
   * nothing but encrypts the transfer of the real one.
   */
  synchronized Tls tls() {
    if (tls == null) {
      tls = Tls.of(kept.hasKey() ? new ClusterKey(kept.getKey()) : ClusterKey.generate(random));
    }
    return tls;
  }

  /** Generates the key of a new cluster, which the other servers of {@code --peers} then fetch. */
  void found() throws IOException {
    List<Integer> others =
        config.peers().keySet().stream()
            .filter(id -> !id.equals(config.id()))
            .map(ServerId::value)
            .toList();
    keep(closed(ClusterKey.generate(random).material()).toBuilder().addAllAwaited(others).build());
  }

  static KeptKey closed(KeyMaterial key) {
    return KeptKey.newBuilder().setKey(key).setClosure(Closure.CLOSURE_CLOSED).build();
  }

  /** Stores the key state, unconditionally replacing the previous one. */
  synchronized void keep(KeptKey next) throws IOException {
    directory.keep(next);
    if (!next.getKey().equals(kept.getKey())) {
      tls = null;
    }
    kept = next;
    revoked = Set.copyOf(next.getRevokedList());
  }

  /** Applies one step of {@code curvefs cluster close}. Steps cannot be reverted. */
  synchronized void advance(KeptKey step) throws IOException {
    if (!step.hasKey() || step.getClosure() == Closure.UNRECOGNIZED) {
      throw new RefusedException(Refusal.BAD_REQUEST);
    }
    if (kept.hasKey() && !kept.getKey().equals(step.getKey())) {
      throw new RefusedException(
          Refusal.WRONG_STATE,
          "metaserver "
              + config.id()
              + " has a different cluster key: is 'curvefs cluster enable-auth' running elsewhere?");
    }
    if (step.getClosureValue() > kept.getClosureValue()) {
      Tls next = Tls.of(new ClusterKey(step.getKey())); // validates the key before it is stored
      keep(kept.toBuilder().setKey(step.getKey()).setClosure(step.getClosure()).build());
      tls = next;
      begin();
    }
  }

  /**
   * Starts using the key as the current stage requires, and warns if unauthenticated clients are
   * accepted.
   */
  synchronized void begin() {
    ClusterKey key = key();
    if (key != null) {
      passport.take(
          key.issue(Grant.newBuilder().setServer(config.id().value()).build(), List.of()));
      if (ownToken == null) {
        ownToken = keepOwnToken(key);
      }
    }
    switch (closure()) {
      case CLOSURE_OPEN ->
          log.warn(
              "authentication is disabled: anyone who can reach this cluster's ports can"
                  + " access its files and bucket credentials. 'curvefs cluster enable-auth' enables"
                  + " it without downtime");
      case CLOSURE_KEYED, CLOSURE_CLOSING ->
          log.warn(
              "authentication is not enforced until 'curvefs cluster enable-auth' has finished");
      case CLOSURE_CLOSED, UNRECOGNIZED ->
          log.info("authentication is enabled: clients need a token");
    }
  }

  /**
   * Saves an admin token on this host, so that a cluster never loses its last admin. A metaserver's
   * operator has full access anyway.
   */
  private @Nullable Grant keepOwnToken(ClusterKey key) {
    Path named = config.access().tokenFile();
    Path file =
        named != null
            ? named
            : Keyring.ofThisUser().fileFor("cluster-" + key + "-metaserver-" + config.id());
    for (Path place : List.of(file, config.dataDirectory().resolve("admin.token"))) {
      try {
        Grant grant = keepOwnToken(key, place);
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

  private Grant keepOwnToken(ClusterKey key, Path file) throws IOException {
    for (Token token : Keyring.readable(file)) {
      if (key.hasSigned(token.content().getSigned())
          && Grants.isAdmin(token.grant())
          && problem(token.grant()) == null) {
        return token.grant();
      }
    }
    Grant grant = Grant.newBuilder().setId(Token.drawId(random)).build();
    List<String> servers =
        config.peers().values().stream().map(HostPort::toString).sorted().toList();
    Keyring.keep(
        file,
        key.issue(grant, servers),
        "for admins, by metaserver " + config.id() + " at " + config.listen());
    return grant;
  }

  @Override
  public Optional<Grant> ownToken() {
    return Optional.ofNullable(ownToken);
  }

  /**
   * Returns the grant of the first valid token.
   *
   * @throws RefusedException BAD_TOKEN with the first token's problem if none is valid
   */
  Grant admit(List<SignedGrant> tokens) throws RefusedException {
    KeptKey now = kept;
    List<Grant> ours =
        tokens.stream()
            .filter(token -> now.hasKey() && new ClusterKey(now.getKey()).hasSigned(token))
            .map(Token::grant)
            .toList();
    if (ours.isEmpty()) {
      throw refusal("the token was not issued by this cluster");
    }
    Grant best =
        ours.stream().filter(grant -> problem(grant) == null).findFirst().orElse(ours.get(0));
    requireValid(best);
    return best;
  }

  void requireValid(Grant grant) throws RefusedException {
    String problem = problem(grant);
    if (problem != null) {
      throw refusal(Grants.name(grant) + problem);
    }
  }

  private @Nullable String problem(Grant grant) {
    if (revoked.contains(grant.getId())) {
      return " was revoked";
    }
    return Grants.hasExpired(grant, clock.now().getSeconds())
        ? " has expired (at " + Instant.ofEpochSecond(grant.getExpires()) + ")"
        : null;
  }

  private static RefusedException refusal(String why) {
    return new RefusedException(
        Refusal.BAD_TOKEN,
        why + ": an admin can create a new one with 'curvefs cluster token create'");
  }

  @Override
  public synchronized void revoke(List<Long> ids) throws IOException {
    List<Long> news = ids.stream().filter(id -> !revoked.contains(id)).toList();
    if (!news.isEmpty()) {
      keep(kept.toBuilder().addAllRevoked(news).build());
      news.forEach(id -> log.info("token {} is revoked", Token.idText(id)));
    }
  }

  boolean awaits(int server) {
    return kept.getAwaitedList().contains(server);
  }

  /**
   * Records that a server has proved that it has the key, so the key is no longer given to callers
   * that claim its ID.
   */
  synchronized void arrived(int server) throws IOException {
    List<Integer> others = kept.getAwaitedList().stream().filter(id -> id != server).toList();
    keep(kept.toBuilder().clearAwaited().addAllAwaited(others).build());
  }
}
