package io.curvefs.cli.fs;

import io.curvefs.cli.support.AdminClient;
import io.curvefs.cli.support.CommandTimeouts;
import io.curvefs.objectstore.S3RequestOptions;
import io.curvefs.proto.BucketOptions;
import java.io.IOException;
import java.util.Locale;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/** The options that add headers to the requests to a file system's bucket or an export's target. */
public final class BucketRequestOptions {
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

  boolean isGiven() {
    return sse != null || kmsKeyId != null || storageClass != null || requesterPays != null;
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

  /** Returns the options of an export, which reads no objects and so may use an archive class. */
  public S3RequestOptions forExport() {
    return new S3RequestOptions(merged(BucketOptions.getDefaultInstance()), false);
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

  /** Fails if an option is set that an older metaserver would silently ignore. */
  public static void requireSupport(AdminClient client, BucketOptions options) throws IOException {
    if (!options.equals(BucketOptions.getDefaultInstance())
        && !client.route("", CommandTimeouts.SHORT_TIMEOUT).getBucketOptions()) {
      throw new IOException(
          "--sse, --storage-class and --requester-pays need all metaservers to run this version:"
              + " upgrade and start all of them first");
    }
  }
}
