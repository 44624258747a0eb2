package io.curvefs.cli.fs;

import io.curvefs.admin.fs.BucketBackupClient;
import io.curvefs.admin.fs.BucketResolver;
import io.curvefs.admin.fs.ObjectOwnershipClient;
import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.support.CommandTimeouts;
import io.curvefs.admin.support.DurationFormat;
import io.curvefs.admin.support.ServerVersions;
import io.curvefs.cli.support.FileSystemArgumentCommand;
import io.curvefs.cli.support.OnOff;
import io.curvefs.cli.support.ShareKeysOption;
import io.curvefs.cli.volume.VolumeFsCreateOptions;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.S3RequestOptions;
import io.curvefs.proto.BucketOptions;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.CreateFsRequest;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ObjectStoreConfig;
import java.io.IOException;
import java.util.UUID;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.ArgGroup;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** Creates a file system in a bucket or on volumes. */
@Command(
    name = "create",
    description = {
      "Create a file system that stores its data in an S3 bucket (--bucket) or on"
          + " volumes (--volume).",
      "The cluster stores the keys given here and passes them to mounts. Without keys,"
          + " each process uses its own AWS credential chain (environment, profile, role).",
      "Volumes are block devices that every host can open; a header is written to each."
    })
final class FsCreateCommand extends FileSystemArgumentCommand {
  @Option(
      names = "--bucket",
      paramLabel = "BUCKET",
      description = "S3 bucket that stores the file data.")
  private @Nullable String bucket;

  @Mixin private BucketAccessOptions access;

  @Mixin private BucketRequestOptions headers;

  @Mixin private ShareKeysOption shareKeys;

  @Option(
      names = "--cache-cluster",
      paramLabel = "NAME",
      defaultValue = "",
      description = "Cache cluster for its mounts; see 'curvefs cachecluster'.")
  private String cacheCluster;

  @Option(
      names = "--trash",
      paramLabel = "TIME",
      defaultValue = DurationFormat.OFF,
      description =
          "How long deleted files stay in the trash, such as 7d or 12h; see 'curvefs"
              + " trash'. Default: off")
  private String trash;

  @Option(
      names = "--small-writes",
      paramLabel = "on|off",
      description =
          "Commit writes of up to 64 KiB to the metaservers, which upload them in the"
              + " background. Default: on with --bucket, unless --sse is set")
  private @Nullable OnOff smallWrites;

  @Option(
      names = "--backup-interval",
      paramLabel = "TIME|off",
      description =
          "How often the metaservers back up the metadata to the bucket, such as 30m or 6h."
              + " Default: 1h with --bucket")
  private @Nullable String backupInterval;

  @ArgGroup(exclusive = false)
  private @Nullable ReadOnlyKeyOptions readOnlyKeys;

  @ArgGroup(exclusive = false)
  private @Nullable VolumeFsCreateOptions onVolumes;

  @Override
  public Integer call() throws IOException {
    if ((bucket == null) == (onVolumes == null)) {
      throw new IllegalArgumentException(
          "no storage given for '" + name + "': pass either --bucket or --volume");
    }
    if (onVolumes != null && headers.isGiven()) {
      throw new IllegalArgumentException(
          "--s3-client, --sse, --storage-class and --requester-pays apply to --bucket, not to"
              + " --volume");
    }
    boolean eligible =
        onVolumes == null
            && headers.appliedTo(BucketOptions.getDefaultInstance()).getSse().isEmpty();
    if (smallWrites == OnOff.ON && !eligible) {
      throw new IllegalArgumentException(
          "--small-writes on cannot be combined with --volume or --sse");
    }
    CreateFsRequest.Builder request =
        CreateFsRequest.newBuilder()
            .setName(name)
            .setSmallWrites(eligible && smallWrites != OnOff.OFF)
            .setCacheCluster(cacheCluster)
            .setBackupIntervalSeconds(backupIntervalSeconds())
            .setTrashSeconds(DurationFormat.secondsOrOff("--trash", trash));
    if (readOnlyKeys != null) {
      if (onVolumes != null) {
        throw new IllegalArgumentException(
            "--read-only-access-key applies to --bucket, not to --volume");
      }
      request.setReadOnlyKeys(readOnlyKeys.keys());
    }
    try (AdminClient client = shareKeys.appliedTo(connect())) {
      if (onVolumes != null) {
        System.out.println(onVolumes.create(client, request));
      } else if (bucket != null) {
        createInBucket(client, request, bucket);
      }
    }
    return 0;
  }

  private int backupIntervalSeconds() {
    if (backupInterval == null) {
      return onVolumes == null ? BucketBackupClient.DEFAULT_INTERVAL_SECONDS : 0;
    }
    int seconds = DurationFormat.secondsOrOff("--backup-interval", backupInterval);
    if (seconds > 0 && onVolumes != null) {
      throw new IllegalArgumentException(
          "a file system on volumes has no bucket to store backups in: omit --backup-interval, and"
              + " use 'curvefs backup FILE'");
    }
    return seconds;
  }

  private void createInBucket(AdminClient client, CreateFsRequest.Builder request, String named)
      throws IOException {
    BucketResolver resolver = access.resolver();
    access.requireUsableByCluster();
    S3Location requested = access.location(named, resolver, BucketOptions.getDefaultInstance());
    ServerVersions.await(client, CommandTimeouts.LONG);
    S3Location checked =
        resolver.inRegion(requested, false, location -> createAt(client, request, location));
    System.out.println("created '" + name + "' in bucket " + named + " at " + checked.display());
    ObjectOwnershipClient.warnAboutIgnoredSettings(client, request.build());
    FileSystem created = client.route(name, CommandTimeouts.LONG).getFileSystem();
    BucketRequestOptions.warnAboutBatchDeletion(name, created.getObjectStore());
    BucketWarnings.print(client, created);
    BucketBackupClient.warnAboutEarlierBackups(client, name, request.getObjectStore());
  }

  /** The metaserver probes the bucket, because this host may have no access to it. */
  private S3Location createAt(
      AdminClient client, CreateFsRequest.Builder request, S3Location location) throws IOException {
    ObjectStoreConfig.Builder store = BucketAccessOptions.config(location);
    if (!access.detectsAddressing()) {
      store.setVirtualHost(location.virtualHost());
    }
    BucketOptions options = headers.appliedTo(BucketOptions.getDefaultInstance());
    request
        .setUuid(UUID.randomUUID().toString())
        .setObjectStore(S3RequestOptions.withOptions(store.build(), options));
    client.callCoordinator(
        CoordinateRequest.newBuilder().setCreateFs(request), CommandTimeouts.LONG);
    return location;
  }
}
