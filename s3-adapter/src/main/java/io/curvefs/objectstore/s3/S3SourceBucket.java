package io.curvefs.objectstore.s3;

import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.ObjectStoreMetrics;
import io.curvefs.objectstore.ObjectVersion;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.s3.http.CaBundle;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import software.amazon.awssdk.awscore.exception.AwsServiceException;

/**
 * Read-only access to a bucket from which files are imported. Its owner may replace or delete an
 * object at any time, so every read names the version that it expects.
 *
 * <p>Thread-safe. Every call blocks, is interruptible, and ends within the store's timeout; by then
 * transient failures have already been retried.
 */
final class S3SourceBucket implements AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(S3SourceBucket.class);

  private final S3ObjectStore store;
  private final Supplier<S3Location> location;

  /** Whether the last read by version id failed although the current object was readable. */
  private final AtomicBoolean prefersCurrent = new AtomicBoolean();

  /** Whether a denial was logged since the last successful read by version id. */
  private final AtomicBoolean deniesVersions = new AtomicBoolean();

  /**
   * Opens a bucket without any network access. Its location or credentials may change while it is
   * in use.
   *
   * @param location queried several times per request
   * @param metrics may be shared with other buckets
   */
  S3SourceBucket(
      Supplier<S3Location> location, S3ConnectionLimits limits, ObjectStoreMetrics metrics) {
    this.location = location;
    store = new S3ObjectStore(location, CaBundle.OF_PROCESS, limits, metrics);
  }

  /**
   * Checks that a version can still be read, by reading its first byte. Sends no request for an
   * empty object.
   *
   * @throws ObjectStoreException as {@link #read}
   */
  void verify(ObjectVersion object) throws ObjectStoreException {
    if (object.bytes() > 0) {
      read(object, 0, List.of(ByteBuffer.allocate(1)));
    }
  }

  /**
   * Reads a range of one version of an object, filling the buffers exactly. Their positions and
   * limits do not change. After a failure, their contents are undefined.
   *
   * @param into buffers with at least 1 byte remaining; the range must be within the object
   * @throws ObjectStoreException {@code CHANGED} if the object was replaced, {@code NOT_FOUND} if
   *     it was deleted, {@code ARCHIVED} if it must be restored first
   */
  void read(ObjectVersion object, long offset, List<ByteBuffer> into) throws ObjectStoreException {
    int length = Math.toIntExact(into.stream().mapToLong(ByteBuffer::remaining).sum());
    S3GetBodyReader reader =
        new S3GetBodyReader(object.bytes(), offset, length, into, object, true, metrics());
    store.read(object.key(), (http, timeLeft) -> get(http, object, reader, timeLeft));
  }

  /**
   * Requests the bytes as they are stored. Some stores decompress a gzip-encoded object unless the
   * request accepts gzip. The first request does not, because a CDN would compress other objects.
   */
  private int get(
      S3HttpClient http, ObjectVersion object, S3GetBodyReader reader, Duration timeLeft)
      throws IOException {
    long deadline = System.nanoTime() + timeLeft.toNanos();
    try {
      return getVersionOrCurrent(http, object, reader, deadline);
    } catch (DamagedBodyException e) {
      if (!e.complete()) {
        throw e;
      }
      return getVersionOrCurrent(http, object, reader.acceptingGzip(), deadline);
    }
  }

  /**
   * Requests the version by its id, and otherwise the current object if it has the same ETag.
   * Reading by id needs a permission of its own, a version may expire after the same content was
   * uploaded again, and a copy of the bucket has other ids. A failure only changes the order of the
   * two requests, so it never makes a readable version unreadable.
   */
  private int getVersionOrCurrent(
      S3HttpClient http, ObjectVersion object, S3GetBodyReader reader, long deadline)
      throws IOException {
    if (object.versionId().isEmpty()) {
      return getCurrent(http, object, reader, deadline);
    }
    if (prefersCurrent.get()) {
      try {
        return getCurrent(http, object, reader, deadline);
      } catch (AwsServiceException e) {
        if (e.statusCode() != 412 && e.statusCode() != 404 && e.statusCode() != 403) {
          throw e;
        }
      } catch (ObjectStoreException e) {
        // The object was replaced or deleted; its version may be readable by now.
      }
    }
    try {
      int count = getVersion(http, object, reader, deadline);
      prefersCurrent.set(false);
      deniesVersions.set(false);
      return count;
    } catch (ObjectStoreException e) {
      if (e.kind() != ObjectStoreException.Kind.CHANGED) {
        throw e;
      }
      // In a copy of the bucket, the id belongs to another version.
      int count = getCurrent(http, object, reader, deadline);
      prefersCurrent.set(true);
      return count;
    } catch (AwsServiceException e) {
      if (!S3FailureClassifier.isVersionUnavailable(e)) {
        throw e;
      }
      int count = getCurrent(http, object, reader, deadline);
      prefersCurrent.set(true);
      if (e.statusCode() == 403 && !deniesVersions.getAndSet(true)) {
        log.warn(
            "reading objects of bucket '{}' by version id is denied, so imported files become stale"
                + " when their objects are replaced: allow s3:GetObjectVersion",
            location.get().bucket());
      }
      return count;
    }
  }

  private int getCurrent(
      S3HttpClient http, ObjectVersion object, S3GetBodyReader reader, long deadline)
      throws IOException {
    try {
      return http.get(object.key(), "", reader, until(deadline));
    } catch (AwsServiceException e) {
      if (e.statusCode() == 412 && isDeleted(http, object.key(), deadline)) {
        throw new ObjectStoreException(
            ObjectStoreException.Kind.NOT_FOUND,
            "reading '" + object.key() + "' failed: the object does not exist",
            e);
      }
      throw e;
    }
  }

  /** SeaweedFS compares If-Match with the current version, even if another one is requested. */
  private static int getVersion(
      S3HttpClient http, ObjectVersion object, S3GetBodyReader reader, long deadline)
      throws IOException {
    try {
      return http.get(object.key(), object.versionId(), reader, until(deadline));
    } catch (AwsServiceException e) {
      if (e.statusCode() != 412) {
        throw e;
      }
      return http.get(object.key(), object.versionId(), reader.withoutIfMatch(), until(deadline));
    }
  }

  /**
   * Distinguishes a deleted object from a replaced one, because its file needs a different fix.
   * Some stores, such as SeaweedFS, respond to If-Match with 412 in both cases.
   */
  private static boolean isDeleted(S3HttpClient http, String key, long deadline)
      throws IOException {
    try {
      return http.request(
          "HEAD", key, Map.of(), Map.of(), List.of(), until(deadline), found -> false);
    } catch (AwsServiceException e) {
      return e.statusCode() == 404;
    }
  }

  private static Duration until(long deadlineNanos) {
    return Duration.ofNanos(deadlineNanos - System.nanoTime());
  }

  ObjectStoreMetrics metrics() {
    return store.metrics();
  }

  /** Stops the threads and closes the connections. Idempotent. */
  @Override
  public void close() {
    store.close();
  }
}
