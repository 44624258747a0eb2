package io.curvefs.cli.fs;

import io.curvefs.admin.support.AdminClient;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.FileSystem;
import java.io.IOException;
import java.time.Duration;
import java.util.Locale;
import java.util.Map;

/** Warns about settings with which a store bills far more than {@code df} shows. */
final class StorageCostWarnings {
  /** Short, so that {@code fs info} stays usable during an outage of the store. */
  private static final Duration TIMEOUT = Duration.ofSeconds(5);

  /** The classes of AWS and Google with immediate access and a minimum charge. */
  private static final Map<String, String> MINIMUM_CHARGES =
      Map.of(
          "STANDARD_IA", "30 days and 128 KB on AWS",
          "ONEZONE_IA", "30 days and 128 KB on AWS",
          "GLACIER_IR", "90 days and 128 KB on AWS",
          "NEARLINE", "30 days on Google Cloud",
          "COLDLINE", "90 days on Google Cloud",
          "ARCHIVE", "365 days on Google Cloud");

  private StorageCostWarnings() {}

  static void print(AdminClient client, FileSystem fileSystem) {
    if (fileSystem.hasVolumeStorage()) {
      return;
    }
    String storageClass = fileSystem.getObjectStore().getOptions().getStorageClass();
    String minimum = MINIMUM_CHARGES.get(storageClass.toUpperCase(Locale.ROOT));
    if (minimum != null) {
      System.err.printf(
          "curvefs: warning: the storage class %s bills each object for at least %s, and charges"
              + " for reads. For checkpoints, logs or small files, use the default class: curvefs"
              + " fs set %s --storage-class ''%n",
          storageClass, minimum, fileSystem.getName());
    }
    if (keepsOldVersions(client, fileSystem.getName())) {
      System.err.printf(
          "curvefs: warning: bucket %s is versioned, and no lifecycle rule expires all old versions"
              + " below %s/, so deleted data takes space for ever. Add a rule that expires them"
              + " after a few days; see 'Lifecycle rules' in docs/operating/s3.md%n",
          fileSystem.getObjectStore().getBucket(), fileSystem.getUuid());
    }
  }

  /** A metaserver checks, because this host may have no access to the bucket. */
  private static boolean keepsOldVersions(AdminClient client, String name) {
    try {
      return client
          .callCoordinator(CoordinateRequest.newBuilder().setCheckOldVersions(name), TIMEOUT)
          .getKeepsOldVersions();
    } catch (IOException e) {
      return false; // a slow store, or a file system that owns no objects
    }
  }
}
