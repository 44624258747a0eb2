package io.curvefs.objectstore.s3;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.objectstore.ObjectStoreMetrics;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.s3.credentials.CurrentCredentialsProvider;
import io.curvefs.objectstore.s3.http.BucketUrl;
import io.curvefs.objectstore.s3.http.CaBundle;
import io.curvefs.objectstore.s3.http.HttpConnectionPool;
import io.curvefs.objectstore.s3.http.HttpProxy;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Provides the clients for the bucket's current location: our own HTTP client, and the SDK client
 * for requests whose CPU time does not matter, or for all if the location's options select it.
 * Thread-safe.
 */
final class S3ClientProvider {

  /** The clients for one location. */
  record EndpointClients(
      S3Location location,
      @Nullable HttpProxy proxy,
      HttpConnectionPool connections,
      S3HttpClient objects,
      LazySdkClient sdk) {

    String bucket() {
      return location.bucket();
    }

    /** Whether these clients address the same bucket in the same way. Credentials are ignored. */
    private boolean matches(S3Location wanted) {
      return wanted.bucket().equals(location.bucket())
          && wanted.endpoint().equals(location.endpoint())
          && wanted.region().equals(location.region())
          && wanted.virtualHost() == location.virtualHost()
          && wanted.options().equals(location.options());
    }
  }

  private static final Logger log = LoggerFactory.getLogger(S3ClientProvider.class);

  private final Supplier<S3Location> locationSupplier;
  private final CaBundle trusted;
  private final S3ConnectionLimits limits;
  private final ObjectStoreMetrics metrics;
  private final CurrentCredentialsProvider credentials;

  /** Includes the clients of former locations, which may still be in use. A bucket rarely moves. */
  private final List<EndpointClients> all = new CopyOnWriteArrayList<>();

  @GuardedBy("this")
  private boolean closed;

  private volatile EndpointClients current;

  /** Queries the bucket's location before each request. */
  S3ClientProvider(
      Supplier<S3Location> locationSupplier,
      CaBundle trusted,
      S3ConnectionLimits limits,
      ObjectStoreMetrics metrics) {
    this.locationSupplier = locationSupplier;
    this.trusted = trusted;
    this.limits = limits;
    this.metrics = metrics;
    this.credentials = new CurrentCredentialsProvider(() -> locationSupplier.get().credentials());
    this.current = open(locationSupplier.get());
    all.add(current);
  }

  CurrentCredentialsProvider credentials() {
    return credentials;
  }

  CaBundle trusted() {
    return trusted;
  }

  /** Returns the clients to use for the next request. */
  EndpointClients current() {
    S3Location wanted = locationSupplier.get();
    EndpointClients known = current;
    return known.matches(wanted) ? known : switchTo(wanted);
  }

  private synchronized EndpointClients switchTo(S3Location wanted) {
    if (!closed && !current.matches(wanted)) {
      log.info("the bucket is now accessed at {}", wanted.display());
      current = open(wanted);
      all.add(current);
    }
    return current;
  }

  private EndpointClients open(S3Location location) {
    HttpProxy proxy = HttpProxy.of(location.url(), System.getenv());
    LazySdkClient sdk = new LazySdkClient(location, proxy, trusted, limits, credentials, metrics);
    BucketUrl url =
        location.endpoint().isEmpty()
            ? BucketUrl.fromObjectUrl(sdk.urlOfObject())
            : BucketUrl.of(location);
    HttpConnectionPool connections =
        new HttpConnectionPool(
            url, proxy, trusted, limits.connectTimeout(), limits.stallTimeout(), System::nanoTime);
    S3HttpClient objects =
        new S3HttpClient(
            url,
            location.region(),
            location.options(),
            connections,
            sdk,
            limits.concurrentReadsMax(),
            credentials::resolveCredentials,
            metrics);
    return new EndpointClients(location, proxy, connections, objects, sdk);
  }

  /** Aborts connections that have stalled or timed out. Must be called frequently. */
  void checkTimeouts() {
    all.forEach(
        clients -> {
          clients.connections.checkTimeouts();
          clients.sdk.checkTimeouts();
          clients.objects.abortStragglers();
        });
  }

  /** Closes the clients, their connections and the resources of the default credential chain. */
  void close() {
    synchronized (this) {
      closed = true;
    }
    for (EndpointClients clients : all) {
      clients.connections.close();
      clients.sdk.close();
    }
    credentials.close();
  }
}
