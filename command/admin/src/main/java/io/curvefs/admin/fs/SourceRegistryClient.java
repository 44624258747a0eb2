package io.curvefs.admin.fs;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.admin.inspect.SessionlessFileSystemReader;
import io.curvefs.admin.inspect.SourceCommandLines;
import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.support.CommandTimeouts;
import io.curvefs.admin.support.SettingsWait;
import io.curvefs.client.inspect.UncachedInodeReader;
import io.curvefs.objectstore.S3Prefix;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ImportSource;
import io.curvefs.proto.MoveSourcesRequest;
import io.curvefs.proto.PutSourceRequest;
import io.curvefs.proto.RemoveSourceRequest;
import io.curvefs.proto.Routing;
import io.curvefs.proto.ScanChunks;
import io.curvefs.proto.ScannedChunk;
import io.curvefs.proto.SourceUsers;
import io.curvefs.runtime.auth.AccessToken;
import io.curvefs.slice.ImportSources;
import java.io.IOException;
import java.util.List;
import java.util.function.LongConsumer;
import org.jspecify.annotations.Nullable;

/** Registers, moves and removes the import sources of a file system. Changes need a write token. */
public final class SourceRegistryClient {
  private SourceRegistryClient() {}

  /** Rejects a file system that cannot have imported files, with the reason. */
  public static void requireBucket(Routing latest) throws IOException {
    String failure = "cannot import into '" + latest.getFileSystem().getName() + "': ";
    if (latest.getFileSystem().hasVolumeStorage()) {
      throw new IOException(failure + ImportSources.NOT_ON_VOLUMES);
    }
  }

  /**
   * Registers a source, or replaces how it is accessed. Idempotent.
   *
   * @return the source as stored, with its id and nonce
   */
  @CanIgnoreReturnValue
  public static ImportSource put(AdminClient client, String fileSystem, ImportSource source)
      throws IOException {
    PutSourceRequest.Builder put =
        PutSourceRequest.newBuilder()
            .setKnowsMovedSources(true)
            .setFileSystem(fileSystem)
            .setSource(source);
    return client.callCoordinator(CoordinateRequest.newBuilder().setPutSource(put)).getSource();
  }

  /** Like {@link #put}, and replaces who may import from the source. Needs an admin token. */
  public static ImportSource put(
      AdminClient client, String fileSystem, ImportSource source, SourceUsers users)
      throws IOException {
    PutSourceRequest.Builder put =
        PutSourceRequest.newBuilder()
            .setKnowsMovedSources(true)
            .setFileSystem(fileSystem)
            .setSource(source)
            .setUsers(users);
    return client.callCoordinator(CoordinateRequest.newBuilder().setPutSource(put)).getSource();
  }

  /** Warns if mounts with other tokens will not read the source. */
  public static void warnIfLimitedToToken(FileSystem fileSystem, ImportSource source) {
    if (ImportSources.isLimitedToToken(fileSystem, source)) {
      System.err.printf(
          "curvefs: warning: only mounts with token %s use their host's AWS credentials for this source. For all mounts, an admin runs:%n  %s%n",
          AccessToken.idText(source.getToken()),
          SourceCommandLines.register(fileSystem.getName(), source));
    }
  }

  /** Registers a source of a dump under the id that its extents refer to. Idempotent. */
  public static void restore(AdminClient client, String fileSystem, ImportSource source)
      throws IOException {
    PutSourceRequest.Builder put =
        PutSourceRequest.newBuilder()
            .setKnowsMovedSources(true)
            .setFileSystem(fileSystem)
            .setSource(source)
            .setRestores(ImportSources.needsStoredId(source));
    if (source.hasUsers()) {
      put.setUsers(source.getUsers());
    }
    client.callCoordinator(CoordinateRequest.newBuilder().setPutSource(put));
  }

  /** Gives registered sources their new locations and credentials, in one step. Idempotent. */
  public static void move(AdminClient client, String fileSystem, List<ImportSource> targets)
      throws IOException {
    MoveSourcesRequest.Builder move =
        MoveSourcesRequest.newBuilder().setFileSystem(fileSystem).addAllSources(targets);
    client.callCoordinator(CoordinateRequest.newBuilder().setMoveSources(move));
  }

  /**
   * Returns the sources with this URL, which all have one location.
   *
   * @param endpoint null for any
   */
  public static List<ImportSource> find(
      FileSystem fileSystem, S3Prefix url, @Nullable String endpoint) throws IOException {
    List<ImportSource> found = matching(fileSystem, url, endpoint);
    if (found.isEmpty()) {
      throw noSuchSource(fileSystem, url, endpoint);
    }
    if (!found.stream().allMatch(source -> ImportSources.haveSameLocation(source, found.get(0)))) {
      throw ambiguous(url);
    }
    return found;
  }

  /** Like {@link #find}, but the result may be empty or have several locations. */
  public static List<ImportSource> matching(
      FileSystem fileSystem, S3Prefix url, @Nullable String endpoint) {
    return fileSystem.getSourcesList().stream()
        .filter(source -> ImportSources.url(source).equals(url.toString()))
        .filter(
            source ->
                endpoint == null
                    || ImportSources.isSameEndpoint(endpoint, source.getStore().getEndpoint()))
        .toList();
  }

  /**
   * Removes sources, after reading all chunks of the file system to check that none refers to them.
   *
   * @param fileSystem from {@link AdminClient#route}
   * @param progress receives the number of chunks read so far
   */
  public static void remove(
      AdminClient client, FileSystem fileSystem, List<ImportSource> sources, LongConsumer progress)
      throws IOException {
    UncachedInodeReader reads =
        new UncachedInodeReader(new SessionlessFileSystemReader(client, fileSystem.getName()));
    for (ImportSource source : sources) {
      requireNoReferences(reads, source, progress);
    }
    for (ImportSource source : sources) {
      removeUnused(client, fileSystem, source);
    }
    new SettingsWait(client).forServersAndMounts(fileSystem.getName());
  }

  private static void requireNoReferences(
      UncachedInodeReader reads, ImportSource source, LongConsumer progress) throws IOException {
    long[] rows = {0};
    reads.scan(
        ScanChunks.newBuilder().setSource(source.getId()),
        page -> {
          for (ScannedChunk chunk : page.getScannedList()) {
            requireUnused(reads.fileSystem(), source, chunk);
          }
          rows[0] += page.getRowsScanned();
          progress.accept(rows[0]);
        });
  }

  /** Removes a source to which no file can refer, without waiting for mounts. Idempotent. */
  public static void removeUnused(AdminClient client, FileSystem fileSystem, ImportSource source)
      throws IOException {
    RemoveSourceRequest.Builder remove =
        RemoveSourceRequest.newBuilder()
            .setFileSystem(fileSystem.getName())
            .setSource(source.getId());
    client.callCoordinator(
        CoordinateRequest.newBuilder().setRemoveSource(remove), CommandTimeouts.SHORT_TIMEOUT);
  }

  private static void requireUnused(FileSystem fileSystem, ImportSource source, ScannedChunk chunk)
      throws IOException {
    String remedy =
        switch (chunk.getHolder()) {
          case DELETED -> "";
          case TRASHED -> "it is in the trash; see 'curvefs trash empty'";
          case ORPHAN -> "it is deleted, but may still be open; try again after it is closed";
          case NAMED, UNRECOGNIZED ->
              "delete the imported files, or copy them with 'curvefs compact --materialize'";
        };
    if (!remedy.isEmpty()) {
      throw new IOException(
          "inode %d of '%s' still refers to %s: %s"
              .formatted(
                  chunk.getInode(), fileSystem.getName(), ImportSources.url(source), remedy));
    }
  }

  public static IOException noSuchSource(
      FileSystem fileSystem, S3Prefix url, @Nullable String endpoint) {
    return new IOException(
        "'%1$s' has no source %2$s%3$s: see 'curvefs source list %1$s'"
            .formatted(fileSystem.getName(), url, endpoint == null ? "" : " at that endpoint"));
  }

  public static IllegalArgumentException ambiguous(S3Prefix url) {
    return new IllegalArgumentException(
        url + " is registered at several endpoints: choose one with --endpoint");
  }
}
