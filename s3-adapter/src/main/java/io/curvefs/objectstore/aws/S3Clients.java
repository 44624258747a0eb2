package io.curvefs.objectstore.aws;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.objectstore.ObjectStoreMetrics;
import io.curvefs.objectstore.S3Credentials;
import io.curvefs.objectstore.S3Location;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import software.amazon.awssdk.auth.credentials.AwsBasicCredentials;
import software.amazon.awssdk.auth.credentials.AwsCredentials;
import software.amazon.awssdk.auth.credentials.AwsCredentialsProvider;
import software.amazon.awssdk.auth.credentials.DefaultCredentialsProvider;

/**
 * Provides the clients for the bucket's current location: our own HTTP client, and the SDK client
 * for operations that only metaservers perform. Thread-safe.
 */
final class S3Clients {

  /**
   * The clients for one location.
   *
   * @param sdk used for deletes
   */
  record Clients(
      S3Location location,
      @Nullable HttpProxy proxy,
      HttpConnections connections,
      ObjectRequests objects,
      SdkClient sdk) {

    String bucket() {
      return location.bucket();
    }

    /** Whether these clients address the same bucket in the same way. Credentials are ignored. */
    private boolean areFor(S3Location wanted) {
      return wanted.bucket().equals(location.bucket())
          && wanted.endpoint().equals(location.endpoint())
          && wanted.region().equals(location.region())
          && wanted.virtualHost() == location.virtualHost();
    }
  }

  private static final Logger log = LoggerFactory.getLogger(S3Clients.class);

  private final Supplier<S3Location> where;
  private final S3Limits limits;
  private final ObjectStoreMetrics metrics;
  private final Credentials credentials = new Credentials();

  /** Includes the clients of former locations, which may still be in use. A bucket rarely moves. */
  private final List<Clients> all = new CopyOnWriteArrayList<>();

  @GuardedBy("this")
  private boolean closed;

  private volatile Clients current;

  /**
   * Creates the provider.
   *
   * @param where supplies the bucket's location; queried before each request
   */
  S3Clients(Supplier<S3Location> where, S3Limits limits, ObjectStoreMetrics metrics) {
    this.where = where;
    this.limits = limits;
    this.metrics = metrics;
    this.current = open(where.get());
    all.add(current);
  }

  /** Returns the clients to use for the next request. */
  Clients now() {
    S3Location wanted = where.get();
    Clients known = current;
    return known.areFor(wanted) ? known : replaced(wanted);
  }

  private synchronized Clients replaced(S3Location wanted) {
    if (!closed && !current.areFor(wanted)) {
      log.info("the bucket is now accessed at {}", wanted.display());
      current = open(wanted);
      all.add(current);
    }
    return current;
  }

  private Clients open(S3Location location) {
    HttpProxy proxy = HttpProxy.of(location.url(), System.getenv());
    SdkClient sdk = new SdkClient(location, proxy, limits, credentials, metrics);
    BucketUrl url =
        location.endpoint().isEmpty()
            ? BucketUrl.around(sdk.urlOfObject())
            : BucketUrl.of(location);
    HttpConnections connections = new HttpConnections(url, proxy, limits);
    ObjectRequests objects =
        new ObjectRequests(
            url,
            location.region(),
            connections,
            limits.concurrentReadsMax(),
            credentials::resolveCredentials,
            metrics);
    return new Clients(location, proxy, connections, objects, sdk);
  }

  /** Aborts connections that have stalled or timed out. Must be called frequently. */
  void look() {
    all.forEach(
        clients -> {
          clients.connections.look();
          clients.objects.abortStragglers();
        });
  }

  /** Closes the clients, their connections and the resources of the default credential chain. */
  void close() {
    synchronized (this) {
      closed = true;
    }
    for (Clients clients : all) {
      clients.connections.close();
      clients.sdk.close();
    }
    credentials.close();
  }

  /** Resolves the current credentials for each request. Creates the default chain lazily. */
  private final class Credentials implements AwsCredentialsProvider {
    @GuardedBy("this")
    private @Nullable DefaultCredentialsProvider chain;

    @Override
    public AwsCredentials resolveCredentials() {
      return where.get().credentials() instanceof S3Credentials.StaticKeys keys
          ? AwsBasicCredentials.create(keys.accessKey(), keys.secretKey())
          : chain().resolveCredentials();
    }

    private synchronized DefaultCredentialsProvider chain() {
      if (chain == null) {
        chain = DefaultCredentialsProvider.builder().build();
      }
      return chain;
    }

    synchronized void close() {
      if (chain != null) {
        chain.close();
      }
    }
  }
}
