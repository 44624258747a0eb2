package io.curvefs.metaserver.coordinator.filesystem;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.metaserver.coordinator.leader.Coordinator;
import io.curvefs.metaserver.coordinator.table.CoordinatorTables;
import io.curvefs.metaserver.coordinator.table.ImportSourceChanges;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.S3Location;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinatorChange;
import io.curvefs.proto.CoordinatorOutcome;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.Grant;
import io.curvefs.proto.ImportSource;
import io.curvefs.proto.MoveSources;
import io.curvefs.proto.MoveSourcesRequest;
import io.curvefs.proto.ObjectStoreConfig;
import io.curvefs.proto.PutSource;
import io.curvefs.proto.PutSourceRequest;
import io.curvefs.proto.RemoveSource;
import io.curvefs.proto.RemoveSourceRequest;
import io.curvefs.proto.SourceUsers;
import io.curvefs.runtime.auth.GrantChecks;
import io.curvefs.slice.ImportSources;
import java.security.SecureRandom;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.UnaryOperator;

/**
 * Handles the requests that register, move and remove import sources. The client has checked that a
 * source can be read. Thread-safe.
 */
public record ImportSourceRequestHandler(Coordinator coordinator) {
  private static final int NONCE_BYTES = 16;

  /** Bounds the routing. A prefix alone may have 1024 bytes. */
  private static final int SOURCE_BYTES_MAX = 4096;

  private static final int USERS_MAX = 256;

  private static final SecureRandom RANDOM = new SecureRandom();

  public CompletableFuture<CoordinateReply> put(
      Coordinator.LeaderTerm leaderTerm,
      PutSourceRequest request,
      Grant grant,
      StorageKeyGuard keys)
      throws ErrorCodeException {
    ImportSource given = request.getSource().toBuilder().clearUsers().build();
    validate(given);
    if (request.getUsers().getUidsCount() + request.getUsers().getGidsCount() > USERS_MAX) {
      throw new ErrorCodeException(
          ErrorCode.BAD_OBJECT_STORE,
          "a source can be open to at most " + USERS_MAX + " users and groups: use a common group");
    }
    if (request.getRestores() && given.getId() <= 0) {
      throw new ErrorCodeException(ErrorCode.BAD_OBJECT_STORE, "a source's id must be positive");
    }
    String name = request.getFileSystem();
    return coordinator.read(
        tables -> {
          FileSystem fileSystem = tables.requireFileSystem(name);
          if (fileSystem.hasVolumeStorage()) {
            throw new ErrorCodeException(
                ErrorCode.EOPNOTSUPP,
                "cannot import into '" + name + "': " + ImportSources.NOT_ON_VOLUMES);
          }
          requireOutsideFileSystems(tables, given);
          ImportSource.Builder source = given.toBuilder().setNonce(newNonce());
          if (!request.getRestores()) {
            source.setId(ImportSources.idIn(fileSystem, given)).clearFormerLocations();
          }
          ImportSource registered =
              ImportSources.find(fileSystem, source.getId())
                  .filter(one -> ImportSources.haveSameLocation(one, given))
                  .orElse(ImportSource.getDefaultInstance());
          SourceUsers users = request.hasUsers() ? request.getUsers() : registered.getUsers();
          ImportSources.withUsers(source, users);
          boolean isSameAccess = hasSameAccess(registered, given);
          if (!GrantChecks.isAdmin(grant)) {
            // 'source set' clears the token, to take a source over from another token.
            boolean takesOver = registered.getToken() != 0 && given.getToken() == 0;
            source.setToken(isSameAccess && !takesOver ? registered.getToken() : grant.getId());
          }
          // Every import registers its source, and must not undo a concurrent change of its users.
          if (isSameAccess
              && !request.hasUsers()
              && source.getToken() == registered.getToken()
              && ImportSources.atLocationOf(fileSystem, given).size() == 1) {
            return CompletableFuture.completedFuture(
                CoordinateReply.newBuilder().setSource(registered).build());
          }
          PutSource.Builder put =
              PutSource.newBuilder().setFileSystem(fileSystem.getId()).setSource(source);
          CoordinatorChange.Builder change = CoordinatorChange.newBuilder().setPutSource(put);
          return keys.change(
              fileSystem,
              adding(List.of(given)),
              () ->
                  coordinator.propose(
                      leaderTerm, change, outcome -> stored(outcome, name, source.build())));
        });
  }

  public CompletableFuture<CoordinateReply> move(
      Coordinator.LeaderTerm leaderTerm,
      MoveSourcesRequest request,
      Grant grant,
      StorageKeyGuard keys) {
    String name = request.getFileSystem();
    return coordinator.read(
        tables -> {
          FileSystem fileSystem = tables.requireFileSystem(name);
          MoveSources.Builder move =
              MoveSources.newBuilder()
                  .setFileSystem(fileSystem.getId())
                  .addAllSources(targets(fileSystem, request.getSourcesList(), grant));
          validateMove(fileSystem, request.getSourcesList(), tables);
          return keys.change(
              fileSystem,
              adding(move.getSourcesList()),
              () ->
                  coordinator.change(
                      leaderTerm,
                      CoordinatorChange.newBuilder().setMoveSources(move),
                      outcome -> coordinator.tables().noSuchFileSystem(name)));
        });
  }

  /** The guard tests only what is new, so the sources that these replace may remain. */
  private static UnaryOperator<FileSystem> adding(List<ImportSource> sources) {
    return fileSystem ->
        ImportSourceChanges.withInheritedKeys(fileSystem.toBuilder().addAllSources(sources))
            .build();
  }

  /** A moved source keeps its users. Unless an admin moves it, it records the caller's token. */
  private static List<ImportSource> targets(
      FileSystem fileSystem, List<ImportSource> requested, Grant grant) {
    List<ImportSource> targets = new ArrayList<>();
    for (ImportSource given : requested) {
      ImportSource registered =
          ImportSources.find(fileSystem, given.getId()).orElse(ImportSource.getDefaultInstance());
      ImportSource.Builder target =
          ImportSources.withUsers(given.toBuilder(), registered.getUsers());
      if (GrantChecks.isAdmin(grant)) {
        targets.add(target.build());
      } else if (!hasSameAccess(registered, given)) {
        targets.add(target.setToken(grant.getId()).build());
      }
    }
    return targets;
  }

  /** Whether both descriptions make a mount send the same requests with the same credentials. */
  private static boolean hasSameAccess(ImportSource registered, ImportSource given) {
    ObjectStoreConfig.Builder store = given.getStore().toBuilder();
    if (given.getInheritsKeys()) {
      store
          .setAccessKey(registered.getStore().getAccessKey())
          .setSecretKey(registered.getStore().getSecretKey());
    }
    return registered.getStore().equals(store.build())
        && registered.getInheritsKeys() == given.getInheritsKeys()
        && registered.getAnonymous() == given.getAnonymous()
        && registered.getProfile().equals(given.getProfile());
  }

  static void validateMove(
      FileSystem fileSystem, List<ImportSource> targets, CoordinatorTables tables)
      throws ErrorCodeException {
    for (ImportSource target : targets) {
      if (ImportSources.find(fileSystem, target.getId())
          .filter(registered -> registered.getPrefix().equals(target.getPrefix()))
          .isEmpty()) {
        throw new ErrorCodeException(
            ErrorCode.WRONG_STATE,
            "the source %s is no longer registered: see 'curvefs source list %s'"
                .formatted(ImportSources.url(target), fileSystem.getName()));
      }
      validate(target);
      requireOutsideFileSystems(tables, target);
    }
  }

  private CoordinateReply stored(CoordinatorOutcome outcome, String name, ImportSource source)
      throws ErrorCodeException {
    if (outcome.getKind() == CoordinatorOutcome.Kind.BAD_SOURCE) {
      throw new ErrorCodeException(
          ErrorCode.BAD_OBJECT_STORE,
          "cannot register " + ImportSources.url(source) + ": " + outcome.getDetail());
    }
    FileSystem fileSystem = coordinator.tables().fileSystem(outcome.getId());
    if (outcome.getKind() != CoordinatorOutcome.Kind.DONE || fileSystem == null) {
      throw coordinator.tables().noSuchFileSystem(name);
    }
    return CoordinateReply.newBuilder()
        .setSource(
            ImportSources.find(fileSystem, source.getId())
                .orElseThrow(
                    () ->
                        new ErrorCodeException(
                            ErrorCode.BUSY, "the source was removed concurrently")))
        .build();
  }

  public CompletableFuture<CoordinateReply> remove(
      Coordinator.LeaderTerm leaderTerm, RemoveSourceRequest request) {
    String name = request.getFileSystem();
    return coordinator.read(
        tables -> {
          RemoveSource.Builder remove =
              RemoveSource.newBuilder()
                  .setFileSystem(tables.requireFileSystem(name).getId())
                  .setSource(request.getSource());
          return coordinator.change(
              leaderTerm,
              CoordinatorChange.newBuilder().setRemoveSource(remove),
              outcome -> coordinator.tables().noSuchFileSystem(name));
        });
  }

  private static void validate(ImportSource given) throws ErrorCodeException {
    ObjectStoreConfig store = given.getStore();
    try {
      S3Location.of(store);
    } catch (IllegalArgumentException e) {
      throw new ErrorCodeException(ErrorCode.BAD_OBJECT_STORE, String.valueOf(e.getMessage()));
    }
    if (given.getAnonymous() && (given.getInheritsKeys() || !store.getAccessKey().isEmpty())) {
      throw new ErrorCodeException(ErrorCode.BAD_OBJECT_STORE, "an anonymous source has no keys");
    }
    if (given.toBuilder().clearFormerLocations().clearUsers().build().getSerializedSize()
        > SOURCE_BYTES_MAX) {
      throw new ErrorCodeException(
          ErrorCode.BAD_OBJECT_STORE,
          "the source's prefix, endpoint and keys exceed " + SOURCE_BYTES_MAX + " bytes");
    }
    if (given.toBuilder().clearUsers().build().getSerializedSize() > 2 * SOURCE_BYTES_MAX) {
      throw new ErrorCodeException(
          ErrorCode.BAD_OBJECT_STORE, "the source's former locations are too long");
    }
  }

  private static ByteString newNonce() {
    byte[] nonce = new byte[NONCE_BYTES];
    RANDOM.nextBytes(nonce);
    return ByteString.copyFrom(nonce);
  }

  /** Rejects a source among a file system's own objects, which garbage collection deletes. */
  private static void requireOutsideFileSystems(CoordinatorTables tables, ImportSource source)
      throws ErrorCodeException {
    for (FileSystem fileSystem : tables.fileSystems()) {
      if (source.getStore().getBucket().equals(fileSystem.getObjectStore().getBucket())
          && source.getPrefix().startsWith(ObjectKeys.prefix(fileSystem.getUuid()))) {
        throw new ErrorCodeException(
            ErrorCode.BAD_OBJECT_STORE,
            ImportSources.url(source)
                + " holds the blocks of a CurveFS file system, not files: mount that file system and use 'curvefs copy'");
      }
    }
  }
}
