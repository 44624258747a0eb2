package io.curvefs.admin.dump;

import io.curvefs.admin.fs.BucketBackupClient;
import io.curvefs.admin.fs.ObjectOwnershipClient;
import io.curvefs.admin.fs.SourceMovePlan;
import io.curvefs.admin.fs.SourceRegistryClient;
import io.curvefs.admin.inspect.SourceCommandLines;
import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.support.CommandTimeouts;
import io.curvefs.cli.terminal.TerminalProgressBar;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.meta.usage.QuotaClient;
import io.curvefs.client.process.ShutdownCloser;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.metaserver.store.UnownedBucketMarker;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.CreateFsRequest;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FileSystemStatus;
import io.curvefs.proto.GetUsage;
import io.curvefs.proto.ImportSource;
import io.curvefs.proto.ObjectStoreConfig;
import io.curvefs.proto.QuotaUse;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.SetTrashRequest;
import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * The steps that {@code load} and {@code recover} share. They create a file system that does not
 * own its objects yet ({@link UnownedBucketMarker}), so a failure cannot delete any of them.
 *
 * @param name the name of the new file system
 */
public record DumpLoader(SessionOpener sessions, AdminClient client, String name) {
  /** The name under which the load's session appears in the list of mounts. */
  public static final String SESSION = "curvefs load";

  static final int INCOMPLETE_FILES_LISTED_MAX = 1000;

  /** Opens a session in the new file system. */
  @FunctionalInterface
  public interface SessionOpener {
    MetaClient open() throws IOException;
  }

  /** A file system in this cluster that has the dump's UUID and does not own its objects. */
  public record DetachedFileSystem(FileSystem fileSystem, UnownedBucketMarker bucket) {}

  /**
   * Finds a detached file system with the dump's UUID: the remains of an earlier load, one that is
   * being deleted, or the released original.
   *
   * @param release see {@link DumpHeader#release}
   * @throws IOException if another file system conflicts with the load
   */
  public @Nullable DetachedFileSystem findLeftover(String uuid, @Nullable String release)
      throws IOException {
    DetachedFileSystem left = null;
    for (FileSystemStatus status : client.fileSystems("", CommandTimeouts.SHORT_TIMEOUT)) {
      FileSystem other = status.getFileSystem();
      UnownedBucketMarker parked = UnownedBucketMarker.of(other);
      boolean hasName = other.getName().equals(name);
      if (!other.getUuid().equals(uuid)) {
        if (hasName) {
          throw new IOException("file system '" + name + "' already exists: choose another name");
        }
      } else if (parked == null) {
        throw new IOException(
            isBeingDeleted(other)
                ? ("file system '%s' is being deleted with its objects: wait until that is done,"
                        + " then load from a copy of the bucket with --copy")
                    .formatted(other.getName())
                : ("file system '%s' in this cluster owns these objects: use it, or replace it"
                        + " after 'curvefs fs delete %s --keep-objects'")
                    .formatted(other.getName(), other.getName()));
      } else if (parked.reason() == UnownedBucketMarker.Reason.LOADING || isBeingDeleted(other)) {
        left = new DetachedFileSystem(other, parked);
      } else if (parked.reason() == UnownedBucketMarker.Reason.REVOKED) {
        throw new IOException(parked.explain(other.getName()));
      } else if (hasName && parked.token().equals(release)) {
        // includes its access keys
        left =
            new DetachedFileSystem(
                client.route(name, CommandTimeouts.SHORT_TIMEOUT).getFileSystem(), parked);
      } else {
        throw new IOException(
            ("file system '%s' in this cluster has released these objects: load its last dump"
                    + " under that name, or first run 'curvefs fs delete %s', which keeps them")
                .formatted(other.getName(), other.getName()));
      }
    }
    return left;
  }

  public static boolean isBeingDeleted(FileSystem fileSystem) {
    return fileSystem.getState() == FileSystem.State.DELETING;
  }

  /**
   * Checks the bucket for the dump's objects, and returns the first paths of files with missing
   * objects.
   */
  public static List<String> findIncompleteFiles(
      Scheduler scheduler,
      CheckedDump dump,
      ObjectStore objects,
      ObjectStoreConfig store,
      boolean allowMissing)
      throws IOException {
    String uuid = dump.header().uuid();
    String marker = ObjectKeys.marker(uuid);
    if (objects.find(marker).isEmpty()) {
      throw new IOException(
          "bucket %s has no objects of file system '%s' (%s): specify the bucket that has them"
              .formatted(store.getBucket(), dump.header().name(), marker));
    }
    DumpObjectReferences needed = dump.objects();
    try (TerminalProgressBar bar = TerminalProgressBar.ofSteps("find", needed.count())) {
      needed.findIn(scheduler, objects, uuid, found -> bar.show(found, "objects"));
    }
    if (needed.missing() == 0) {
      return List.of();
    }
    Set<String> incompleteFiles = new LinkedHashSet<>();
    dump.read(
        entry -> {
          if (incompleteFiles.size() < INCOMPLETE_FILES_LISTED_MAX
              && entry instanceof DumpEntry.ExtentsEntry extents
              && needed.lacks(extents)) {
            incompleteFiles.add(FileNameCodec.of(entry.path()));
          }
        },
        inodes -> {});
    if (!allowMissing) {
      throw new IOException(
          ("bucket %s is missing %d of %d objects%s, the first in %s: restore them, use"
                  + " newer metadata, or pass --allow-missing; '--dry-run --allow-missing' only lists the"
                  + " affected files")
              .formatted(
                  store.getBucket(),
                  needed.missing(),
                  needed.count(),
                  needed.archivedRemark(),
                  incompleteFiles.iterator().next()));
    }
    return List.copyOf(incompleteFiles);
  }

  /** Deletes what {@link #findLeftover} found, and keeps its objects. */
  public void discard(DetachedFileSystem left, boolean quiet) throws IOException {
    if (!quiet) {
      System.out.println(
          "waiting until the remains of '" + left.fileSystem.getName() + "' are deleted");
    }
    new ObjectOwnershipClient(client, left.fileSystem.getName())
        .discard(left.bucket, left.fileSystem);
  }

  /** Creates the file system and all of its files. */
  public DetachedFileSystem createAndLoad(
      CheckedDump dump, ObjectStoreConfig store, String cacheCluster) throws IOException {
    UnownedBucketMarker parked =
        new ObjectOwnershipClient(client, name)
            .create(
                CreateFsRequest.newBuilder()
                    .setUuid(dump.header().uuid())
                    .setObjectStore(store)
                    .setCacheCluster(cacheCluster)
                    .setSliceSecondsMin(SliceIdReuseGuard.sliceSecondsMin(dump.objects()))
                    .setSmallWrites(dump.header().smallWrites())
                    .setUntrackedReads(dump.header().omitsReads(client.scheduler().now()))
                    .setBackupIntervalSeconds(dump.header().backupIntervalSeconds())
                    .setTrashSeconds(dump.header().trashSeconds()));
    // also closed on Ctrl-C, so the next load need not wait for it to expire
    try (ShutdownCloser session = new ShutdownCloser()) {
      MetaClient meta = session.add(sessions.open());
      FileSystem made = meta.fileSystem();
      if (!parked.equals(UnownedBucketMarker.of(made))) {
        throw new IOException("another load ran at the same time");
      }
      SliceIdReuseGuard.require(client, made, dump.objects());
      Integer retention = dump.header().writebackRetentionSeconds();
      if (retention != null) {
        client.callCoordinator(
            CoordinateRequest.newBuilder()
                .setSetWritebackRetention(
                    SetTrashRequest.newBuilder().setFileSystem(name).setSeconds(retention)),
            CommandTimeouts.LONG);
      }
      for (QuotaUse limit : dump.header().ownerQuotas()) {
        new QuotaClient(meta).setForOwner(limit.getOwner(), limit.getQuota());
      }
      for (DumpedSource source : dump.header().sources()) {
        SourceRegistryClient.restore(client, name, source.toSource());
      }
      try (TerminalProgressBar bar = TerminalProgressBar.ofSteps("load", dump.totals().inodes())) {
        DumpTreeImporter.load(dump, meta, inodes -> bar.show(inodes, "inodes"));
      }
      requireInodes(dump.totals().inodes());
      return new DetachedFileSystem(made, parked);
    } catch (IOException e) {
      throw new IOException(
          ("%s; '%s' is not loaded and no object was changed: load it again, or run"
                  + " 'curvefs fs delete %s'")
              .formatted(e.getMessage(), name, name),
          e);
    }
  }

  /**
   * Moves the sources at the dump's endpoint to that of the loaded file system, if their objects
   * are there. A failure is a warning, because the file system is complete.
   *
   * @param takenBack the dumped file system itself, which still has the keys of its sources
   * @return the sources whose keys must be given again
   */
  public List<DumpedSource> moveSources(
      DumpHeader header, ObjectStoreConfig store, @Nullable FileSystem takenBack, boolean quiet) {
    DumpHeader.DumpedBucket dumped = Objects.requireNonNull(header.bucket());
    ObjectStoreConfig from =
        ObjectStoreConfig.newBuilder()
            .setBucket(dumped.name())
            .setEndpoint(dumped.endpoint())
            .setRegion(dumped.region())
            .build();
    List<DumpedSource> withoutKeys =
        new ArrayList<>(takenBack == null ? header.sourcesWithoutKeys(store) : List.of());
    List<ImportSource> checkable =
        takenBack != null
            ? takenBack.getSourcesList()
            : header.sources().stream()
                .filter(source -> source.credentials() != DumpedSource.CredentialKind.KEYS)
                .map(DumpedSource::toSource)
                .map(DumpLoader::anonymousIfInherited)
                .toList();
    try {
      SourceMovePlan plan = SourceMovePlan.of(client, name, checkable, from, store);
      if (!plan.moves().isEmpty()) {
        SourceRegistryClient.move(client, name, plan.moves());
      }
      plan.moves().forEach(moved -> withoutKeys.removeIf(one -> one.id() == moved.getId()));
      plan.print(quiet);
    } catch (IOException e) {
      System.err.printf(
          "curvefs: warning: the import sources were not moved to the new endpoint: %s; see 'curvefs source list %s' and 'curvefs source set --new-endpoint'%n",
          e.getMessage(), name);
    }
    for (DumpedSource source : header.sources()) {
      boolean hasKeys =
          source.credentials() == DumpedSource.CredentialKind.KEYS
              || (source.credentials() == DumpedSource.CredentialKind.INHERITED
                  && !store.getAccessKey().isEmpty());
      if (!hasKeys) {
        SourceRegistryClient.warnIfLimitedToToken(
            FileSystem.newBuilder().setName(name).build(), source.toSource());
      }
    }
    for (DumpedSource source : withoutKeys) {
      if (source.credentials() == DumpedSource.CredentialKind.KEYS
          && SourceMovePlan.isAffected(source.toSource(), from, store)) {
        System.err.printf(
            "curvefs: warning: a source stays at the old endpoint, because it cannot be checked without its keys. To move it, run:%n  %s --access-key KEY%n",
            SourceCommandLines.move(name, source.toSource(), store.getEndpoint()));
      }
    }
    return withoutKeys;
  }

  /**
   * Takes the first backup, which also shows that the metaservers can reach the bucket. A failure
   * is a warning, because the file system is complete.
   */
  public boolean backUp(DumpHeader header) {
    try {
      BucketBackupClient.keepThisState(client, name, header.time());
      return true;
    } catch (IOException e) {
      System.err.printf(
          "curvefs: warning: the first backup failed: %s; then run 'curvefs fs backup %s --keep-this-state'%n",
          e.getMessage(), name);
      return false;
    }
  }

  /** A dump lacks the inherited keys, and no other credentials are meant for the old endpoint. */
  private static ImportSource anonymousIfInherited(ImportSource source) {
    return source.getInheritsKeys() ? source.toBuilder().setAnonymous(true).build() : source;
  }

  private void requireInodes(long wanted) throws IOException {
    ReadRequest.Builder usage = ReadRequest.newBuilder().setGetUsage(GetUsage.getDefaultInstance());
    long found =
        client
            .readAll(client.route(name, CommandTimeouts.SHORT_TIMEOUT), usage, CommandTimeouts.LONG)
            .values()
            .stream()
            .mapToLong(ReadReply::getUsedInodes)
            .sum();
    if (found != wanted) {
      throw new IOException("it has %d inodes, but the dump has %d".formatted(found, wanted));
    }
  }
}
