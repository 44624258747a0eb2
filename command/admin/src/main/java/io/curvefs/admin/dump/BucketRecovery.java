package io.curvefs.admin.dump;

import io.curvefs.admin.dump.DumpLoader.DetachedFileSystem;
import io.curvefs.admin.fs.ObjectOwnershipClient;
import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.support.CommandTimeouts;
import io.curvefs.admin.support.ServerVersions;
import io.curvefs.metaserver.backup.BucketBackups;
import io.curvefs.objectstore.BucketOwnership;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.proto.BackupManifest;
import io.curvefs.proto.ObjectStoreConfig;
import io.curvefs.proto.Routing;
import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.util.List;

/**
 * Rebuilds a file system from one backup in its bucket. The old cluster is revoked only after the
 * backup has passed all checks, and the new one owns the objects only once it holds the backup's.
 *
 * @param rows an empty store, which receives the backup
 * @param config how the new cluster reaches {@code store}
 */
public record BucketRecovery(
    Scheduler scheduler,
    ObjectStore store,
    ObjectStoreConfig config,
    BucketCatalog.Entry entry,
    BucketCatalog.Backup chosen,
    DumpSnapshotRowStore rows,
    Options options) {

  /**
   * The choices of the admin.
   *
   * @param force whether to take the file system from a cluster that is still running
   * @param isQuiet whether standard output is reserved for a report
   */
  public record Options(
      String cacheCluster, boolean force, boolean allowMissing, boolean isQuiet) {}

  /**
   * What was recovered, or would be.
   *
   * @param withoutKeys the import sources whose keys must be given again
   * @param isBackedUp whether the new cluster has written its first backup
   */
  public record Result(
      DownloadedBackup backup,
      List<String> incompleteFiles,
      List<DumpedSource> withoutKeys,
      boolean isBackedUp) {}

  /** Checks the backup and its objects, and changes nothing. */
  public Result dryRun() throws IOException {
    DownloadedBackup backup = download();
    return new Result(
        backup,
        findIncompleteFiles(backup),
        backup.dump().header().sourcesWithoutKeys(config),
        false);
  }

  public Result run(DumpLoader loader) throws IOException {
    AdminClient client = loader.client();
    Routing cluster = ServerVersions.await(client, CommandTimeouts.SHORT_TIMEOUT);
    DetachedFileSystem left = loader.findLeftover(entry.uuid(), null);
    BucketOwnership ownership = new BucketOwnership(store, entry.uuid(), cluster.getClusterUuid());
    BucketInUseCheck inUse = BucketInUseCheck.begin(ownership);
    if (!options.force) {
      inUse.awaitTimeout(client);
    }
    DownloadedBackup backup = download();
    List<String> incompleteFiles = findIncompleteFiles(backup);
    backup.skipLaterIds(scheduler);
    if (left != null) {
      loader.discard(left, options.isQuiet);
    }
    DetachedFileSystem loaded = loader.createAndLoad(backup.dump(), config, options.cacheCluster);
    backup.holdObjects(client, loaded.fileSystem());

    if (!options.force) {
      inUse.requireNoNewHeartbeat();
    }
    if (ownership.takeOver() && options.force) {
      client.pause(BucketOwnership.LEASE); // the old cluster may have deleted objects meanwhile
      incompleteFiles = findIncompleteFiles(backup);
    }
    backup.uploadInlineBlocks(scheduler, store);
    ownership.renew();
    new ObjectOwnershipClient(client, loader.name())
        .takeOwnership(loaded.bucket(), loaded.fileSystem(), config);
    DumpHeader header = backup.dump().header();
    List<DumpedSource> withoutKeys = loader.moveSources(header, config, null, options.isQuiet);
    return new Result(backup, incompleteFiles, withoutKeys, loader.backUp(header));
  }

  private DownloadedBackup download() throws IOException {
    BackupManifest manifest = entry.manifestOf(chosen);
    try {
      DownloadedBackup.download(
          new BucketBackups(store, entry.uuid()), chosen.listed(), manifest.getRows(), rows);
    } catch (IOException e) {
      throw entry.unreadable(chosen, String.valueOf(e.getMessage()));
    }
    return DownloadedBackup.check(manifest, rows);
  }

  private List<String> findIncompleteFiles(DownloadedBackup backup) throws IOException {
    return DumpLoader.findIncompleteFiles(
        scheduler, backup.dump(), store, config, options.allowMissing);
  }
}
