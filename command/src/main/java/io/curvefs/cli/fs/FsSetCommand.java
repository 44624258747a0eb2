package io.curvefs.cli.fs;

import io.curvefs.admin.fs.BucketBackupClient;
import io.curvefs.admin.fs.BucketCatchUp;
import io.curvefs.admin.fs.SourceMovePlan;
import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.support.CommandTimeouts;
import io.curvefs.admin.support.DurationFormat;
import io.curvefs.admin.support.SettingsWait;
import io.curvefs.cli.support.FileSystemArgumentCommand;
import io.curvefs.cli.support.FileSystemStatusReport;
import io.curvefs.cli.support.OnOff;
import io.curvefs.cli.support.ShareKeysOption;
import io.curvefs.proto.BucketKeys;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.HoldChange;
import io.curvefs.proto.ObjectStoreConfig;
import io.curvefs.proto.PutVolumesRequest;
import io.curvefs.proto.SetBucketKeysRequest;
import io.curvefs.proto.SetBucketRequest;
import io.curvefs.proto.SetReadOnlyKeysRequest;
import io.curvefs.proto.SetSmallWritesRequest;
import io.curvefs.proto.SetTrashRequest;
import java.io.IOException;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.ArgGroup;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** Changes one setting of a file system. */
@Command(name = "set", description = "Change a file system's settings while it is in use.")
final class FsSetCommand extends FileSystemArgumentCommand {
  @ArgGroup(exclusive = true, multiplicity = "1")
  private SettingOptions setting = new SettingOptions();

  @Mixin private ShareKeysOption shareKeys;

  /** Mutually exclusive options: one setting per invocation. */
  static final class SettingOptions {
    @Option(
        names = "--trash",
        paramLabel = "TIME|off",
        description = {
          "How long deleted files stay in the trash, such as 7d or 12h. Also applies to"
              + " files already in the trash; 'off' empties it immediately."
        })
    private @Nullable String trash;

    @Option(
        names = "--writeback-retention",
        paramLabel = "TIME|off",
        description =
            "How long at most deleted files stay in the trash, even if it is off, because"
                + " write-back data is not uploaded or is lost. Those of a lost file's owner stay"
                + " until the loss is resolved, unless this is off. Default: 1d.")
    private @Nullable String writebackRetention;

    @Option(
        names = "--backup-interval",
        paramLabel = "TIME|off",
        description =
            "How often the metaservers back up the metadata to the bucket, such as 30m or 6h.")
    private @Nullable String backupInterval;

    @Option(
        names = "--hold-limit",
        paramLabel = "TIME|off",
        description =
            "How long the newest backup keeps deleted data in the bucket if no other backup"
                + " follows. Default: 2d.")
    private @Nullable String holdLimit;

    @Option(
        names = "--small-writes",
        paramLabel = "on|off",
        description =
            "Commit writes of up to 64 KiB to the metaservers, which upload them in the"
                + " background; 'off' waits until all are in the bucket.")
    private @Nullable OnOff smallWrites;

    @Option(
        names = "--quarantine",
        paramLabel = "SECONDS",
        description =
            "Increase the quarantine period of freed space on volumes; see 'curvefs fs"
                + " create --help'.")
    private @Nullable Integer quarantineSeconds;

    @ArgGroup(exclusive = false, multiplicity = "1")
    private @Nullable BucketUpdateOptions bucket;

    @ArgGroup(exclusive = false, multiplicity = "1")
    private @Nullable ReadOnlyKeyOptions readOnlyKeys;

    @Option(
        names = "--no-read-only-keys",
        description =
            "Remove the read-only keys; read-only tokens are then refused, unless no keys are stored.")
    private boolean removeReadOnlyKeys;
  }

  @Override
  public Integer call() throws IOException {
    BucketUpdateOptions bucket = setting.bucket;
    BucketCredentialOptions keysAlone = bucket == null ? null : bucket.credentialsIfOnlyChange();
    if (keysAlone != null) {
      setKeys(keysAlone);
    } else if (bucket != null) {
      setBucket(bucket);
    }
    if (setting.readOnlyKeys != null) {
      setReadOnlyKeys(setting.readOnlyKeys.keys());
    } else if (setting.removeReadOnlyKeys) {
      setReadOnlyKeys(null);
    }
    if (setting.holdLimit != null) {
      setHoldLimit(DurationFormat.secondsOrOff("--hold-limit", setting.holdLimit));
    }
    if (setting.backupInterval != null) {
      setBackupInterval(DurationFormat.secondsOrOff("--backup-interval", setting.backupInterval));
    }
    if (setting.trash != null) {
      setTrash(setting.trash);
    }
    if (setting.writebackRetention != null) {
      setWritebackRetention(
          DurationFormat.secondsOrOff("--writeback-retention", setting.writebackRetention));
    }
    if (setting.smallWrites != null) {
      setSmallWrites(setting.smallWrites == OnOff.ON);
    }
    if (setting.quarantineSeconds != null) {
      setQuarantine(setting.quarantineSeconds);
    }
    return 0;
  }

  private void setBucket(BucketUpdateOptions update) throws IOException {
    SetBucketRequest.Builder request = update.request();
    BucketRequestOptions headers = update.headers();
    try (AdminClient client = shareKeys.appliedTo(connect())) {
      FileSystem fileSystem = client.route(name, CommandTimeouts.SHORT_TIMEOUT).getFileSystem();
      boolean hadSmallWrites = fileSystem.getSmallWrites().getEnabled();
      if (headers != null) {
        ObjectStoreConfig now = fileSystem.getObjectStore();
        request.setOptions(headers.appliedTo(now.getOptions()));
        if (!update.changesLocation()) {
          request.setVirtualHost(now.getVirtualHost()); // otherwise it would be detected again
        }
      }
      SourceMovePlan sources = request.hasEndpoint() ? planSourceMoves(client, request) : null;
      if (sources != null) {
        request.addAllMovedSources(sources.moves());
      }
      client.callCoordinator(
          CoordinateRequest.newBuilder().setSetBucket(request.setFileSystem(name)),
          CommandTimeouts.LONG);
      FileSystem moved = client.route(name, CommandTimeouts.LONG).getFileSystem();
      BucketRequestOptions.warnAboutBatchDeletion(name, moved.getObjectStore());
      BucketWarnings.print(client, moved);
      boolean isConfirmed = new SettingsWait(client).forServersAndMounts(name);
      if (headers != null) {
        System.out.println("'" + name + "' has new bucket options; existing objects are unchanged");
        if (hadSmallWrites && !request.getOptions().getSse().isEmpty()) {
          System.out.println(
              "small writes are now off, because the metaservers do not encrypt them");
        }
        if (!update.changesLocation()) {
          return;
        }
      }
      System.out.println(
          "the objects of '" + name + "' are now at " + FileSystemStatusReport.bucket(moved));
      if (sources != null) {
        sources.print(false);
      }
      BucketCatchUp.run(name, moved.getUuid(), fileSystem.getObjectStore(), moved.getObjectStore());
      if (!isConfirmed) {
        System.err.printf(
            "curvefs: warning: hosts that have not switched still write to the old location: keep"
                + " it, and run 'curvefs fsck %s' once they have%n",
            name);
      }
    }
  }

  private SourceMovePlan planSourceMoves(AdminClient client, SetBucketRequest.Builder request)
      throws IOException {
    FileSystem fileSystem = client.route(name, CommandTimeouts.SHORT_TIMEOUT).getFileSystem();
    ObjectStoreConfig from = fileSystem.getObjectStore();
    ObjectStoreConfig.Builder to = from.toBuilder().setEndpoint(request.getEndpoint());
    if (request.hasBucket()) {
      to.setBucket(request.getBucket());
    }
    if (request.hasRegion()) {
      to.setRegion(request.getRegion());
    }
    if (request.hasOptions()) {
      to.setOptions(request.getOptions());
    }
    if (request.hasAccessKey()) {
      to.setAccessKey(request.getAccessKey()).setSecretKey(request.getSecretKey());
    }
    return SourceMovePlan.of(client, name, fileSystem.getSourcesList(), from, to.build());
  }

  private void setKeys(BucketCredentialOptions keys) throws IOException {
    keys.requirePair();
    SetBucketKeysRequest.Builder request =
        SetBucketKeysRequest.newBuilder()
            .setFileSystem(name)
            .setAccessKey(keys.access())
            .setSecretKey(keys.secret());
    try (AdminClient client = shareKeys.appliedTo(connect())) {
      client.callCoordinator(
          CoordinateRequest.newBuilder().setSetBucketKeys(request), CommandTimeouts.LONG);
      new SettingsWait(client).forServersAndMounts(name);
      BucketRequestOptions.warnAboutBatchDeletion(
          name, client.route(name, CommandTimeouts.LONG).getFileSystem().getObjectStore());
    }
    System.out.println("'" + name + "' has new keys for its bucket");
  }

  private void setReadOnlyKeys(@Nullable BucketKeys keys) throws IOException {
    SetReadOnlyKeysRequest.Builder request =
        SetReadOnlyKeysRequest.newBuilder().setFileSystem(name);
    if (keys != null) {
      request.setKeys(keys);
    }
    try (AdminClient client = shareKeys.appliedTo(connect())) {
      client.callCoordinator(
          CoordinateRequest.newBuilder().setSetReadOnlyKeys(request), CommandTimeouts.LONG);
      new SettingsWait(client).forServersAndMounts(name);
    }
    System.out.println(
        keys == null
            ? "'" + name + "' has no read-only keys"
            : keys.getAccessKey().isEmpty()
                ? "hosts with read-only tokens for '" + name + "' use their own credentials"
                : "'" + name + "' has new keys for read-only tokens");
  }

  private void setBackupInterval(int seconds) throws IOException {
    try (AdminClient client = connect()) {
      BucketBackupClient.setInterval(client, name, seconds);
      new SettingsWait(client).forServers(name);
      System.out.println(
          seconds == 0
              ? "automatic backups of '" + name + "' are off; existing backups are kept"
              : "'" + name + "' is backed up to its bucket every " + DurationFormat.text(seconds));
      BucketBackupClient.warnAboutInterval(client, name, seconds);
    }
  }

  private void setSmallWrites(boolean enabled) throws IOException {
    SetSmallWritesRequest.Builder request =
        SetSmallWritesRequest.newBuilder().setFileSystem(name).setEnabled(enabled);
    try (AdminClient client = connect()) {
      client.callCoordinator(CoordinateRequest.newBuilder().setSetSmallWrites(request));
      new SettingsWait(client).forServersAndMounts(name);
      String result = enabled ? "on" : "off, and none is waiting for its upload";
      System.out.println("small writes of '" + name + "' are " + result);
    }
  }

  private void setQuarantine(int seconds) throws IOException {
    if (seconds < 1) {
      throw new IllegalArgumentException("option --quarantine must be above 0");
    }
    PutVolumesRequest.Builder request =
        PutVolumesRequest.newBuilder().setFileSystem(name).setQuarantineSeconds(seconds);
    try (AdminClient client = connect()) {
      client.callCoordinator(
          CoordinateRequest.newBuilder().setPutVolumes(request), CommandTimeouts.LONG);
      new SettingsWait(client).forServersAndMounts(name);
    }
    System.out.printf(
        "the quarantine of '%s' is now %d s; existing mounts keep their old I/O timeout%n",
        name, seconds);
  }

  private void setHoldLimit(int seconds) throws IOException {
    try (AdminClient client = connect()) {
      FileSystem fileSystem = client.route(name, CommandTimeouts.SHORT_TIMEOUT).getFileSystem();
      if (fileSystem.hasVolumeStorage()) {
        throw new IOException(
            "'" + name + "' is on volumes, and backups hold only objects in a bucket");
      }
      HoldChange.Builder change =
          HoldChange.newBuilder().setFileSystem(fileSystem.getId()).setLimitSeconds(seconds);
      client.callCoordinator(CoordinateRequest.newBuilder().setChangeHolds(change));
      new SettingsWait(client).forServers(name);
    }
    System.out.println(
        seconds == 0
            ? "backups of '"
                + name
                + "' hold no objects: they cannot restore files that are deleted or overwritten"
                + " later"
            : "the newest backup of '"
                + name
                + "' holds its objects for up to "
                + DurationFormat.text(seconds));
  }

  private void setWritebackRetention(int seconds) throws IOException {
    SetTrashRequest.Builder request =
        SetTrashRequest.newBuilder().setFileSystem(name).setSeconds(seconds);
    try (AdminClient client = connect()) {
      client.callCoordinator(CoordinateRequest.newBuilder().setSetWritebackRetention(request));
      new SettingsWait(client).forServers(name);
    }
    System.out.println(
        seconds == 0
            ? "'"
                + name
                + "' keeps no deleted files for write-back: the loss of a host can leave a job"
                + " without a checkpoint"
            : "'"
                + name
                + "' keeps deleted files until earlier write-back data is uploaded, for up to "
                + DurationFormat.text(seconds));
  }

  private void setTrash(String trash) throws IOException {
    int seconds = DurationFormat.secondsOrOff("--trash", trash);
    SetTrashRequest.Builder request =
        SetTrashRequest.newBuilder().setFileSystem(name).setSeconds(seconds);
    try (AdminClient client = connect()) {
      client.callCoordinator(
          CoordinateRequest.newBuilder().setSetTrash(request), CommandTimeouts.SHORT_TIMEOUT);
      new SettingsWait(client).forServers(name);
    }
    System.out.println(
        seconds == 0
            ? "the trash of '"
                + name
                + "' is off: deletions are permanent, and the trash is being emptied"
            : "'" + name + "' keeps deleted files for " + DurationFormat.text(seconds));
  }
}
