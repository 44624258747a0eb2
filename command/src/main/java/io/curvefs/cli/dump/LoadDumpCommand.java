package io.curvefs.cli.dump;

import io.curvefs.admin.dump.CheckedDump;
import io.curvefs.admin.dump.DumpHeader;
import io.curvefs.admin.dump.DumpLoader;
import io.curvefs.admin.dump.DumpLoader.DetachedFileSystem;
import io.curvefs.admin.dump.DumpedImports;
import io.curvefs.admin.dump.DumpedSource;
import io.curvefs.admin.dump.FormerBucket;
import io.curvefs.admin.dump.ImportedFileReport;
import io.curvefs.admin.dump.LoadReport;
import io.curvefs.admin.dump.ObjectOwnershipClaims;
import io.curvefs.admin.fs.ObjectOwnershipClient;
import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.support.CommandTimeouts;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.admin.support.ServerVersions;
import io.curvefs.admin.support.TimeFormat;
import io.curvefs.cli.fs.BucketRequestOptions;
import io.curvefs.cli.support.FileSystemArgumentCommand;
import io.curvefs.cli.support.ShareKeysOption;
import io.curvefs.cli.terminal.ProgressLine;
import io.curvefs.client.process.ShutdownCloser;
import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.metaserver.backup.BucketBackups;
import io.curvefs.metaserver.store.UnownedBucketMarker;
import io.curvefs.objectstore.BackupHistory;
import io.curvefs.objectstore.BucketOwnership;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.s3.AddressingStyleDetector;
import io.curvefs.objectstore.s3.BucketFeatureDetector;
import io.curvefs.objectstore.s3.S3ConnectionLimits;
import io.curvefs.objectstore.s3.S3ObjectStore;
import io.curvefs.proto.ObjectStoreConfig;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/**
 * Creates a file system from a dump and the objects that it references. The file system does not
 * own the objects until the last step ({@link UnownedBucketMarker}), so an earlier failure cannot
 * delete any of them.
 */
@Command(
    name = "load",
    description = {
      "Create a file system from a metadata dump. It uses the same objects as the"
          + " original, and only one file system may own them: load a dump taken with"
          + " 'curvefs dump --release', or pass --copy or --take-over.",
      "The file system can be mounted once the load is complete. An interrupted load"
          + " can be run again. See docs/operating/backup.md."
    })
public final class LoadDumpCommand extends FileSystemArgumentCommand {
  @Parameters(
      index = "1",
      paramLabel = "FILE",
      description = "Dump file, plain or gzip-compressed. '-' is standard input.")
  private Path file;

  @Mixin private DumpBucketLocationOptions bucket;

  @Mixin private ShareKeysOption shareKeys;

  @Option(
      names = "--copy",
      description =
          "The bucket is a copy of the original bucket, and no other file system uses it.")
  private boolean copy;

  @Option(
      names = "--take-over",
      description =
          "The file system that owned the objects is permanently gone. If it still exists,"
              + " each will delete objects that the other needs.")
  private boolean takeOver;

  @Option(
      names = "--allow-missing",
      description =
          "Load even if objects are missing from the bucket; reading their data fails with EIO.")
  private boolean allowMissing;

  @Option(
      names = "--cache-cluster",
      paramLabel = "NAME",
      defaultValue = "",
      description = "Cache cluster for its mounts; see 'curvefs cachecluster'.")
  private String cacheCluster;

  @Option(
      names = "--dry-run",
      description = "Check the dump, its objects and its imported files; change nothing.")
  private boolean dryRun;

  @Option(names = "--json", description = "Print the report as JSON.")
  private boolean json;

  @Override
  public Integer call() throws IOException {
    try (ShutdownCloser cleanup = new ShutdownCloser();
        AdminClient client = shareKeys.appliedTo(connect())) {
      CheckedDump dump = check(cleanup);
      DumpHeader header = dump.header();
      DumpHeader.DumpedBucket dumped = header.bucket();
      if (dumped == null) {
        throw new IOException(
            ("'%s' was on volumes, and a dump does not record their blocks: migrate it with"
                    + " 'curvefs backup' and 'curvefs restore'")
                .formatted(header.name()));
      }
      String clusterUuid =
          ServerVersions.await(client, CommandTimeouts.SHORT_TIMEOUT).getClusterUuid();
      DumpLoader loader = new DumpLoader(() -> connect(name, DumpLoader.SESSION), client, name);
      DetachedFileSystem left = loader.findLeftover(header.uuid(), header.release());
      DetachedFileSystem same = left != null && isTakenBack(left) ? left : null;
      ObjectStoreConfig asked =
          bucket.config(
              dumped,
              same == null
                  ? ObjectStoreConfig.getDefaultInstance()
                  : same.fileSystem().getObjectStore());
      String occasion = releaseId(header, asked, FormerBucket.isSameBucket(dumped, asked));
      ObjectStoreConfig store = AddressingStyleDetector.verifiedConfig(asked, header.uuid());
      try (ObjectStore objects =
          S3ObjectStore.open(S3Location.of(store), S3ConnectionLimits.DEFAULTS)) {
        ObjectOwnershipClaims notes =
            new ObjectOwnershipClaims(objects, header.uuid(), occasion, clusterUuid);
        if (!takeOver) {
          notes.requireUnclaimed(left == null ? null : left.bucket().token());
        }
        warnAboutLaterBackup(objects, store, header);
        List<String> incompleteFiles =
            DumpLoader.findIncompleteFiles(client.scheduler(), dump, objects, store, allowMissing);
        checkOtherAddress(new FormerBucket(header.uuid(), dumped), objects, store);
        List<DumpedSource> withoutKeys =
            same != null ? List.of() : header.sourcesWithoutKeys(store);
        boolean isBackedUp = false;
        if (!dryRun) {
          ObjectStoreConfig probed = BucketFeatureDetector.probedConfig(store, header.uuid());
          if (left != null && same == null) {
            loader.discard(left, json);
            notes.remove(left.bucket().token());
          }
          DetachedFileSystem whole =
              same != null ? same : loader.createAndLoad(dump, probed, cacheCluster);
          BucketOwnership ownership = new BucketOwnership(objects, header.uuid(), clusterUuid);
          boolean hasBackups = ownership.status() != BucketOwnership.Status.UNTRACKED;
          claim(whole, notes, ownership, hasBackups);
          new ObjectOwnershipClient(client, name)
              .takeOwnership(whole.bucket(), whole.fileSystem(), probed);
          BucketRequestOptions.warnAboutBatchDeletion(name, probed);
          withoutKeys =
              loader.moveSources(header, probed, same == null ? null : same.fileSystem(), json);
          // This cluster holds no objects for the backups that the bucket already has.
          if (hasBackups || whole.fileSystem().getBackupIntervalSeconds() > 0) {
            isBackedUp = loader.backUp(header);
          }
        }
        ImportedFileReport imports = null;
        if (dryRun) {
          imports =
              same != null
                  ? DumpedImports.check(dump, same.fileSystem())
                  : DumpedImports.check(dump, name, store);
        }
        printReport(
            new LoadReport(name, dump, incompleteFiles, withoutKeys, imports),
            same != null,
            isBackedUp);
      }
      return 0;
    }
  }

  /** Tests whether a bucket with another name or endpoint is the dump's. A dry run cannot. */
  private void checkOtherAddress(FormerBucket former, ObjectStore objects, ObjectStoreConfig store)
      throws IOException {
    if (dryRun || !(copy || takeOver)) {
      return;
    }
    if (!former.isReachedThrough(objects, store)) {
      System.err.println(
          "curvefs: warning: "
              + TerminalEscaper.escape(former.replicationRisk())
              + ": make sure that none runs");
    } else if (copy) {
      throw new IOException(
          ("bucket %s is the dump's original bucket under another address, not a copy: specify"
                  + " the copy with --bucket or --endpoint")
              .formatted(store.getBucket()));
    }
  }

  /** The backup that ends a load becomes the newest, which {@code recover} uses by default. */
  private static void warnAboutLaterBackup(
      ObjectStore objects, ObjectStoreConfig store, DumpHeader header) throws IOException {
    if (header.release() != null) {
      return; // the dump has the final state
    }
    List<BucketBackups.Listed> backups = new BucketBackups(objects, header.uuid()).list();
    if (!backups.isEmpty() && backups.get(0).time().isAfter(TimeFormat.instant(header.time()))) {
      System.err.printf(
          "curvefs: warning: the bucket has a backup of a later state than this dump, whose objects"
              + " are not kept after the load. To get that state instead, run '%s --backup %s'%n",
          BackupHistory.recoverCommand(store, header.uuid()), backups.get(0).name());
    }
  }

  /** Validates the dump. Input that cannot be read twice is spooled to a temporary file. */
  private CheckedDump check(ShutdownCloser cleanup) throws IOException {
    boolean isStandardInput = file.toString().equals(DumpCommand.STANDARD_STREAM);
    Path readable = file;
    if (!isStandardInput && Files.isDirectory(file)) {
      throw new IOException(file + " is a directory: pass a file written by 'curvefs dump'");
    }
    if (isStandardInput || !Files.isRegularFile(file)) {
      Path kept = Files.createTempFile("curvefs-load-", ".jsonl");
      cleanup.add(() -> Files.deleteIfExists(kept));
      try (InputStream in = isStandardInput ? System.in : Files.newInputStream(file);
          OutputStream out = Files.newOutputStream(kept)) {
        in.transferTo(out);
      }
      readable = kept;
    }
    try (ProgressLine progress = new ProgressLine()) {
      return CheckedDump.ofFile(
          isStandardInput ? "standard input" : file.toString(),
          readable,
          inodes -> progress.show("checking the dump: " + inodes + " inodes"));
    }
  }

  /**
   * Returns whether this is the dumped file system itself, which only needs to regain ownership of
   * its objects.
   */
  private static boolean isTakenBack(DetachedFileSystem left) {
    return left.bucket().reason() == UnownedBucketMarker.Reason.RELEASED
        && !DumpLoader.isBeingDeleted(left.fileSystem());
  }

  /**
   * Returns an ID for the event that left the objects without an owner; see {@link
   * ObjectOwnershipClaims}.
   *
   * @throws IOException if they may still have an owner
   */
  private String releaseId(DumpHeader header, ObjectStoreConfig store, boolean isSameBucket)
      throws IOException {
    if (copy && isSameBucket) {
      throw new IOException(
          ("bucket %s is the dump's original bucket, not a copy: specify the copy with"
                  + " --bucket or --endpoint")
              .formatted(store.getBucket()));
    }
    if (header.release() != null) {
      return header.release();
    }
    if (!copy && !takeOver) {
      throw new IOException(
          ("'%s' still owned its objects when it was dumped, and two owners would delete"
                  + " each other's objects: dump it with --release, load into a copy of the bucket"
                  + " with --copy, or pass --take-over if it is permanently gone")
              .formatted(header.name()));
    }
    String place = FormerBucket.normalizedLocation(store.getEndpoint(), store.getBucket());
    return UUID.nameUUIDFromBytes(place.getBytes(StandardCharsets.UTF_8)).toString();
  }

  private void claim(
      DetachedFileSystem whole,
      ObjectOwnershipClaims notes,
      BucketOwnership ownership,
      boolean isTracked)
      throws IOException {
    if (takeOver) {
      notes.forceClaim(whole.bucket().token());
      if (isTracked) {
        ownership.takeOver();
      }
    } else {
      notes.claim(whole.bucket().token());
      if (isTracked) {
        ownership.register();
      }
    }
  }

  private void printReport(LoadReport report, boolean isTakenBack, boolean isBackedUp) {
    CheckedDump dump = report.dump();
    if (json) {
      JsonOutput.print(
          report
              .addTo(DumpCommand.describe(file, name, dump.header(), dump.totals()))
              .with("taken_back", isTakenBack)
              .with("backed_up", isBackedUp)
              .with("dry_run", dryRun));
      return;
    }
    String done = isTakenBack ? "took back" : "loaded";
    report.print(dryRun ? "would load" : done);
  }
}
