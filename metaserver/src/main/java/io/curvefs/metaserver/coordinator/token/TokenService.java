package io.curvefs.metaserver.coordinator.token;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.coordinator.leader.Coordinator;
import io.curvefs.metaserver.coordinator.leader.Coordinator.LeaderTerm;
import io.curvefs.metaserver.coordinator.table.CoordinatorTables;
import io.curvefs.proto.CallerIdentity;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinatorChange;
import io.curvefs.proto.CoordinatorOutcome;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.Grant;
import io.curvefs.proto.IssuedToken;
import io.curvefs.proto.PutToken;
import io.curvefs.proto.Routing;
import io.curvefs.proto.ServerHeartbeatRequest;
import io.curvefs.runtime.auth.AccessToken;
import io.curvefs.runtime.auth.ClusterKey;
import io.curvefs.runtime.rpc.LeaderClient;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Issues, lists and revokes tokens. A token's secret proof is never stored in a row. Never blocks.
 * Thread-safe.
 *
 * @param key supplies the cluster key, or null if authentication is disabled
 */
public record TokenService(Coordinator coordinator, Supplier<@Nullable ClusterKey> key) {
  private static final int NOTE_CHARS_MAX = 300;

  /** Returns whether the caller will be locked out unless it obtains a token. */
  public boolean needsToken(CallerIdentity caller) {
    return key.get() != null && !caller.hasGrant();
  }

  /**
   * Sets {@code Routing.cache_key} for a caller that has a token. Until a grace period ends, cache
   * keys come from the previous cluster key, so that old tokens never obtain the next ones.
   */
  public void addCacheKey(
      Routing.Builder routing,
      CoordinatorTables tables,
      FileSystem fileSystem,
      CallerIdentity caller) {
    ClusterKey recorded = tables.clusterKey();
    ClusterKey known = recorded == null ? key.get() : recorded;
    if (known != null && caller.hasGrant()) {
      ClusterKey used =
          known.material().hasPrevious() ? new ClusterKey(known.material().getPrevious()) : known;
      routing
          .setCacheKey(used.cacheKey(fileSystem, caller.getGrant()))
          .setCacheKeyGrant(caller.getGrant());
    }
  }

  ClusterKey requireKey() throws ErrorCodeException {
    ClusterKey known = key.get();
    if (known == null) {
      throw new ErrorCodeException(
          ErrorCode.WRONG_STATE,
          "authentication is disabled on this cluster, so it has no tokens: enable it with"
              + " 'curvefs cluster enable-auth'");
    }
    return known;
  }

  public CompletableFuture<CoordinateReply> create(
      LeaderTerm reign, IssuedToken wanted, CallerIdentity caller) throws ErrorCodeException {
    ClusterKey signer = requireKey();
    if (caller.getGrant().getKeyGeneration() != signer.generation()) {
      throw KeyRotationHandler.unfinishedError();
    }
    if (wanted.getGrant().getId() == 0 || wanted.getNote().length() > NOTE_CHARS_MAX) {
      throw new ErrorCodeException(
          ErrorCode.EINVAL,
          "a token needs an ID, and its note can have at most " + NOTE_CHARS_MAX + " characters");
    }
    return coordinator.read(
        tables -> {
          String name = wanted.getGrant().getFileSystemName();
          Grant grant =
              wanted.getGrant().toBuilder()
                  .clearServer()
                  .clearOldKey()
                  .setKeyGeneration(signer.generation())
                  .setFileSystem(name.isEmpty() ? 0 : tables.requireFileSystem(name).getId())
                  .build();
          List<String> servers =
              tables.servers().stream()
                  .map(server -> LeaderClient.address(server).toString())
                  .toList();
          return put(
                  reign, signer, IssuedToken.newBuilder().setGrant(grant).setNote(wanted.getNote()))
              .thenApply(
                  done ->
                      CoordinateReply.newBuilder()
                          .setToken(signer.issue(grant, servers).text())
                          .build());
        });
  }

  /** Registers the token that a metaserver keeps for its host, unless it is already registered. */
  public CompletableFuture<?> registerServerToken(
      LeaderTerm reign, CoordinatorTables tables, ServerHeartbeatRequest heartbeat) {
    ClusterKey signer = key.get();
    if (signer == null
        || !heartbeat.hasOwnToken()
        || tables.token(heartbeat.getOwnToken().getId()) != null) {
      return CompletableFuture.completedFuture(true);
    }
    String note = "kept by metaserver " + heartbeat.getServer().getId();
    return put(
        reign, signer, IssuedToken.newBuilder().setGrant(heartbeat.getOwnToken()).setNote(note));
  }

  /** Lists a token that was signed elsewhere, unless it is already listed. */
  CompletableFuture<?> register(LeaderTerm reign, Grant grant, String note)
      throws ErrorCodeException {
    return put(reign, requireKey(), IssuedToken.newBuilder().setGrant(grant).setNote(note));
  }

  public CompletableFuture<CoordinateReply> list() throws ErrorCodeException {
    requireKey();
    return coordinator.query(
        tables ->
            KeyRotationHandler.withStatus(CoordinateReply.newBuilder(), tables)
                .addAllTokens(tables.tokens())
                .build());
  }

  /**
   * Revokes a token. A token in use may be unlisted if it was issued after the backup from which
   * the cluster was restored.
   */
  public CompletableFuture<CoordinateReply> revoke(LeaderTerm reign, long id)
      throws ErrorCodeException {
    ClusterKey signer = requireKey();
    return coordinator.read(
        tables -> {
          IssuedToken token =
              Stream.concat(
                      Stream.ofNullable(tables.token(id)),
                      tables.sessions().stream()
                          .map(
                              session ->
                                  reign
                                      .leases()
                                      .describe(new SessionId(session.getId()))
                                      .getCaller()
                                      .getGrant())
                          .filter(grant -> id != 0 && grant.getId() == id)
                          .map(grant -> IssuedToken.newBuilder().setGrant(grant).build()))
                  .findFirst()
                  .orElseThrow(
                      () ->
                          new ErrorCodeException(
                              ErrorCode.ENOENT,
                              "no token "
                                  + AccessToken.idText(id)
                                  + ": 'curvefs cluster token list' shows the existing tokens"));
          return put(reign, signer, token.toBuilder().setRevoked(true))
              .thenApply(done -> CoordinateReply.getDefaultInstance());
        });
  }

  public static List<Long> revoked(CoordinatorTables tables) {
    return tables.tokens().stream()
        .filter(IssuedToken::getRevoked)
        .map(token -> token.getGrant().getId())
        .toList();
  }

  private CompletableFuture<CoordinatorOutcome> put(
      LeaderTerm reign, ClusterKey signer, IssuedToken.Builder token) {
    token.setCreated(coordinator.now().getSeconds());
    return coordinator.propose(
        reign,
        CoordinatorChange.newBuilder()
            .setPutToken(PutToken.newBuilder().setToken(token).setKey(signer.material())));
  }
}
