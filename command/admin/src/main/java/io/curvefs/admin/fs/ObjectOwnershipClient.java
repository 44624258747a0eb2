package io.curvefs.admin.fs;

import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.support.CommandTimeouts;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.metaserver.store.UnownedBucketMarker;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.CreateFsRequest;
import io.curvefs.proto.DeleteFsRequest;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FileSystemStatus;
import io.curvefs.proto.ObjectStoreConfig;
import io.curvefs.proto.SetBucketRequest;
import java.io.IOException;
import java.time.Duration;
import org.jspecify.annotations.Nullable;

/** Sends the requests by which a file system releases or takes ownership of its objects. */
public final class ObjectOwnershipClient {
  private static final Duration POLL_INTERVAL = Duration.ofMillis(200);

  /** Longer than it takes the session of a killed command to expire. */
  private static final Duration SESSION_END_MAX = Duration.ofSeconds(40);

  private static final Duration DELETION_MAX = Duration.ofMinutes(10);

  private final AdminClient client;
  private final String name;

  public ObjectOwnershipClient(AdminClient client, String name) {
    this.client = client;
    this.name = name;
  }

  /** Releases ownership of the objects. Rejected while the file system is mounted. */
  public UnownedBucketMarker release(FileSystem fileSystem) throws IOException {
    if (fileSystem.hasVolumeStorage()) {
      throw new IOException(
          ("file system '%s' is on volumes and has no objects: migrate it with 'curvefs"
                  + " backup' and 'curvefs restore'")
              .formatted(name));
    }
    UnownedBucketMarker parked =
        UnownedBucketMarker.withNewToken(
            UnownedBucketMarker.Reason.RELEASED,
            fileSystem.getObjectStore().getBucket(),
            client.scheduler().random());
    client.callCoordinator(
        CoordinateRequest.newBuilder()
            .setSetBucket(
                SetBucketRequest.newBuilder().setFileSystem(name).setBucket(parked.text())),
        CommandTimeouts.LONG);
    return parked;
  }

  /**
   * Creates an empty file system for objects that are already in the bucket, without owning them.
   */
  public UnownedBucketMarker create(CreateFsRequest.Builder request) throws IOException {
    UnownedBucketMarker parked =
        UnownedBucketMarker.withNewToken(
            UnownedBucketMarker.Reason.LOADING,
            request.getObjectStore().getBucket(),
            client.scheduler().random());
    request.setName(name).getObjectStoreBuilder().setBucket(parked.text());
    client.callCoordinator(
        CoordinateRequest.newBuilder().setCreateFs(request), CommandTimeouts.LONG);
    warnAboutIgnoredSettings(client, request.build());
    return parked;
  }

  /**
   * Takes ownership. The file system can then be mounted, and deletes objects that its files no
   * longer reference.
   */
  public void takeOwnership(
      UnownedBucketMarker parked, FileSystem fileSystem, ObjectStoreConfig store)
      throws IOException {
    SetBucketRequest.Builder request =
        SetBucketRequest.newBuilder()
            .setFileSystem(parked.address(name))
            .setBucket(store.getBucket())
            .setEndpoint(store.getEndpoint())
            .setRegion(store.getRegion())
            .setAccessKey(store.getAccessKey())
            .setSecretKey(store.getSecretKey())
            .setVirtualHost(store.getVirtualHost())
            .setOptions(store.getOptions())
            .setUploadChecksum(store.getUploadChecksum())
            .setBatchDeleteError(store.getBatchDeleteError());
    try {
      client.callCoordinator(
          CoordinateRequest.newBuilder().setSetBucket(request), CommandTimeouts.LONG);
    } catch (ErrorCodeException e) {
      FileSystemStatus now =
          e.errorCode() == ErrorCode.WRONG_STATE ? find(fileSystem.getId()) : null;
      if (now == null || UnownedBucketMarker.of(now.getFileSystem()) != null) {
        throw e;
      }
      // The request had succeeded, and was retried because the response was lost.
    }
  }

  /**
   * Deletes the file system only if it is still detached with this marker, so its objects are never
   * deleted.
   */
  public void delete(UnownedBucketMarker parked) throws IOException {
    client.callCoordinator(
        CoordinateRequest.newBuilder()
            .setDeleteFs(DeleteFsRequest.newBuilder().setName(parked.address(name))),
        CommandTimeouts.LONG);
  }

  /**
   * Like {@link #delete}, but first waits for all sessions to end, and returns once the file system
   * is gone.
   */
  public void discard(UnownedBucketMarker parked, FileSystem fileSystem) throws IOException {
    long begun = client.scheduler().nanoTime();
    for (FileSystemStatus left = find(fileSystem.getId());
        left != null;
        left = find(fileSystem.getId())) {
      Duration waited = Duration.ofNanos(client.scheduler().nanoTime() - begun);
      if (left.getSessionsCount() > 0) {
        if (waited.compareTo(SESSION_END_MAX) > 0) {
          throw new IOException(
              "'%s' is in use by '%s' on %s: wait until that has finished"
                  .formatted(
                      name, left.getSessions(0).getMountPoint(), left.getSessions(0).getHost()));
        }
      } else if (left.getFileSystem().getState() == FileSystem.State.ACTIVE) {
        delete(parked);
      } else if (waited.compareTo(DELETION_MAX) > 0) {
        throw new IOException(
            "'"
                + name
                + "' is still being deleted: try again when 'curvefs fs list' no longer shows it");
      }
      client.pause(POLL_INTERVAL);
    }
  }

  private @Nullable FileSystemStatus find(int id) throws IOException {
    return client.fileSystems("", CommandTimeouts.SHORT_TIMEOUT).stream()
        .filter(status -> status.getFileSystem().getId() == id)
        .findAny()
        .orElse(null);
  }

  /** Warns about the requested settings that a new file system did not get. */
  public static void warnAboutIgnoredSettings(AdminClient client, CreateFsRequest request)
      throws IOException {
    String name = request.getName();
    if (request.getSmallWrites()
        && request.getObjectStore().getOptions().getSse().isEmpty()
        && !client.route(name, CommandTimeouts.LONG).getFileSystem().hasSmallWrites()) {
      System.err.println(
          "curvefs: small writes are off, because a metaserver is older or has not started yet:"
              + " once all run this version, run 'curvefs fs set "
              + name
              + " --small-writes on'");
    }
    BucketBackupClient.warnAboutInterval(client, name, request.getBackupIntervalSeconds());
  }
}
