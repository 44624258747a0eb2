package io.curvefs.objectstore.s3;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.ObjectStoreException.Kind;
import io.curvefs.objectstore.ObjectStoreMetrics;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.s3.http.CaBundle;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;

/**
 * A copy of a file system's bucket, which can only be read. Unlike {@link S3ObjectStore}, it
 * neither retries nor reports outages, because its caller can read the primary bucket instead.
 *
 * <p>Invariant: a successful read returns only bytes of an object that matches the checksum stored
 * by its writer. Thread-safe.
 */
public final class S3ReplicaBucket implements AutoCloseable {
  /** Covers 64 GiB of full blocks with about 8 MiB of heap. */
  private static final int VERIFIED_OBJECTS_MAX = 16_384;

  private static final int CHECK_MILLIS = 200;

  private final S3ConnectionLimits limits;
  private final ObjectStoreMetrics metrics;
  private final S3ClientProvider clients;
  private final S3FailureClassifier failures;
  private final ScheduledExecutorService timer;

  /** The unit checksums of objects that were read in parts, least recently used first. */
  @GuardedBy("verified")
  private final Map<String, int[]> verified = new LinkedHashMap<>(16, 0.75f, true);

  /**
   * Opens the bucket without any network access.
   *
   * @param location queried for each request
   */
  public S3ReplicaBucket(
      Supplier<S3Location> location, S3ConnectionLimits limits, ObjectStoreMetrics metrics) {
    this.limits = limits;
    this.metrics = metrics;
    this.clients = new S3ClientProvider(location, CaBundle.OF_PROCESS, limits, metrics);
    this.failures = new S3FailureClassifier(clients, limits);
    this.timer =
        Executors.newSingleThreadScheduledExecutor(task -> S3ObjectStore.named(task, "s3-replica"));
    timer.scheduleWithFixedDelay(
        clients::checkTimeouts, CHECK_MILLIS, CHECK_MILLIS, TimeUnit.MILLISECONDS);
  }

  /**
   * Reads like {@link io.curvefs.objectstore.ObjectStore#get}, in one attempt.
   *
   * @throws ObjectStoreException {@code NOT_FOUND} if the object is missing, and {@code CORRUPT} if
   *     it is damaged or has no checksum
   */
  public void get(String key, int objectLength, int offset, int length, List<ByteBuffer> into)
      throws ObjectStoreException {
    int[] known;
    synchronized (verified) {
      known = verified.get(key);
    }
    ReplicaBodyReader reader =
        new ReplicaBodyReader(key, objectLength, offset, length, into, known, metrics);
    try {
      clients.current().objects().get(key, "", reader, limits.totalTimeout());
    } catch (IOException | RuntimeException e) { // for example, no credentials
      ObjectStoreException failure = failures.classify("reading '" + key + "'", e);
      if (S3FailureClassifier.isPlainDenial(failure) && !isListed(key)) {
        throw new ObjectStoreException(Kind.NOT_FOUND, String.valueOf(failure.getMessage()), e);
      }
      throw failure;
    }
    int[] found = reader.unitChecksums();
    if (known == null && found != null) {
      remember(key, found);
    }
  }

  /** Tells a denied object from a missing one, which S3 also denies to keys that cannot list. */
  private boolean isListed(String key) {
    try {
      return clients
          .current()
          .objects()
          .list(S3ObjectStore.listQuery(key, 1), limits.totalTimeout())
          .objects()
          .stream()
          .anyMatch(listed -> listed.key().equals(key));
    } catch (IOException | RuntimeException e) {
      return false;
    }
  }

  private void remember(String key, int[] unitChecksums) {
    synchronized (verified) {
      verified.put(key, unitChecksums);
      if (verified.size() > VERIFIED_OBJECTS_MAX) {
        verified.remove(verified.keySet().iterator().next());
      }
    }
  }

  @Override
  public void close() {
    timer.shutdownNow();
    clients.close();
  }
}
