package io.curvefs.cli.fs;

import io.curvefs.proto.BucketKeys;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/** Command-line options for the bucket credentials that read-only tokens receive. */
final class ReadOnlyKeyOptions {
  private static final String SECRET_VARIABLE = "CURVEFS_READ_ONLY_SECRET_KEY";

  @Option(
      names = "--read-only-access-key",
      paramLabel = "KEY",
      required = true,
      description =
          "Access key for read-only tokens; the store must deny its uploads. If empty, their"
              + " hosts use the AWS credential chain.")
  private String access = "";

  @Option(
      names = "--read-only-secret-key",
      paramLabel = "KEY",
      description = "Secret key for --read-only-access-key. Prefer $" + SECRET_VARIABLE + ".")
  private @Nullable String secret;

  BucketKeys keys() {
    String given = secret != null ? secret : System.getenv(SECRET_VARIABLE);
    String secretKey = Objects.requireNonNullElse(given, "");
    if (access.isEmpty() != secretKey.isEmpty()) {
      throw new IllegalArgumentException(
          "give --read-only-access-key with $"
              + SECRET_VARIABLE
              + " or --read-only-secret-key, or leave both empty to use the AWS credential chain");
    }
    return BucketKeys.newBuilder().setAccessKey(access).setSecretKey(secretKey).build();
  }
}
