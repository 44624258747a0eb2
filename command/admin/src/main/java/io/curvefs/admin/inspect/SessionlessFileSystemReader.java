package io.curvefs.admin.inspect;

import io.curvefs.admin.support.AdminClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.s3.S3ConnectionLimits;
import io.curvefs.objectstore.s3.S3ObjectStore;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FileSystemStatus;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.Routing;
import io.curvefs.proto.Session;
import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/** Read access to one file system's metadata, for commands that have no session. Thread-safe. */
public final class SessionlessFileSystemReader implements FileSystemMetadataClient {
  private final AdminClient client;
  private final String name;
  private volatile Routing routing;

  /** Looks up the file system. The caller retains ownership of the client. */
  public SessionlessFileSystemReader(AdminClient client, String name) throws IOException {
    if (name.isEmpty()) {
      throw new IllegalArgumentException("NAME is empty: 'curvefs fs list' shows the file systems");
    }
    this.client = client;
    this.name = name;
    this.routing = client.route(name, AdminClient.DEFAULT_TIMEOUT);
  }

  @Override
  public Scheduler scheduler() {
    return Scheduler.SYSTEM;
  }

  @Override
  public Routing routing() {
    return routing;
  }

  @Override
  public Routing latestRouting() throws IOException {
    Routing latest = client.route(name, AdminClient.DEFAULT_TIMEOUT);
    requireSame(latest.getFileSystem());
    routing = latest;
    return latest;
  }

  private void requireSame(FileSystem latest) throws IOException {
    if (!latest.getUuid().equals(routing.getFileSystem().getUuid())) {
      throw new IOException(
          "file system '"
              + name
              + "' was deleted and re-created while this command ran: try again");
    }
  }

  @Override
  public List<Session> sessions() throws IOException {
    FileSystemStatus status = client.fileSystems(name, AdminClient.DEFAULT_TIMEOUT).get(0);
    requireSame(status.getFileSystem());
    return status.getSessionsList();
  }

  @Override
  public CompletableFuture<ReadReply> read(int group, ReadRequest.Builder request) {
    // These commands copy no files, so a pending mark must not fail them.
    return client.read(
        group, routing.getFileSystem(), request.setKnowsPending(true), AdminClient.DEFAULT_TIMEOUT);
  }

  /**
   * Rejects a modifying command if its token is read-only, because the bucket credentials may allow
   * more than the token does.
   *
   * @param own this command's session; null if the command changes nothing
   */
  public void requireWriteAccess(@Nullable MetaClient own) throws IOException {
    if (own == null) {
      return;
    }
    int id = own.session().value();
    if (sessions().stream().anyMatch(session -> session.getId() == id && session.getReadOnly())) {
      throw new IOException(
          "the token is read-only for '" + name + "': pass one with write access in --token-file");
    }
  }

  /**
   * Opens the file system's bucket.
   *
   * @param instead advice for the error message if the file system is on volumes
   */
  public ObjectStore openBucket(String instead) throws IOException {
    if (routing.getFileSystem().hasVolumeStorage()) {
      throw new IOException(
          "file system '" + name + "' is on volumes and has no objects: " + instead);
    }
    return S3ObjectStore.open(
        S3Location.of(routing.getFileSystem().getObjectStore()), S3ConnectionLimits.DEFAULTS);
  }
}
