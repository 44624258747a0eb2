package io.curvefs.metaserver.coordinator.filesystem;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.coordinator.filesystem.FileSystemSecrets.Refusal;
import io.curvefs.metaserver.coordinator.leader.Coordinator;
import io.curvefs.metaserver.coordinator.leader.Coordinator.LeaderTerm;
import io.curvefs.metaserver.coordinator.table.CoordinatorTables;
import io.curvefs.metaserver.coordinator.token.KeyRotationHandler;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.Grant;
import io.curvefs.proto.IssuedToken;
import io.curvefs.proto.KeyStatus;
import io.curvefs.proto.Session;
import io.curvefs.runtime.auth.AccessToken;
import io.curvefs.runtime.auth.GrantChecks;
import io.curvefs.runtime.rpc.Deadline;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;

/**
 * Refuses a request that would give a token storage keys which allow more than the token does. It
 * tests only the {@link ForbiddenAccess} that the request adds, so keys that are already shared
 * hinder no other change. A check and its change run together on the thread of {@link
 * CoordinatorJobRunner}, so two requests cannot pass each other.
 */
public record StorageKeyGuard(
    Coordinator coordinator, CoordinatorJobRunner jobs, CoordinateRequest request) {
  /** No probe begins after this time. */
  private static final Duration PROBES_MAX = Duration.ofSeconds(20);

  private static final Duration CHANGE_TIMEOUT = Duration.ofSeconds(20);

  /** Proposes a change that has passed the guard. */
  public interface Change {
    CompletableFuture<CoordinateReply> propose() throws ErrorCodeException;
  }

  /** Creates a token if it is safe. Does not block. */
  public CompletableFuture<CoordinateReply> createToken(Change create) throws ErrorCodeException {
    Grant wanted = request.getCreateToken().getGrant();
    // While authentication is being enabled, mounts that already have the keys take tokens.
    if ((wanted.getFileSystemName().isEmpty() && !wanted.getReadOnly())
        || !request.getCaller().hasGrant()) {
      return create.propose();
    }
    return jobs.callDeduplicated(
        request,
        () -> {
          requireDenied(forbiddenToNewToken(wanted, jobs.readTables()));
          return coordinator.await(create.propose(), CHANGE_TIMEOUT);
        });
  }

  /** Stored keys are tested again, because their policy may have changed. */
  private static List<ForbiddenAccess> forbiddenToNewToken(Grant wanted, CoordinatorTables tables)
      throws ErrorCodeException {
    List<FileSystem> all = tables.fileSystems();
    if (wanted.getFileSystemName().isEmpty()) {
      Grant grant = wanted.toBuilder().clearFileSystem().build();
      return all.stream()
          .filter(one -> one.getState() != FileSystem.State.DELETING)
          .flatMap(one -> ForbiddenAccess.of(grant, one, all).stream())
          .toList();
    }
    FileSystem own = tables.requireFileSystem(wanted.getFileSystemName());
    Grant grant = wanted.toBuilder().setFileSystem(own.getId()).build();
    Optional<Refusal> refusal = FileSystemSecrets.refusal(grant, own);
    if (refusal.isPresent()) {
      throw new ErrorCodeException(ErrorCode.WRONG_STATE, refusal.get().message());
    }
    return ForbiddenAccess.of(grant, own, all);
  }

  /**
   * Changes the sources or the sites of a file system if it is safe. Does not block.
   *
   * @param effect returns the file system as it will be after the change
   */
  CompletableFuture<CoordinateReply> change(
      FileSystem fileSystem, UnaryOperator<FileSystem> effect, Change change)
      throws ErrorCodeException {
    if (ReceivedKeys.ofSourcesAndReplicas(fileSystem)
        .containsAll(ReceivedKeys.ofSourcesAndReplicas(effect.apply(fileSystem)))) {
      return change.propose();
    }
    return jobs.callDeduplicated(
        request,
        () -> {
          CoordinatorTables tables = jobs.readTables();
          requireSafe(tables, effect.apply(tables.requireFileSystem(fileSystem.getName())));
          return coordinator.await(change.propose(), CHANGE_TIMEOUT);
        });
  }

  /**
   * Checks a new or changed file system. Blocks, and must run on the thread of the jobs.
   *
   * @param tables the state before the change
   */
  void requireSafe(CoordinatorTables tables, FileSystem changed) throws ErrorCodeException {
    List<Grant> grants = usableGrants(tables);
    List<FileSystem> before = tables.fileSystems();
    List<FileSystem> after = new ArrayList<>(before);
    after.removeIf(one -> one.getUuid().equals(changed.getUuid()));
    after.add(changed);
    requireNoneLockedOut(tables, grants, changed);
    Set<Object> known =
        forbidden(grants, before).stream()
            .map(ForbiddenAccess::request)
            .collect(Collectors.toCollection(HashSet::new));
    if (request.hasSetReadOnlyKeys()) { // also if they are the same as before
      ForbiddenAccess.ofReadOnlyKeys(changed).forEach(access -> known.remove(access.request()));
    }
    requireDenied(
        forbidden(grants, after).stream().filter(one -> !known.contains(one.request())).toList());
  }

  private List<Grant> usableGrants(CoordinatorTables tables) {
    KeyStatus key =
        KeyRotationHandler.withStatus(CoordinateReply.newBuilder(), tables).getKeyStatus();
    return tables.tokens().stream()
        .filter(token -> GrantChecks.isUsable(token, key, coordinator.now().getSeconds()))
        .map(IssuedToken::getGrant)
        .toList();
  }

  private static List<ForbiddenAccess> forbidden(List<Grant> grants, List<FileSystem> all) {
    Set<Grant> scopes =
        grants.stream()
            .map(
                grant ->
                    Grant.newBuilder()
                        .setFileSystem(grant.getFileSystem())
                        .setReadOnly(grant.getReadOnly())
                        .build())
            .collect(Collectors.toSet());
    List<ForbiddenAccess> forbidden = new ArrayList<>();
    for (FileSystem own : all) {
      forbidden.addAll(ForbiddenAccess.ofReadOnlyKeys(own));
      for (boolean isReadOnly : List.of(true, false)) {
        Grant scope = Grant.newBuilder().setFileSystem(own.getId()).setReadOnly(isReadOnly).build();
        if (own.getId() != 0 && scopes.contains(scope)) { // a new file system has no id yet
          forbidden.addAll(ForbiddenAccess.of(scope, own, all));
        }
      }
    }
    return ForbiddenAccess.distinct(forbidden);
  }

  /** A token for the whole cluster counts only while it is used for this file system. */
  private void requireNoneLockedOut(
      CoordinatorTables tables, List<Grant> grants, FileSystem changed) throws ErrorCodeException {
    FileSystem before = tables.fileSystem(changed.getId());
    if (before == null) {
      return;
    }
    for (Grant grant : grants) {
      Optional<Refusal> refusal = FileSystemSecrets.refusal(grant, changed);
      if (refusal.isPresent()
          && FileSystemSecrets.refusal(grant, before).isEmpty()
          && (grant.getFileSystem() == changed.getId()
              || tables.sessionsOf(changed.getId()).stream()
                  .anyMatch(session -> currentToken(session) == grant.getId()))) {
        throw new ErrorCodeException(
            ErrorCode.IN_USE,
            "%s would stop working after this change, because %s; or run 'curvefs cluster token revoke %s' first"
                .formatted(
                    GrantChecks.name(grant),
                    refusal.get().message(),
                    AccessToken.idText(grant.getId())));
      }
    }
  }

  /** A new leader knows only the token that opened a session, until the next heartbeat. */
  private long currentToken(Session session) {
    LeaderTerm term = coordinator.leaderTerm();
    long reported =
        term == null
            ? 0
            : term.leases().describe(new SessionId(session.getId())).getCaller().getGrant().getId();
    return reported == 0 ? session.getToken() : reported;
  }

  private void requireDenied(List<ForbiddenAccess> forbidden) throws ErrorCodeException {
    Deadline deadline = Deadline.in(coordinator.scheduler(), PROBES_MAX);
    for (ForbiddenAccess access : forbidden) {
      if (GrantChecks.isAdmin(request.getCaller().getGrant())) {
        requireDenied(access, deadline);
      } else if (access.kind() != ForbiddenAccess.Kind.READ_OTHER || !isDenied(access, deadline)) {
        // This caller must neither learn of other file systems nor choose where uploads go.
        throw new ErrorCodeException(
            ErrorCode.NOT_GRANTED,
            "permission denied: other tokens would receive these keys, which may allow more than"
                + " those tokens do: ask an admin to store them with 'curvefs source set'");
      }
    }
  }

  private boolean isDenied(ForbiddenAccess access, Deadline deadline) {
    try {
      return !isGranted(access, deadline);
    } catch (IOException e) {
      return false;
    }
  }

  private void requireDenied(ForbiddenAccess access, Deadline deadline) throws ErrorCodeException {
    boolean isAboutOther = access.kind() == ForbiddenAccess.Kind.READ_OTHER;
    if (isAboutOther && request.getShareKeys()) {
      return;
    }
    try {
      if (!isGranted(access, deadline)) {
        return;
      }
    } catch (IOException e) {
      // The metaservers must reach a file system's bucket, but need not reach its sources.
      boolean mayStayUntested = access.kind() != ForbiddenAccess.Kind.WRITE_BUCKET;
      if (mayStayUntested && request.getShareKeys()) {
        return;
      }
      throw new ErrorCodeException(
          ErrorCode.BAD_OBJECT_STORE,
          "cannot test whether %s: %s%s"
              .formatted(
                  access.problem(),
                  e.getMessage(),
                  mayStayUntested ? "; to hand them out untested, add --share-keys" : ""));
    }
    throw new ErrorCodeException(
        ErrorCode.BAD_OBJECT_STORE,
        isAboutOther
            ? "%s, and a token for one file system would receive them: %s, or add --share-keys to accept that"
                .formatted(access.problem(), access.fix())
            : "%s, and read-only tokens would receive them: %s"
                .formatted(access.problem(), access.fix()));
  }

  private boolean isGranted(ForbiddenAccess access, Deadline deadline) throws IOException {
    if (deadline.hasPassed()) {
      throw new IOException(
          "the stores have not answered all tests within " + PROBES_MAX.toSeconds() + " s");
    }
    return access.isGranted(jobs.buckets().keyProbe());
  }
}
