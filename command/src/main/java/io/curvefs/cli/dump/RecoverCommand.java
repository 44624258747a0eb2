package io.curvefs.cli.dump;

import io.curvefs.admin.dump.BucketCatalog;
import io.curvefs.admin.dump.BucketRecovery;
import io.curvefs.admin.dump.CheckedDump;
import io.curvefs.admin.dump.DownloadedBackup;
import io.curvefs.admin.dump.DumpLoader;
import io.curvefs.admin.dump.DumpSnapshotRowStore;
import io.curvefs.admin.dump.DumpTotals;
import io.curvefs.admin.dump.DumpedImports;
import io.curvefs.admin.dump.FormerBucket;
import io.curvefs.admin.dump.LoadReport;
import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.support.JsonObject;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.admin.support.TimeFormat;
import io.curvefs.cli.fs.BucketAccessOptions;
import io.curvefs.cli.fs.BucketRequestOptions;
import io.curvefs.cli.support.MetaServerRequestCommand;
import io.curvefs.cli.support.ShareKeysOption;
import io.curvefs.client.process.ShutdownCloser;
import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.metaserver.store.RowStoreFailedException;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.S3Prefix;
import io.curvefs.objectstore.S3RequestOptions;
import io.curvefs.objectstore.s3.BucketFeatureDetector;
import io.curvefs.objectstore.s3.S3ConnectionLimits;
import io.curvefs.objectstore.s3.S3ObjectStore;
import io.curvefs.proto.BackupManifest;
import io.curvefs.proto.BucketOptions;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ObjectStoreConfig;
import io.curvefs.proto.Site;
import io.curvefs.runtime.io.DirectoryTrees;
import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Lists the backups in a bucket, or runs a {@link BucketRecovery} and reports on it. */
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

  @Mixin private ShareKeysOption shareKeys;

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
      names = "--no-replication",
      description =
          "Confirm that nothing replicates or syncs into this bucket. Needed if it may be a copy of"
              + " the bucket that the old cluster used.")
  private boolean noReplication;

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
      description =
          "Check the backup, its objects and its imported files. Changes nothing, and needs no"
              + " cluster.")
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
        && (backupName != null
            || newName != null
            || force
            || noReplication
            || allowMissing
            || dryRun)) {
      throw new IllegalArgumentException("no file system given: add its name after " + url);
    }
    if (fileSystem != null && !dryRun) {
      access.requireUsableByCluster();
    }
    S3Location location =
        access.probe(place, headers.appliedTo(BucketOptions.getDefaultInstance()));
    BucketCatalog catalog;
    try (ObjectStore store = S3ObjectStore.open(location, S3ConnectionLimits.DEFAULTS)) {
      catalog = BucketCatalog.read(Scheduler.SYSTEM, store, place);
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
      this.manifest = entry.manifestOf(chosen);
      this.name = newName == null ? entry.name() : newName;
      ObjectStoreConfig given =
          S3RequestOptions.withOptions(
              BucketAccessOptions.config(location).setVirtualHost(location.virtualHost()).build(),
              headers.appliedTo(manifest.getFileSystem().getObjectStore().getOptions()));
      this.config = dryRun ? given : BucketFeatureDetector.probedConfig(given, entry.uuid());
      // A config has no profile.
      this.location = dryRun ? location.withClientOf(config) : S3Location.of(config);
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
          if (!noReplication) {
            requireOriginalBucket(store);
          }
          BucketRecovery.Options options =
              new BucketRecovery.Options(cacheCluster, force, allowMissing, json);
          BucketRecovery recovery =
              new BucketRecovery(Scheduler.SYSTEM, store, config, entry, chosen, rows, options);
          if (dryRun) {
            printReport(recovery.dryRun());
          } else {
            try (AdminClient client = shareKeys.appliedTo(connect())) {
              printReport(
                  recovery.run(
                      new DumpLoader(() -> connect(name, DumpLoader.SESSION), client, name)));
              BucketRequestOptions.warnAboutBatchDeletion(name, config);
            }
          }
        }
      } catch (RowStoreFailedException e) {
        throw DumpSnapshotRowStore.scratchFailure(scratch, e);
      }
    }

    /** A revocation in a copy does not stop the old cluster, whose deletions may be replicated. */
    private void requireOriginalBucket(ObjectStore store) throws IOException {
      FormerBucket former = FormerBucket.of(entry, chosen);
      String problem =
          former.replicationRisk()
              + ": stop those for good, then pass --no-replication. Also pass it if the bucket has"
              + " only moved";
      if (dryRun) {
        if (!former.isNamedBy(config)) { // a test would have to write
          System.err.println("curvefs: warning: " + TerminalEscaper.escape(problem));
        }
      } else if (!former.isReachedThrough(store, config)) {
        throw new IOException(problem);
      }
    }

    private void printReport(BucketRecovery.Result result) throws IOException {
      DownloadedBackup backup = result.backup();
      CheckedDump dump = backup.dump();
      LoadReport report =
          new LoadReport(
              name,
              dump,
              result.incompleteFiles(),
              result.withoutKeys(),
              dryRun ? DumpedImports.check(dump, name, config) : null);
      long trashed = backup.rows().trashedInodes() - dump.unuploaded().removed();
      FileSystem settings = backup.settings();
      if (json) {
        JsonObject described = new JsonObject().with("backup", chosen.name());
        JsonOutput.print(
            report
                .addTo(DumpTotals.addTotals(described, name, dump.header(), dump.totals()))
                .with("trashed_inodes", trashed)
                .with("had_read_only_keys", settings.hasReadOnlyKeys())
                .with("former_sites", settings.getSitesList().stream().map(Site::getName).toList())
                .with("backed_up", result.isBackedUp())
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
      for (Site site : settings.getSitesList()) {
        System.out.printf(
            "it had site '%s': add it again with 'curvefs site add'%s%n",
            site.getName(), describe(site));
      }
      if (cacheCluster.isEmpty() && !settings.getCacheCluster().isEmpty()) {
        System.out.printf(
            "it used cache cluster '%s': set that up again with 'curvefs cachecluster'%n",
            settings.getCacheCluster());
      }
    }

    private static String describe(Site site) {
      ObjectStoreConfig replica = site.getReplica();
      return (site.getCacheCluster().isEmpty() ? "" : "; cache cluster " + site.getCacheCluster())
          + (site.getEndpoint().isEmpty() ? "" : "; endpoint " + site.getEndpoint())
          + (site.hasReplica()
              ? "; replica s3://%s at %s"
                  .formatted(replica.getBucket(), S3Location.of(replica).display())
              : "");
    }
  }
}
