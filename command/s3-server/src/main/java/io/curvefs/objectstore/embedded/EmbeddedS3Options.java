package io.curvefs.objectstore.embedded;

import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;

/**
 * The configuration of an {@link EmbeddedS3Server}.
 *
 * @param directory holds one subdirectory per bucket; created if missing. Its file system must
 *     support user extended attributes, or checksums are lost.
 * @param host the address to listen on; also set keys unless it is a loopback address
 * @param port 1 to 65535, or 0 for any free port
 * @param keys the only accepted credentials; if empty, all requests are accepted
 * @param buckets the buckets to create at startup
 * @param latency the delay added to each object or listing request
 * @param bytesPerSecond the bandwidth limit for uploads and downloads combined; 0 for unlimited
 */
public record EmbeddedS3Options(
    Path directory,
    String host,
    int port,
    Optional<Keys> keys,
    List<String> buckets,
    Duration latency,
    long bytesPerSecond) {

  public record Keys(String accessKey, String secretKey) {
    @Override
    public String toString() {
      return accessKey;
    }
  }

  public EmbeddedS3Options {
    // s3proxy returns empty listings for a relative path
    directory = directory.toAbsolutePath().normalize();
    buckets = List.copyOf(buckets);
    if (port < 0 || port > 65535) {
      throw new IllegalArgumentException("port must be 0 to 65535, not " + port);
    }
    if (latency.isNegative()) {
      throw new IllegalArgumentException("latency must not be negative: " + latency);
    }
    if (bytesPerSecond < 0) {
      throw new IllegalArgumentException("bandwidth must not be negative: " + bytesPerSecond);
    }
  }

  /** Returns options for loopback, any free port, no keys and no throttling. */
  public static EmbeddedS3Options in(Path directory, String... buckets) {
    return new EmbeddedS3Options(
        directory, "127.0.0.1", 0, Optional.empty(), List.of(buckets), Duration.ZERO, 0);
  }

  public EmbeddedS3Options listeningOn(String newHost, int newPort) {
    return new EmbeddedS3Options(
        directory, newHost, newPort, keys, buckets, latency, bytesPerSecond);
  }

  public EmbeddedS3Options withKeys(String accessKey, String secretKey) {
    return new EmbeddedS3Options(
        directory,
        host,
        port,
        Optional.of(new Keys(accessKey, secretKey)),
        buckets,
        latency,
        bytesPerSecond);
  }

  /** Returns a copy that simulates a remote store behind a network link that all requests share. */
  public EmbeddedS3Options withSimulatedLink(Duration newLatency, long newBytesPerSecond) {
    return new EmbeddedS3Options(
        directory, host, port, keys, buckets, newLatency, newBytesPerSecond);
  }
}
