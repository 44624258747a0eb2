package io.curvefs.objectstore;

import io.curvefs.proto.ImportSource;
import io.curvefs.proto.ObjectStoreConfig;
import java.net.URI;
import java.net.URISyntaxException;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * A bucket's address and the credentials to access it.
 *
 * @param bucket 3 to 63 letters, digits, dots, dashes or underscores
 * @param endpoint the {@code http://} or {@code https://} URL of the S3 service; empty for AWS
 * @param region for example {@code us-east-1}, which most other stores also accept
 * @param credentials the credentials; {@link #toString} hides their secret part
 * @param virtualHost whether to use virtual-hosted addressing ({@code bucket.host/key}), which some
 *     services require, instead of path-style addressing ({@code host/bucket/key})
 * @param options the client and the optional headers of requests
 */
public record S3Location(
    String bucket,
    String endpoint,
    String region,
    S3Credentials credentials,
    boolean virtualHost,
    S3RequestOptions options) {

  private static final Pattern BUCKET =
      Pattern.compile("[A-Za-z0-9][A-Za-z0-9._-]{1,61}[A-Za-z0-9]");
  private static final Pattern HOST_LABEL = Pattern.compile("[a-z0-9][a-z0-9-]*[a-z0-9]");
  private static final Pattern ADDRESS = Pattern.compile("[0-9.]+|\\[.*\\]");
  private static final Pattern AWS_REGIONAL =
      Pattern.compile("https://s3[.]([a-z0-9-]+)[.]amazonaws[.]com([.]cn)?");
  private static final Pattern OCI_REGIONAL =
      Pattern.compile(
          "https://[^./]+[.]compat[.]objectstorage[.]([a-z0-9-]{2,32})[.](oraclecloud|oci[.]customer-oci)[.]com/?");
  private static final Pattern REGION = Pattern.compile("[A-Za-z0-9-]{2,32}");

  public S3Location {
    if (!BUCKET.matcher(bucket).matches()) {
      throw new IllegalArgumentException(
          "'" + bucket + "' is not a valid bucket name (3 to 63 letters, digits, dots and dashes)");
    }
    if (!isRegion(region)) {
      throw new IllegalArgumentException(
          "'" + region + "' is not a region such as us-east-1: check --region");
    }
    if (!endpoint.isEmpty()) {
      requireServiceUrl(endpoint);
    }
    String obstacle = virtualHost ? virtualHostProblem(bucket, endpoint) : "";
    if (!obstacle.isEmpty()) {
      throw new IllegalArgumentException(
          "virtual-hosted addressing is not possible: "
              + obstacle
              + ": use --addressing-style path");
    }
  }

  /** Creates a location whose requests have no optional headers. */
  public S3Location(
      String bucket,
      String endpoint,
      String region,
      S3Credentials credentials,
      boolean virtualHost) {
    this(bucket, endpoint, region, credentials, virtualHost, S3RequestOptions.NONE);
  }

  /** Creates a location with path-style addressing, which most services accept. */
  public S3Location(String bucket, String endpoint, String region, S3Credentials credentials) {
    this(bucket, endpoint, region, credentials, false);
  }

  public S3Location withVirtualHost(boolean inHost) {
    return new S3Location(bucket, endpoint, region, credentials, inHost, options);
  }

  /**
   * Returns the location with the client that a file system's configuration selects. The choice
   * covers every bucket that is accessed for that file system.
   */
  public S3Location withClientOf(ObjectStoreConfig own) {
    S3RequestOptions chosen =
        new S3RequestOptions(
            options.chosen().toBuilder().setSdkClient(own.getOptions().getSdkClient()).build(),
            options.uploadChecksum(),
            options.deletesSingly());
    return new S3Location(bucket, endpoint, region, credentials, virtualHost, chosen);
  }

  /** Returns the bucket at another address, with path-style addressing if that requires it. */
  public S3Location withEndpoint(String other) {
    S3Location inPath = new S3Location(bucket, other, region, credentials, false, options);
    return virtualHost && inPath.virtualHostProblem().isEmpty()
        ? inPath.withVirtualHost(true)
        : inPath;
  }

  /** Returns the location in another region. A regional endpoint of AWS changes with it. */
  public S3Location withRegion(String other) {
    String service = AWS_REGIONAL.matcher(endpoint).matches() ? awsEndpoint(other) : endpoint;
    return new S3Location(bucket, service, other, credentials, virtualHost, options);
  }

  /** Returns the region in a regional endpoint of AWS or OCI. */
  public static Optional<String> regionOf(String endpoint) {
    return Stream.of(AWS_REGIONAL, OCI_REGIONAL)
        .map(form -> form.matcher(endpoint))
        .filter(Matcher::matches)
        .map(url -> url.group(1))
        .findFirst();
  }

  public static boolean isRegion(String name) {
    return REGION.matcher(name).matches();
  }

  public static String awsEndpoint(String region) {
    return "https://s3." + region + ".amazonaws.com" + (region.startsWith("cn-") ? ".cn" : "");
  }

  /** Rejects a directory bucket of S3 Express One Zone, or an access point of one, by its name. */
  public void requireGeneralPurposeBucket() throws ObjectStoreException {
    String host = url().getHost();
    if ((bucket.endsWith("--x-s3") || bucket.endsWith("--xa-s3"))
        && (host.endsWith(".amazonaws.com") || host.endsWith(".amazonaws.com.cn"))) {
      throw new ObjectStoreException(
          ObjectStoreException.Kind.REJECTED,
          "'"
              + bucket
              + "' is a directory bucket (S3 Express One Zone), which is not supported:"
              + " use a general purpose bucket");
    }
  }

  /** Returns the reason why virtual-hosted addressing is impossible; empty if it is possible. */
  public String virtualHostProblem() {
    return virtualHostProblem(bucket, endpoint);
  }

  private static String virtualHostProblem(String bucket, String endpoint) {
    if (!HOST_LABEL.matcher(bucket).matches()) {
      return "'" + bucket + "' has characters other than lower-case letters, digits and dashes";
    }
    String host = endpoint.isEmpty() ? "" : URI.create(endpoint).getHost();
    return ADDRESS.matcher(host).matches()
        ? "'" + host + "' is an IP address, and --endpoint would need a host name"
        : "";
  }

  /** Returns the base URL for requests. */
  public URI url() {
    return URI.create(endpoint.isEmpty() ? awsEndpoint(region) : endpoint);
  }

  /** Describes the endpoint for messages. */
  public String display() {
    return endpoint.isEmpty() ? "AWS S3 in " + region : endpoint;
  }

  private static void requireServiceUrl(String endpoint) {
    URI uri;
    try {
      uri = new URI(endpoint);
    } catch (URISyntaxException e) {
      throw badEndpoint(endpoint, e);
    }
    if (uri.getRawUserInfo() != null) {
      throw new IllegalArgumentException(
          "the endpoint must not contain credentials: pass them with --access-key and"
              + " --secret-key");
    }
    if (uri.getHost() == null && String.valueOf(uri.getRawAuthority()).contains("_")) {
      throw new IllegalArgumentException(
          "the host name in '"
              + endpoint
              + "' has an underscore, which URLs do not allow: give --endpoint its address or"
              + " another name");
    }
    boolean web = "http".equals(uri.getScheme()) || "https".equals(uri.getScheme());
    if (!web
        || uri.getHost() == null
        || uri.getRawQuery() != null
        || uri.getRawFragment() != null) {
      throw badEndpoint(endpoint, null);
    }
  }

  private static IllegalArgumentException badEndpoint(String endpoint, @Nullable Throwable cause) {
    return new IllegalArgumentException(
        "'"
            + endpoint
            + "' is not an endpoint such as http://host:9000: check --endpoint or your AWS"
            + " settings",
        cause);
  }

  /**
   * Returns the location of a file system's bucket. Uses this process's default credentials if the
   * configuration has no keys.
   */
  public static S3Location of(ObjectStoreConfig config) {
    S3Credentials credentials =
        config.getAccessKey().isEmpty()
            ? S3Credentials.defaultChain()
            : S3Credentials.of(config.getAccessKey(), config.getSecretKey());
    return new S3Location(
        config.getBucket(),
        config.getEndpoint(),
        config.getRegion(),
        credentials,
        config.getVirtualHost(),
        S3RequestOptions.of(config));
  }

  /**
   * Returns the location of an import source's bucket.
   *
   * @param own the configuration of the file system's own bucket, which selects the client
   */
  public static S3Location of(ImportSource source, ObjectStoreConfig own) {
    S3Location store = of(source.getStore()).withClientOf(own);
    return source.getAnonymous()
        ? new S3Location(
            store.bucket,
            store.endpoint,
            store.region,
            source.getProfile().isEmpty()
                ? S3Credentials.anonymous()
                : new S3Credentials.Profile(source.getProfile()),
            store.virtualHost,
            store.options)
        : store;
  }
}
