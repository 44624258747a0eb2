package io.curvefs.objectstore;

import io.curvefs.proto.BucketOptions;
import io.curvefs.proto.ObjectStoreConfig;
import java.util.HashMap;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.regex.Pattern;

/**
 * How requests to a bucket are sent, and their optional headers.
 *
 * @param chosen what an admin has configured
 * @param uploadChecksum whether the store is known to accept {@code x-amz-checksum-crc32c}
 * @param deletesSingly whether batch deletion is known to fail
 */
public record S3RequestOptions(
    BucketOptions chosen, boolean uploadChecksum, boolean deletesSingly) {
  /** The values of {@code BucketOptions.sse}, and of the header for each. */
  private static final Map<String, String> SSE_ALGORITHMS =
      Map.of("s3", "AES256", "kms", "aws:kms");

  private static final Set<String> ARCHIVE_CLASSES = Set.of("GLACIER", "DEEP_ARCHIVE");
  private static final Pattern STORAGE_CLASS = Pattern.compile("[A-Za-z0-9_.-]{0,64}");
  private static final Pattern KEY_ID = Pattern.compile("[!-~]{0,2048}");

  public static final S3RequestOptions NONE =
      new S3RequestOptions(BucketOptions.getDefaultInstance(), false);

  public S3RequestOptions {
    requireWellFormed(chosen);
  }

  /** Creates options that allow batch deletion. */
  public S3RequestOptions(BucketOptions chosen, boolean uploadChecksum) {
    this(chosen, uploadChecksum, false);
  }

  /** Whether all requests go through the AWS SDK. */
  public boolean usesSdk() {
    return chosen.getSdkClient();
  }

  public static S3RequestOptions of(ObjectStoreConfig config) {
    requireValid(config.getOptions());
    return new S3RequestOptions(
        config.getOptions(), config.getUploadChecksum(), !config.getBatchDeleteError().isEmpty());
  }

  private static void requireWellFormed(BucketOptions options) {
    String sse = options.getSse();
    if (!sse.isEmpty() && !SSE_ALGORITHMS.containsKey(sse)) {
      throw new IllegalArgumentException(
          "'" + sse + "' is not a kind of server-side encryption: --sse takes s3, kms or none");
    }
    if (!KEY_ID.matcher(options.getSseKmsKeyId()).matches()) {
      throw new IllegalArgumentException(
          "--sse-kms-key-id takes a key's id, ARN or alias, in ASCII and without spaces");
    }
    if (!options.getSseKmsKeyId().isEmpty() && !sse.equals("kms")) {
      throw new IllegalArgumentException("--sse-kms-key-id needs --sse kms");
    }
    String storageClass = options.getStorageClass();
    if (!STORAGE_CLASS.matcher(storageClass).matches()) {
      throw new IllegalArgumentException(
          "'" + storageClass + "' is not a class such as STANDARD_IA: check --storage-class");
    }
  }

  /**
   * Throws {@link IllegalArgumentException}, naming the flag, if a file system cannot have an
   * option.
   */
  public static void requireValid(BucketOptions options) {
    requireWellFormed(options);
    String storageClass = options.getStorageClass();
    if (ARCHIVE_CLASSES.contains(storageClass.toUpperCase(Locale.ROOT))) {
      throw new IllegalArgumentException(
          "objects of class "
              + storageClass
              + " must be restored before they can be read: choose another --storage-class,"
              + " such as STANDARD_IA or GLACIER_IR");
    }
  }

  /** Returns a copy of the configuration with these options, which are absent if none is set. */
  public static ObjectStoreConfig withOptions(ObjectStoreConfig config, BucketOptions options) {
    return options.equals(BucketOptions.getDefaultInstance())
        ? config.toBuilder().clearOptions().build()
        : config.toBuilder().setOptions(options).build();
  }

  /** Returns the headers of every request, by lower-case name. */
  public Map<String, String> requestHeaders() {
    return chosen.getRequesterPays() ? Map.of("x-amz-request-payer", "requester") : Map.of();
  }

  /** Returns the further headers of a request that creates an object. Reads must not have them. */
  public Map<String, String> uploadHeaders() {
    Map<String, String> headers = new HashMap<>();
    String algorithm = SSE_ALGORITHMS.get(chosen.getSse());
    if (algorithm != null) {
      headers.put("x-amz-server-side-encryption", algorithm);
    }
    if (!chosen.getSseKmsKeyId().isEmpty()) {
      headers.put("x-amz-server-side-encryption-aws-kms-key-id", chosen.getSseKmsKeyId());
    }
    if (!chosen.getStorageClass().isEmpty()) {
      headers.put("x-amz-storage-class", chosen.getStorageClass());
    }
    return Map.copyOf(headers);
  }
}
