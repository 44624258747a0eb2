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
 * What reaches the place where the bucket is now: requests of our own, and the SDK's client for
 * what only metaservers do. Thread-safe.
 */
final class S3Clients {

  /**
   * What reaches one place.
   *
   * @param sdk deletes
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

    /** Whether they reach the same bucket in the same way; with which keys does not matter. */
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

  /** Those of former places too, which may be in use; a bucket seldom moves. */
  private final List<Clients> all = new CopyOnWriteArrayList<>();

  @GuardedBy("this")
  private boolean closed;

  private volatile Clients current;

  /**
   * @param where the bucket is, asked before each request
   */
  S3Clients(Supplier<S3Location> where, S3Limits limits, ObjectStoreMetrics metrics) {
    this.where = where;
    this.limits = limits;
    this.metrics = metrics;
    this.current = open(where.get());
    all.add(current);
  }

  /** What the next request is to be made with. */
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

  /** Ends connections that are silent or take too long. To be called often. */
  void look() {
    all.forEach(
        clients -> {
          clients.connections.look();
          clients.objects.abortStragglers();
        });
  }

  /** Ends the clients, their connections and what the default credential chain has started. */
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

  /** Looks for each request which credentials count; makes the default chain when it is wanted. */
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
