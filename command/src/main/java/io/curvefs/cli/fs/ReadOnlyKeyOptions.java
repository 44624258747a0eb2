package io.curvefs.cli.fs;

import io.curvefs.admin.support.AdminClient;
import io.curvefs.metaserver.coordinator.table.ServerFeatures;
import io.curvefs.proto.BucketKeys;
import io.curvefs.proto.ServerInfo;
import java.io.IOException;
import java.util.List;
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
          "Access key that read-only tokens receive instead of the write keys. If empty, their"
              + " hosts use the AWS credential chain.")
  private String access = "";

  @Option(
      names = "--read-only-secret-key",
      paramLabel = "KEY",
      description = "Secret key for --read-only-access-key. Prefer $" + SECRET_VARIABLE + ".")
  private @Nullable String secret;

  /** Fails if a metaserver is so old that it would ignore the keys of a new file system. */
  static void requireSupport(AdminClient client) throws IOException {
    List<ServerInfo> servers = client.route("", AdminClient.DEFAULT_TIMEOUT).getServersList();
    if (servers.isEmpty()
        || servers.stream().anyMatch(server -> server.getFeatures() < ServerFeatures.FORMAT_6)) {
      throw new IOException(
          "--read-only-access-key needs all metaservers to run this version: upgrade and start all"
              + " of them first");
    }
  }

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
