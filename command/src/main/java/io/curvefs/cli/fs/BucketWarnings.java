package io.curvefs.cli.fs;

import io.curvefs.admin.status.LifecycleRuleProblem;
import io.curvefs.admin.support.AdminClient;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ObjectStoreConfig;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.regex.Pattern;

/** Warns about settings with which a store loses data, or bills far more than {@code df} shows. */
final class BucketWarnings {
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

  private static final Pattern WASABI =
      Pattern.compile("(?i)https?://[^/]*[.]wasabisys[.]com([:/].*)?");

  private BucketWarnings() {}

  static void print(AdminClient client, FileSystem fileSystem) {
    if (!fileSystem.hasVolumeStorage()) {
      for (String warning : of(fileSystem, checkRules(client, fileSystem.getName()))) {
        System.err.println("curvefs: warning: " + warning);
      }
    }
  }

  static List<String> of(FileSystem fileSystem, CoordinateReply rules) {
    List<String> warnings = new ArrayList<>();
    ObjectStoreConfig store = fileSystem.getObjectStore();
    LifecycleRuleProblem.of(fileSystem, rules.getHarmfulLifecycleRule()).ifPresent(warnings::add);
    if (rules.getLifecycleRulesDenied()) {
      warnings.add(
          ("the lifecycle rules of bucket %s are not checked, because the keys may not read them. A"
                  + " rule that expires objects would destroy the file system unnoticed: allow"
                  + " s3:GetLifecycleConfiguration; see 'Permissions' in docs/operating/s3.md")
              .formatted(store.getBucket()));
    }
    String storageClass = store.getOptions().getStorageClass();
    String minimum = MINIMUM_CHARGES.get(storageClass.toUpperCase(Locale.ROOT));
    if (minimum != null) {
      warnings.add(
          ("the storage class %s bills each object for at least %s, and charges for reads. For"
                  + " checkpoints, logs or small files, use the default class: curvefs fs set %s"
                  + " --storage-class ''")
              .formatted(storageClass, minimum, fileSystem.getName()));
    }
    if (WASABI.matcher(store.getEndpoint()).matches()) {
      warnings.add(
          "Wasabi's default plan bills each object for at least 90 days, so a checkpoint that is"
              + " replaced hourly is billed as 2,160. For short-lived files, use another store");
    }
    if (store.getOptions().getSse().equals("kms")
        && store.getOptions().getSseKmsKeyId().isEmpty()) {
      warnings.add(
          ("with --sse kms and no key, AWS encrypts with its own key aws/s3, even if the bucket has"
                  + " a default key, and other accounts cannot read the data. Name the key: curvefs"
                  + " fs set %s --sse-kms-key-id KEY")
              .formatted(fileSystem.getName()));
    }
    if (rules.getKeepsOldVersions()) {
      warnings.add(
          ("bucket %s is versioned, and no lifecycle rule expires all old versions below %s/, so"
                  + " deleted data takes space for ever. Add a rule that expires them after a few"
                  + " days; see 'Lifecycle rules' in docs/operating/s3.md")
              .formatted(store.getBucket(), fileSystem.getUuid()));
    }
    return warnings;
  }

  /** A metaserver checks, because this host may have no access to the bucket. */
  private static CoordinateReply checkRules(AdminClient client, String name) {
    try {
      return client.callCoordinator(
          CoordinateRequest.newBuilder().setCheckOldVersions(name), TIMEOUT);
    } catch (IOException e) { // a slow store, or a file system that owns no objects
      return CoordinateReply.getDefaultInstance();
    }
  }
}
