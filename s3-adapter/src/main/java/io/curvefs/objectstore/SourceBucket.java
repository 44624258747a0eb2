package io.curvefs.objectstore;

import java.nio.ByteBuffer;
import java.util.List;

/**
 * Read-only access to a bucket from which files are imported. Its owner may replace or delete an
 * object at any time, so every read names the version that it expects.
 *
 * <p>Thread-safe. Every call blocks, is interruptible, and ends within the store's timeout; by then
 * transient failures have already been retried.
 */
public interface SourceBucket extends AutoCloseable {

  /**
   * Reads a range of one version of an object, filling the buffers exactly. Their positions and
   * limits do not change. After a failure, their contents are undefined.
   *
   * @param into buffers with at least 1 byte remaining; the range must be within the object
   * @throws ObjectStoreException {@code CHANGED} if the object was replaced, {@code NOT_FOUND} if
   *     it was deleted, {@code ARCHIVED} if it must be restored first
   */
  void read(ObjectVersion object, long offset, List<ByteBuffer> into) throws ObjectStoreException;

  /**
   * Checks that a version can still be read, by reading its first byte. Sends no request for an
   * empty object.
   *
   * @throws ObjectStoreException as {@link #read}
   */
  default void verify(ObjectVersion object) throws ObjectStoreException {
    if (object.bytes() > 0) {
      read(object, 0, List.of(ByteBuffer.allocate(1)));
    }
  }

  /** Returns the request counters. */
  ObjectStoreMetrics metrics();

  /** Stops the threads and closes the connections. Idempotent. */
  @Override
  void close();
}
