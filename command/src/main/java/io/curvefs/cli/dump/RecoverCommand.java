package io.curvefs.cli.dump;

import io.curvefs.cli.dump.DumpLoader.DetachedFileSystem;
import io.curvefs.cli.fs.BucketAccessOptions;
import io.curvefs.cli.fs.BucketRequestOptions;
import io.curvefs.cli.fs.ObjectOwnershipClient;
import io.curvefs.cli.support.AdminClient;
import io.curvefs.cli.support.CommandTimeouts;
import io.curvefs.cli.support.InterruptibleRunner;
import io.curvefs.cli.support.JsonObject;
import io.curvefs.cli.support.JsonOutput;
import io.curvefs.cli.support.MetaServerRequestCommand;
import io.curvefs.cli.support.ServerVersions;
import io.curvefs.cli.support.TimeFormat;
import io.curvefs.localcluster.DirectoryTrees;
import io.curvefs.localcluster.ShutdownCloser;
import io.curvefs.metaserver.backup.BucketBackups;
import io.curvefs.metaserver.coordinator.ServerFeatures;
import io.curvefs.metaserver.store.RowStoreFailedException;
import io.curvefs.objectstore.BucketOwnership;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.S3Prefix;
import io.curvefs.objectstore.S3RequestOptions;
import io.curvefs.objectstore.s3.S3ConnectionLimits;
import io.curvefs.objectstore.s3.S3ObjectStore;
import io.curvefs.objectstore.s3.UploadChecksumDetector;
import io.curvefs.proto.BackupManifest;
import io.curvefs.proto.BucketOptions;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ObjectStoreConfig;
import io.curvefs.proto.Routing;
import io.curvefs.runtime.time.WallClock;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/**
 * Rebuilds a file system from a backup in its bucket. The old cluster is revoked only after the
 * backup has passed all checks, and the new one owns the objects only once it holds the backup's.
 */
@Command(
    name = "recover",
    description = {
      "Rebuild a file system from the backups in its bucket. Without NAME, list the file"
          + " systems and backups in the bucket.",
      "Needs only the bucket's keys and a running cluster, which may be new. Changes since"
          + " the backup are lost. An interrupted recovery can be run again. See"
          + " docs/operating/recover.md."
    })
public final class RecoverCommand extends MetaServerRequestCommand {
  @Parameters(
      index = "0",
      paramLabel = "s3://BUCKET",
      description = "The bucket. Append /UUID to search only one file system.")
  private String url;

  @Parameters(
      index = "1",
      arity = "0..1",
      paramLabel = "NAME",
      description = "Name or UUID of the file system to recover.")
  private @Nullable String fileSystem;

  @Mixin private BucketAccessOptions access;

  @Mixin private BucketRequestOptions headers;

  @Option(
      names = "--backup",
      paramLabel = "BACKUP",
      description = "A backup from the list. Default: the newest")
  private @Nullable String backupName;

  @Option(
      names = "--as",
      paramLabel = "NAME",
      description = "New name of the file system. Default: its old name")
  private @Nullable String newName;

  @Option(
      names = "--force",
      description = "Recover even if the old cluster is running. It loses the file system.")
  private boolean force;

  @Option(
      names = "--allow-missing",
      description = "Recover even if objects are missing; reading their data fails with EIO.")
  private boolean allowMissing;

  @Option(
      names = "--cache-cluster",
      paramLabel = "NAME",
      defaultValue = "",
      description = "Cache cluster for its mounts; see 'curvefs cachecluster'.")
  private String cacheCluster;

  @Option(
      names = "--dry-run",
      description = "Check the backup and its objects. Changes nothing, and needs no cluster.")
  private boolean dryRun;

  @Option(names = "--json", description = "Print JSON.")
  private boolean json;

  @Override
  public Integer call() throws IOException {
    S3Prefix place = S3Prefix.parse(url.contains("://") ? url : "s3://" + url);
    if (!place.prefix().isEmpty() && !ObjectKeys.isUuid(place.prefix().replace("/", ""))) {
      throw new IllegalArgumentException(
          "'%s' is not the UUID of a file system: use 'curvefs recover s3://%s [NAME]'"
              .formatted(place.prefix(), place.bucket()));
    }
    if (fileSystem == null
        && (backupName != null || newName != null || force || allowMissing || dryRun)) {
      throw new IllegalArgumentException("no file system given: add its name after " + url);
    }
    if (fileSystem != null && !dryRun) {
      access.requireUsableByCluster();
    }
    S3Location location =
        access.probe(place, headers.appliedTo(BucketOptions.getDefaultInstance()));
    BucketCatalog catalog;
    try (ObjectStore store = S3ObjectStore.open(location, S3ConnectionLimits.DEFAULTS)) {
      catalog = BucketCatalog.read(store, place);
    }
    if (fileSystem != null) {
      new Recovery(catalog.find(fileSystem), location).run();
    } else if (json) {
      JsonOutput.print(catalog.toJson());
    } else {
      System.out.println(catalog.toText());
    }
    return 0;
  }

  /** Rejects older metaservers before the load, which may take hours. */
  private static void requireHolds(Routing cluster) throws IOException {
    Set<Integer> missing = ServerVersions.without(cluster, ServerFeatures.FORMAT_7);
    if (!missing.isEmpty()) {
      throw new IOException(
          "recovery needs all metaservers to run this version: start or upgrade those with the ids "
              + missing);
    }
  }

  /** The recovery of one file system from one backup. */
  private final class Recovery {
    private final BucketCatalog.Entry entry;
    private final BucketCatalog.Backup chosen;
    private final BackupManifest manifest;
    private final String name;
    private final ObjectStoreConfig config;
    private final S3Location location;

    Recovery(BucketCatalog.Entry entry, S3Location location) throws IOException {
      this.entry = entry;
      this.chosen = entry.backup(backupName);
      this.manifest =
          Optional.ofNullable(chosen.manifest())
              .orElseThrow(() -> entry.unreadable(chosen, chosen.error()));
      this.name = newName == null ? entry.name() : newName;
      ObjectStoreConfig given =
          S3RequestOptions.withOptions(
              BucketAccessOptions.config(location).setVirtualHost(location.virtualHost()).build(),
              headers.appliedTo(manifest.getFileSystem().getObjectStore().getOptions()));
      this.config = dryRun ? given : UploadChecksumDetector.probedConfig(given, entry.uuid());
      this.location = dryRun ? location : S3Location.of(config); // a config has no profile
    }

    void run() throws IOException {
      Path scratch = Files.createTempDirectory("curvefs-recover-");
      try (ShutdownCloser cleanup = new ShutdownCloser()) {
        cleanup.add(() -> DirectoryTrees.remove(scratch));
        try (ObjectStore store = S3ObjectStore.open(location, S3ConnectionLimits.DEFAULTS);
            DumpSnapshotRowStore rows =
                new DumpSnapshotRowStore(
                    manifest.getFileSystem().getId(),
                    Files.createDirectory(scratch.resolve("rows")))) {
          if (dryRun) {
            DownloadedBackup backup = download(store, rows);
            printReport(
                backup,
                findIncompleteFiles(backup, store),
                backup.dump().header().sourcesWithoutKeys(config),
                false);
          } else {
            recover(store, rows);
          }
        }
      } catch (RowStoreFailedException e) {
        throw DumpCommand.scratchFailure(scratch, e);
      }
    }

    private void recover(ObjectStore store, DumpSnapshotRowStore rows) throws IOException {
      try (AdminClient client = connect()) {
        Routing cluster = ServerVersions.await(client, CommandTimeouts.SHORT_TIMEOUT);
        requireHolds(cluster);
        DumpLoader loader = new DumpLoader(RecoverCommand.this, client, name);
        DetachedFileSystem left = loader.findLeftover(entry.uuid(), null);
        BucketOwnership ownership =
            new BucketOwnership(store, entry.uuid(), cluster.getClusterUuid());
        BucketInUseCheck inUse = BucketInUseCheck.begin(ownership);
        if (!force) {
          inUse.awaitTimeout();
        }
        DownloadedBackup backup = download(store, rows);
        List<String> incompleteFiles = findIncompleteFiles(backup, store);
        backup.skipLaterIds(WallClock.SYSTEM);
        if (left != null) {
          loader.discard(left, json);
        }
        DetachedFileSystem loaded = loader.createAndLoad(backup.dump(), config, cacheCluster);
        backup.holdObjects(client, loaded.fileSystem());

        if (!force) {
          inUse.requireNoNewHeartbeat();
        }
        if (ownership.takeOver() && force) { // the old cluster may have deleted objects meanwhile
          InterruptibleRunner.sleepUntil(System.nanoTime() + BucketOwnership.LEASE.toNanos());
          incompleteFiles = findIncompleteFiles(backup, store);
        }
        backup.uploadInlineBlocks(store);
        ownership.renew();
        new ObjectOwnershipClient(client, name)
            .takeOwnership(loaded.bucket(), loaded.fileSystem(), config);
        List<DumpedSource> withoutKeys =
            loader.moveSources(backup.dump().header(), config, null, json);
        printReport(backup, incompleteFiles, withoutKeys, loader.backUp(backup.dump().header()));
      }
    }

    private DownloadedBackup download(ObjectStore store, DumpSnapshotRowStore rows)
        throws IOException {
      try {
        DownloadedBackup.download(
            new BucketBackups(store, entry.uuid()), chosen.listed(), manifest.getRows(), rows);
      } catch (IOException e) {
        throw entry.unreadable(chosen, String.valueOf(e.getMessage()));
      }
      return DownloadedBackup.check(manifest, rows);
    }

    private List<String> findIncompleteFiles(DownloadedBackup backup, ObjectStore store)
        throws IOException {
      return DumpLoader.findIncompleteFiles(backup.dump(), store, config, allowMissing);
    }

    private void printReport(
        DownloadedBackup backup,
        List<String> incompleteFiles,
        List<DumpedSource> withoutKeys,
        boolean isBackedUp) {
      CheckedDump dump = backup.dump();
      LoadReport report = new LoadReport(name, dump, incompleteFiles, withoutKeys);
      long trashed = backup.rows().trashedInodes();
      FileSystem settings = backup.settings();
      if (json) {
        JsonObject described = new JsonObject().with("backup", chosen.name());
        JsonOutput.print(
            report
                .addTo(DumpCommand.addTotals(described, name, dump.header(), dump.totals()))
                .with("trashed_inodes", trashed)
                .with("had_read_only_keys", settings.hasReadOnlyKeys())
                .with("backed_up", isBackedUp)
                .with("dry_run", dryRun));
        return;
      }
      System.out.printf(
          "backup %s has the state of %s, in the history %s%n",
          chosen.name(), TimeFormat.LOCAL.format(chosen.time()), chosen.history());
      report.print(dryRun ? "would recover" : "recovered");
      if (trashed > 0) {
        System.out.println("not recovered: " + trashed + " in the trash");
      }
      if (settings.hasReadOnlyKeys()) {
        System.out.printf(
            "the read-only keys were not saved; before creating read-only tokens, run 'curvefs fs"
                + " set %s --read-only-access-key KEY'%n",
            name);
      }
      if (cacheCluster.isEmpty() && !settings.getCacheCluster().isEmpty()) {
        System.out.printf(
            "it used cache cluster '%s': set that up again with 'curvefs cachecluster'%n",
            settings.getCacheCluster());
      }
    }
  }
}
