package io.curvefs.metaserver.coordinator;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.S3Location;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinatorChange;
import io.curvefs.proto.CoordinatorOutcome;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ImportSource;
import io.curvefs.proto.ObjectStoreConfig;
import io.curvefs.proto.PutSource;
import io.curvefs.proto.PutSourceRequest;
import io.curvefs.proto.RemoveSource;
import io.curvefs.proto.RemoveSourceRequest;
import io.curvefs.proto.ServerInfo;
import io.curvefs.slice.ImportSources;
import java.security.SecureRandom;
import java.util.concurrent.CompletableFuture;

/**
 * Handles the requests that register and remove import sources. The metaservers only store a
 * source; the client has checked that it can be read. Thread-safe.
 */
record ImportSourceRequestHandler(Coordinator coordinator) {
  private static final int NONCE_BYTES = 16;

  /** Bounds the routing. A prefix alone may have 1024 bytes. */
  private static final int SOURCE_BYTES_MAX = 4096;

  private static final SecureRandom RANDOM = new SecureRandom();

  CompletableFuture<CoordinateReply> put(
      Coordinator.LeaderTerm leaderTerm, PutSourceRequest request) throws ErrorCodeException {
    ImportSource source = validated(request.getSource());
    String name = request.getFileSystem();
    return coordinator.read(
        tables -> {
          FileSystem fileSystem = tables.requireFileSystem(name);
          if (fileSystem.hasVolumeStorage()) {
            throw new ErrorCodeException(
                ErrorCode.EOPNOTSUPP,
                "cannot import into '" + name + "': " + ImportSources.NOT_ON_VOLUMES);
          }
          requireSupport(tables);
          requireOutsideFileSystems(tables, source);
          PutSource.Builder put =
              PutSource.newBuilder().setFileSystem(fileSystem.getId()).setSource(source);
          return coordinator.propose(
              leaderTerm,
              CoordinatorChange.newBuilder().setPutSource(put),
              outcome -> stored(outcome, name, source));
        });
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

  CompletableFuture<CoordinateReply> remove(
      Coordinator.LeaderTerm leaderTerm, RemoveSourceRequest request) {
    String name = request.getFileSystem();
    return coordinator.read(
        tables -> {
          RemoveSource.Builder remove =
              RemoveSource.newBuilder()
                  .setFileSystem(tables.requireFileSystem(name).getId())
                  .setSource(request.getSource());
          requireSupport(tables);
          return coordinator.change(
              leaderTerm,
              CoordinatorChange.newBuilder().setRemoveSource(remove),
              outcome -> coordinator.tables().noSuchFileSystem(name));
        });
  }

  /** Returns the source with its id and a new nonce. */
  private static ImportSource validated(ImportSource given) throws ErrorCodeException {
    ObjectStoreConfig store = given.getStore();
    try {
      S3Location.of(store);
    } catch (IllegalArgumentException e) {
      throw new ErrorCodeException(ErrorCode.BAD_OBJECT_STORE, String.valueOf(e.getMessage()));
    }
    if (given.getAnonymous() && (given.getInheritsKeys() || !store.getAccessKey().isEmpty())) {
      throw new ErrorCodeException(ErrorCode.BAD_OBJECT_STORE, "an anonymous source has no keys");
    }
    if (given.getSerializedSize() > SOURCE_BYTES_MAX) {
      throw new ErrorCodeException(
          ErrorCode.BAD_OBJECT_STORE,
          "the source's prefix, endpoint and keys exceed " + SOURCE_BYTES_MAX + " bytes");
    }
    byte[] nonce = new byte[NONCE_BYTES];
    RANDOM.nextBytes(nonce);
    return given.toBuilder()
        .setId(ImportSources.id(store.getEndpoint(), store.getBucket(), given.getPrefix()))
        .setNonce(ByteString.copyFrom(nonce))
        .build();
  }

  private static void requireSupport(CoordinatorTables tables) throws ErrorCodeException {
    ServerJoinLeaveHandler.requireAllReported(
        tables, ServerFeatures.IMPORTS, "files can be imported");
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

  /** Rejects a metaserver that could not keep the imported files of the cluster correct. */
  static void requireSupportedBy(ServerInfo server, CoordinatorTables tables)
      throws ErrorCodeException {
    if (server.getFeatures() < ServerFeatures.IMPORTS
        && tables.fileSystems().stream().anyMatch(one -> one.getSourcesCount() > 0)) {
      throw new ErrorCodeException(
          ErrorCode.NO_MEMBER,
          "the cluster has imported files, which the version of metaserver "
              + server.getId()
              + " does not support: upgrade it");
    }
  }
}
