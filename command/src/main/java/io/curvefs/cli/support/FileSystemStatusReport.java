package io.curvefs.cli.support;

import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.support.BackupStatusReport;
import io.curvefs.admin.support.JsonObject;
import io.curvefs.proto.BucketOptions;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FileSystemStatus;
import io.curvefs.proto.ObjectStoreConfig;
import io.curvefs.proto.SmallWrites;
import io.curvefs.proto.Volume;
import io.curvefs.slice.HoldStates;
import io.curvefs.slice.PendingWrites;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Locale;
import java.util.Map;

/** Fetches the status of file systems from the cluster and formats it for output. */
public final class FileSystemStatusReport {
  private FileSystemStatusReport() {}

  public static List<FileSystemStatus> fetch(
      MetaServerRequestCommand command, String name, Duration timeout) throws IOException {
    try (AdminClient client = command.connect()) {
      return client.fileSystems(name, timeout);
    }
  }

  public static String state(FileSystem fileSystem) {
    return fileSystem.getState().name().toLowerCase(Locale.ROOT);
  }

  public static String dataLocation(FileSystem fileSystem) {
    return fileSystem.hasVolumeStorage()
        ? String.join(
            ", ",
            fileSystem.getVolumeStorage().getVolumesList().stream().map(Volume::getUri).toList())
        : bucket(fileSystem);
  }

  public static String bucket(FileSystem fileSystem) {
    ObjectStoreConfig store = fileSystem.getObjectStore();
    String endpoint =
        store.getEndpoint().isEmpty() ? "AWS S3 " + store.getRegion() : store.getEndpoint();
    return endpoint + "/" + store.getBucket();
  }

  public static JsonObject describe(FileSystemStatus status) {
    FileSystem fileSystem = status.getFileSystem();
    JsonObject described = new JsonObject();
    described.put("name", fileSystem.getName());
    described.put("uuid", fileSystem.getUuid());
    described.put("state", state(fileSystem));
    if (fileSystem.hasVolumeStorage()) {
      described.put("volumes", dataLocation(fileSystem));
      described.put("pool_set", fileSystem.getVolumeStorage().getPoolSet());
      described.put("quarantine_seconds", fileSystem.getVolumeStorage().getQuarantineSeconds());
    } else {
      described.put("bucket", bucket(fileSystem));
      described.put(
          "addressing_style", fileSystem.getObjectStore().getVirtualHost() ? "virtual" : "path");
      BucketOptions options = fileSystem.getObjectStore().getOptions();
      described.put("sse", options.getSse());
      described.put("sse_kms_key_id", options.getSseKmsKeyId());
      described.put("storage_class", options.getStorageClass());
      described.put("requester_pays", options.getRequesterPays());
      described.put("s3_client", options.getSdkClient() ? "sdk" : "builtin");
      described.put("batch_deletes", fileSystem.getObjectStore().getBatchDeleteError().isEmpty());
      described.put(
          "upload_checksum", fileSystem.getObjectStore().getUploadChecksum() ? "crc32c" : "none");
      described.put("hold_limit_seconds", HoldStates.limit(fileSystem.getHolds()).toSeconds());
      described.put("writeback_retention_seconds", PendingWrites.retention(fileSystem).toSeconds());
      described.put("read_only_keys", fileSystem.hasReadOnlyKeys());
      described.put("small_writes", smallWritesState(fileSystem.getSmallWrites()));
      BackupStatusReport.addTo(described, status);
    }
    return described
        .with("created", Instant.ofEpochSecond(fileSystem.getCreated().getSeconds()).toString())
        .with("partitions", fileSystem.getPartitionGroupsCount())
        .with("cache_cluster", fileSystem.getCacheCluster())
        .with("trash_seconds", fileSystem.getTrashSeconds())
        .with(
            "mounts",
            status.getSessionsList().stream()
                .map(
                    session ->
                        Map.of(
                            "host",
                            session.getHost(),
                            "mount_point",
                            session.getMountPoint(),
                            "pid",
                            session.getPid(),
                            "read_only",
                            session.getReadOnly()))
                .toList());
  }

  private static String smallWritesState(SmallWrites setting) {
    return switch (setting.getState()) {
      case ACTIVE -> "on";
      case DRAINING -> "draining";
      case DRAINED, UNRECOGNIZED -> setting.getEnabled() ? "suspended" : "off";
    };
  }
}
