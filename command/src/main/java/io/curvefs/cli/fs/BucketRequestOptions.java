package io.curvefs.cli.fs;

import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.objectstore.S3RequestOptions;
import io.curvefs.proto.BucketOptions;
import io.curvefs.proto.ObjectStoreConfig;
import java.util.Locale;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/** The options for the requests to a file system's bucket or an export's target. */
public final class BucketRequestOptions {

  enum Client {
    builtin,
    sdk
  }

  @Option(
      names = "--sse",
      paramLabel = "s3|kms|none",
      description =
          "Server-side encryption of new objects: SSE-S3 or SSE-KMS. With none, the bucket's"
              + " default applies.")
  private @Nullable String sse;

  @Option(
      names = "--sse-kms-key-id",
      paramLabel = "KEY",
      description = "Id, ARN or alias of the KMS key; '' for the default key. Implies --sse kms.")
  private @Nullable String kmsKeyId;

  @Option(
      names = "--storage-class",
      paramLabel = "CLASS",
      description = "Storage class of new objects, such as STANDARD_IA; '' for the default class.")
  private @Nullable String storageClass;

  @Option(
      names = "--requester-pays",
      negatable = true,
      description = "Accept the charges for requests to a Requester Pays bucket.")
  private @Nullable Boolean requesterPays;

  @Option(
      names = "--s3-client",
      paramLabel = "builtin|sdk",
      description =
          "With sdk, all S3 requests go through the AWS SDK, which takes more CPU time. Default:"
              + " that of the file system; builtin for a new one")
  private @Nullable Client client;

  boolean isGiven() {
    return client != null
        || sse != null
        || kmsKeyId != null
        || storageClass != null
        || requesterPays != null;
  }

  /**
   * Returns the options with the given ones replaced.
   *
   * @throws IllegalArgumentException if the result is invalid
   */
  public BucketOptions appliedTo(BucketOptions before) {
    BucketOptions result = merged(before);
    S3RequestOptions.requireValid(result);
    return result;
  }

  /**
   * Returns the options of an export, which reads no objects and so may use an archive class.
   *
   * @param own the file system's options, of which an export inherits only the client
   */
  public S3RequestOptions forExport(BucketOptions own) {
    return new S3RequestOptions(
        merged(BucketOptions.newBuilder().setSdkClient(own.getSdkClient()).build()), false);
  }

  private BucketOptions merged(BucketOptions before) {
    BucketOptions.Builder options = before.toBuilder();
    if (sse != null) {
      options.setSse(normalizedSse(sse));
      if (!options.getSse().equals("kms")) {
        options.clearSseKmsKeyId();
      }
    }
    if (kmsKeyId != null) {
      options.setSseKmsKeyId(kmsKeyId.strip());
      if (sse == null && !kmsKeyId.isBlank()) {
        options.setSse("kms");
      }
    }
    if (storageClass != null) {
      options.setStorageClass(storageClass.strip());
    }
    if (requesterPays != null) {
      options.setRequesterPays(requesterPays);
    }
    if (client != null) {
      options.setSdkClient(client == Client.sdk);
    }
    return options.build();
  }

  /** Also accepts the names that bucket policies and the AWS CLI use. */
  private static String normalizedSse(String typed) {
    return switch (typed.strip().toLowerCase(Locale.ROOT)) {
      case "", "none", "off" -> "";
      case "s3", "sse-s3", "aes256" -> "s3";
      case "kms", "sse-kms", "aws:kms" -> "kms";
      default -> typed;
    };
  }

  /** Warns if the test of a batch deletion has failed. */
  public static void warnAboutBatchDeletion(String fileSystem, ObjectStoreConfig probed) {
    if (!probed.getBatchDeleteError().isEmpty()) {
      System.err.printf(
          "curvefs: warning: a batch deletion failed (%s), so each object will be deleted with a"
              + " request of its own. If a policy or gateway blocks DeleteObjects, allow it, and"
              + " test again with 'curvefs fs set %s --addressing-style auto'%n",
          TerminalEscaper.escape(probed.getBatchDeleteError()), fileSystem);
    }
  }
}
