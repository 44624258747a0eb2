package io.curvefs.metaserver.coordinator.filesystem;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.metaserver.coordinator.leader.Coordinator;
import io.curvefs.metaserver.coordinator.leader.Coordinator.LeaderTerm;
import io.curvefs.metaserver.coordinator.leader.JobStepRunner;
import io.curvefs.metaserver.coordinator.table.CoordinatorTables;
import io.curvefs.metaserver.coordinator.table.ObjectStoreChanges;
import io.curvefs.metaserver.coordinator.table.ReadOnlyKeyChanges;
import io.curvefs.metaserver.store.UnownedBucketMarker;
import io.curvefs.objectstore.S3RequestOptions;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinatorChange;
import io.curvefs.proto.CoordinatorOutcome;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ImportSource;
import io.curvefs.proto.ObjectStoreConfig;
import io.curvefs.proto.Session;
import io.curvefs.proto.SetBucketKeysRequest;
import io.curvefs.proto.SetBucketRequest;
import io.curvefs.proto.SetObjectStore;
import io.curvefs.proto.SetReadOnlyKeysRequest;
import java.io.IOException;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Handles the requests that change a file system's bucket, its keys or the ownership of its
 * objects. They run on the thread of {@link CoordinatorJobRunner}, so they never overlap each other
 * or a step of a deletion. Non-blocking. Thread-safe.
 */
public final class BucketRequestHandler {
  private static final Logger log = LoggerFactory.getLogger(BucketRequestHandler.class);

  private final Coordinator coordinator;
  private final CoordinatorJobRunner jobs;
  private final JobStepRunner steps;
  private final CoordinatorBucketClient buckets;

  public BucketRequestHandler(Coordinator coordinator, CoordinatorJobRunner jobs) {
    this.coordinator = coordinator;
    this.jobs = jobs;
    this.steps = jobs.steps();
    this.buckets = jobs.buckets();
  }

  /** Changes a file system's bucket credentials after verifying that they work. */
  public CompletableFuture<CoordinateReply> setKeys(
      LeaderTerm leaderTerm, SetBucketKeysRequest request, StorageKeyGuard keys) {
    ObjectStoreUpdate next =
        fileSystem -> {
          FileSystem.Builder changed = fileSystem.toBuilder();
          changed
              .getObjectStoreBuilder()
              .setAccessKey(request.getAccessKey())
              .setSecretKey(request.getSecretKey());
          return buckets.claim(changed.build());
        };
    return jobs.runDeduplicated(
        request, () -> setObjectStore(leaderTerm, request.getFileSystem(), next, List.of(), keys));
  }

  /** Sets or removes the keys for read-only tokens, after verifying that new ones only read. */
  public CompletableFuture<CoordinateReply> setReadOnlyKeys(
      LeaderTerm leaderTerm, SetReadOnlyKeysRequest request, StorageKeyGuard keys) {
    return jobs.runDeduplicated(request, () -> changeReadOnlyKeys(leaderTerm, request, keys));
  }

  private void changeReadOnlyKeys(
      LeaderTerm leaderTerm, SetReadOnlyKeysRequest request, StorageKeyGuard keys)
      throws IOException {
    CoordinatorTables tables = jobs.readTables();
    FileSystem fileSystem = tables.requireFileSystem(request.getFileSystem());
    if (!request.hasKeys() && !fileSystem.hasReadOnlyKeys()) {
      return; // nothing to remove
    }
    CoordinatorChange.Builder change = ReadOnlyKeyChanges.validated(request, fileSystem);
    ReadOnlyKeyChanges.verify(buckets::verifyReadable, fileSystem, request.getKeys());
    keys.requireSafe(
        tables, ReadOnlyKeyChanges.after(change.getSetReadOnlyKeys(), fileSystem).build());
    if (steps.propose(leaderTerm, change).getKind() != CoordinatorOutcome.Kind.DONE) {
      throw coordinator.tables().noSuchFileSystem(fileSystem.getName());
    }
  }

  /**
   * Changes a file system's bucket configuration after verifying that its objects are there. If the
   * bucket name is the text of a {@link UnownedBucketMarker}, the file system releases its objects.
   * If the file system is identified by the address of one, it takes ownership of them again.
   */
  public CompletableFuture<CoordinateReply> setBucket(
      LeaderTerm leaderTerm, SetBucketRequest request, StorageKeyGuard keys) {
    UnownedBucketMarker parked = UnownedBucketMarker.parse(request.getBucket());
    if (parked != null) {
      return jobs.runDeduplicated(
          request, () -> release(leaderTerm, request.getFileSystem(), parked));
    }
    ObjectStoreUpdate next =
        fileSystem -> {
          ObjectStoreConfig changed = changed(fileSystem.getObjectStore(), request);
          SiteRequestHandler.requireNoEndpointsIfMoved(fileSystem, changed);
          return UnownedBucketMarker.of(fileSystem) == null
              ? buckets.verifyNewLocation(fileSystem, changed)
              : changed;
        };
    return jobs.runDeduplicated(
        request,
        () ->
            setObjectStore(
                leaderTerm, request.getFileSystem(), next, request.getMovedSourcesList(), keys));
  }

  /** Releases a file system's objects without contacting the bucket, which may be unavailable. */
  private void release(LeaderTerm leaderTerm, String name, UnownedBucketMarker parked)
      throws IOException {
    CoordinatorTables tables = jobs.readTables();
    FileSystem fileSystem = tables.requireFileSystem(name);
    ObjectStoreConfig store = fileSystem.getObjectStore();
    if (parked.equals(UnownedBucketMarker.of(fileSystem))) {
      return; // retried request
    }
    requireActive(fileSystem);
    if (!store.getBucket().equals(parked.bucket())) {
      throw new ErrorCodeException(
          ErrorCode.WRONG_STATE,
          "file system '" + name + "' does not own objects in bucket " + parked.bucket());
    }
    List<Session> sessions = tables.sessionsOf(fileSystem.getId());
    if (sessions.isEmpty()) {
      propose(
          leaderTerm, fileSystem, store.toBuilder().setBucket(parked.text()).build(), List.of());
      sessions = coordinator.tables().sessionsOf(fileSystem.getId());
      if (sessions.isEmpty()) {
        log.info("file system '{}' has released its objects", name);
        return;
      }
      propose(leaderTerm, fileSystem, store, List.of()); // roll back: a mount has opened a session
    }
    throw FileSystemRequestHandler.mounted(coordinator, name, sessions);
  }

  private static void requireActive(FileSystem fileSystem) throws ErrorCodeException {
    if (fileSystem.getState() != FileSystem.State.ACTIVE) {
      throw new ErrorCodeException(
          ErrorCode.WRONG_STATE,
          "file system '" + fileSystem.getName() + "' is being created or deleted");
    }
  }

  private static ObjectStoreConfig changed(ObjectStoreConfig now, SetBucketRequest request) {
    ObjectStoreConfig.Builder next =
        ObjectStoreConfig.newBuilder()
            .setBucket(request.hasBucket() ? request.getBucket() : now.getBucket())
            .setEndpoint(request.hasEndpoint() ? request.getEndpoint() : now.getEndpoint())
            .setRegion(request.hasRegion() ? request.getRegion() : now.getRegion())
            .setAccessKey(request.hasAccessKey() ? request.getAccessKey() : now.getAccessKey())
            .setSecretKey(request.hasSecretKey() ? request.getSecretKey() : now.getSecretKey())
            .setBatchDeleteError(request.getBatchDeleteError())
            .setUploadChecksum(
                request.hasUploadChecksum()
                    ? request.getUploadChecksum()
                    : now.getUploadChecksum());
    if (request.hasVirtualHost()) {
      next.setVirtualHost(request.getVirtualHost());
    }
    return S3RequestOptions.withOptions(
        next.build(), request.hasOptions() ? request.getOptions() : now.getOptions());
  }

  private void setObjectStore(
      LeaderTerm leaderTerm,
      String address,
      ObjectStoreUpdate next,
      List<ImportSource> movedSources,
      StorageKeyGuard keys)
      throws IOException {
    CoordinatorTables tables = jobs.readTables();
    FileSystem fileSystem = FileSystemRequestHandler.addressed(tables, address);
    if (fileSystem.hasVolumeStorage()) {
      throw new ErrorCodeException(
          ErrorCode.BAD_REQUEST,
          "file system '" + fileSystem.getName() + "' is on volumes and has no bucket");
    }
    UnownedBucketMarker parked = UnownedBucketMarker.of(fileSystem);
    if (parked != null) {
      requireActive(fileSystem); // otherwise its ongoing deletion would delete the objects
      if (address.equals(fileSystem.getName())) {
        throw new ErrorCodeException(ErrorCode.WRONG_STATE, parked.explain(address));
      }
    }
    ObjectStoreConfig store = ObjectStoreUpdate.checked(next, fileSystem);
    ReadOnlyKeyChanges.requireDistinct(fileSystem.getReadOnlyKeys(), store);
    keys.requireSafe(tables, ObjectStoreChanges.after(fileSystem, store, movedSources).build());
    propose(leaderTerm, fileSystem, store, movedSources);
  }

  private void propose(
      LeaderTerm leaderTerm,
      FileSystem fileSystem,
      ObjectStoreConfig store,
      List<ImportSource> movedSources)
      throws IOException {
    CoordinatorChange.Builder change =
        CoordinatorChange.newBuilder()
            .setSetObjectStore(
                SetObjectStore.newBuilder()
                    .setFileSystem(fileSystem.getId())
                    .setObjectStore(store)
                    .addAllMovedSources(movedSources));
    ImportSourceRequestHandler.validateMove(fileSystem, movedSources, coordinator.tables());
    CoordinatorOutcome outcome = steps.propose(leaderTerm, change);
    if (outcome.getKind() != CoordinatorOutcome.Kind.DONE) {
      throw coordinator.tables().noSuchFileSystem(fileSystem.getName());
    }
  }
}
