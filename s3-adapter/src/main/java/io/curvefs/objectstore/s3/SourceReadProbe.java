package io.curvefs.objectstore.s3;

import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.ObjectStoreException.Kind;
import io.curvefs.objectstore.ObjectStoreMetrics;
import io.curvefs.objectstore.ObjectVersion;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.s3.credentials.AwsProfileFile;
import io.curvefs.objectstore.s3.http.CaBundle;
import io.curvefs.proto.ImportSource;
import io.curvefs.proto.ObjectStoreConfig;
import java.time.Duration;
import java.util.List;

/**
 * Tests whether this mount can read an import source. That the command can list it proves little:
 * the mount has an environment of its own, and reading needs other permissions.
 */
public final class SourceReadProbe {
  private static final String STORE_KEYS =
      "store keys for all mounts with --store-keys (yours) or --access-key and $CURVEFS_SECRET_KEY";

  private SourceReadProbe() {}

  /**
   * Reads the first byte of each sample until one read succeeds. Samples that turn out to be
   * archived, replaced or deleted do not count as failures.
   *
   * @param own see {@link S3Location#of(ImportSource, ObjectStoreConfig)}
   * @param samples objects that are not empty
   * @param timeout of one read; the first read that exceeds it ends the probe
   * @throws ObjectStoreException with the credentials that were tried, and the fix
   */
  public static void run(
      ImportSource source, ObjectStoreConfig own, List<ObjectVersion> samples, Duration timeout)
      throws ObjectStoreException {
    S3Location location = S3Location.of(source, own);
    S3ConnectionLimits limits = S3ConnectionLimits.DEFAULTS.withTotalTimeout(timeout);
    ObjectStoreException failure = null;
    try (S3SourceBucket bucket =
        new S3SourceBucket(() -> location, limits, new ObjectStoreMetrics())) {
      for (ObjectVersion sample : samples) {
        try {
          bucket.verify(sample);
          return;
        } catch (ObjectStoreException e) {
          if (e.kind() == Kind.ARCHIVED || e.kind() == Kind.CHANGED || e.kind() == Kind.NOT_FOUND) {
            continue;
          }
          failure = explained(source, sample, e);
          if (isNetworkFailure(e) || !S3FailureClassifier.isErrorResponse(e)) {
            break; // only the store's refusal may be limited to one object
          }
        }
      }
    }
    if (failure != null) {
      throw failure;
    }
  }

  private static boolean isNetworkFailure(ObjectStoreException failure) {
    return failure.kind() == Kind.UNREACHABLE || failure.kind() == Kind.OVERLOADED;
  }

  private static ObjectStoreException explained(
      ImportSource source, ObjectVersion sample, ObjectStoreException cause) {
    return new ObjectStoreException(
        cause.kind(),
        "the mount cannot read s3://%s/%s %s: %s%s"
            .formatted(
                source.getStore().getBucket(),
                sample.key(),
                credentials(source),
                cause.getMessage(),
                advice(source, cause)),
        cause);
  }

  private static boolean usesHostCredentials(ImportSource source) {
    return !source.getAnonymous() && source.getStore().getAccessKey().isEmpty();
  }

  private static String credentials(ImportSource source) {
    if (usesHostCredentials(source)) {
      return "with the AWS credentials of its own process (user %s), not those of your shell"
          .formatted(System.getProperty("user.name"));
    }
    if (source.getAnonymous()) {
      return source.getProfile().isEmpty()
          ? "anonymously"
          : "with the AWS profile '%s' of its own user (%s)"
              .formatted(source.getProfile(), System.getProperty("user.name"));
    }
    return source.getInheritsKeys()
        ? "with the file system's keys"
        : "with the keys given for the source";
  }

  private static String advice(ImportSource source, ObjectStoreException cause) {
    if (isNetworkFailure(cause)) {
      return (". The mount does not see the variables of your shell: if the store needs a proxy,"
              + " remount with https_proxy or http_proxy set; if it has a private CA, put that"
              + " in %s, and remount if the file already existed")
          .formatted(CaBundle.OF_PROCESS.file());
    }
    if (cause.kind() != Kind.ACCESS_DENIED) {
      return "";
    }
    String first =
        S3FailureClassifier.isErrorResponse(cause)
            ? ". Allow s3:GetObject (and kms:Decrypt for SSE-KMS), or "
            : ". To supply credentials, ";
    return usesHostCredentials(source)
        ? "%s%s, or give each host a role or keys in %s (--profile selects a profile there)"
            .formatted(first, STORE_KEYS, AwsProfileFile.CREDENTIALS.path())
        : first + STORE_KEYS;
  }
}
