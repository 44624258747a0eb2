package io.curvefs.objectstore;

import io.curvefs.objectstore.PrefixListing.Position;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import org.jspecify.annotations.Nullable;

/**
 * A bucket of immutable objects.
 *
 * <p>An object is written once and never overwritten with different content, so every operation is
 * idempotent. Thread-safe. Every call ends within the store's timeout, with a result or an {@link
 * ObjectStoreException}; by then the store has already retried transient failures.
 *
 * <p>Buffers: only the bytes between position and limit are used, in list order. Positions and
 * limits never change, on success or failure. Direct buffers are transferred without a copy.
 */
public interface ObjectStore extends AutoCloseable {

  /**
   * Writes one object and completes when it is durable in the store.
   *
   * <p>The caller must not modify the buffers until the future completes. It completes on one of
   * the store's threads, which must not be blocked. A failed put may still take effect later, so
   * its key must never be reused for different content; retrying with the same content is safe.
   * Partial objects are never visible. Cancelling the future does not stop the upload.
   *
   * @return a future that fails with {@link ObjectStoreException}
   */
  CompletableFuture<Void> put(String key, List<ByteBuffer> body);

  /**
   * The bytes of puts that the store keeps in flight at present; further puts queue. A caller
   * saturates the link by offering about twice as much. Does not block.
   *
   * @return 0 if the store does not measure its link
   */
  default long uploadWindowBytes() {
    return 0;
  }

  /** Writes one object and waits for it; otherwise as {@link #put}. */
  default void putAndWait(String key, List<ByteBuffer> body) throws ObjectStoreException {
    CompletableFuture<Void> put = put(key, body);
    try {
      put.get();
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw ObjectStoreException.interrupted("writing '" + key + "'", e);
    } catch (ExecutionException e) {
      if (e.getCause() instanceof ObjectStoreException failure) {
        // A new exception, to capture this thread's stack trace.
        throw new ObjectStoreException(
            failure.kind(), String.valueOf(failure.getMessage()), failure);
      }
      throw new IllegalStateException("writing '" + key + "' failed unexpectedly", e.getCause());
    }
  }

  /**
   * Reads {@code length} bytes at {@code offset} into the buffers, filling them exactly. Blocks the
   * calling thread; interruptible.
   *
   * <p>A read of a whole object is verified against the checksum that {@link #put} stored with it;
   * a partial read is checked only for length. After a failure, the contents of the buffers are
   * undefined.
   *
   * @param objectLength the expected size of the whole object in bytes, at least 1; a different
   *     size is reported as {@code CORRUPT}
   * @param offset the first byte, 0 or more
   * @param length the number of bytes, at least 1; the range must be within the object
   * @param into buffers with a total of {@code length} bytes remaining, owned by the caller
   */
  void get(String key, int objectLength, int offset, int length, List<ByteBuffer> into)
      throws ObjectStoreException;

  /**
   * Like {@link #get}, for an object that may not have been written yet, which is not an error.
   *
   * @return false if the object is missing or access is denied, which is how S3 reports a missing
   *     key to a caller that may not list the bucket
   */
  default boolean tryGet(
      String key, int objectLength, int offset, int length, List<ByteBuffer> into)
      throws ObjectStoreException {
    try {
      get(key, objectLength, offset, length, into);
      return true;
    } catch (ObjectStoreException e) {
      if (e.mayBeMissing()) {
        return false;
      }
      throw e;
    }
  }

  /**
   * Deletes objects; a missing object counts as deleted. Blocks the calling thread. After a
   * failure, any subset may have been deleted, and the call can be retried. The store's timeout
   * applies to each batch of up to 1,000 keys. Deletion slows down while the store throttles.
   */
  void delete(Collection<String> keys) throws ObjectStoreException;

  /**
   * Sends one list request, whose response may be short or empty. Blocks the calling thread. Only
   * {@link #list} and stores that wrap another one call this.
   *
   * @param limit the maximum number of objects, 1 to 1000
   */
  ListResponse requestListing(String prefix, Position from, int limit) throws ObjectStoreException;

  /**
   * Lists the first {@code limit} objects in key order, or fewer only if no more exist, in as many
   * requests as the store needs. Blocks the calling thread. Only code that wants a bounded part of
   * a listing calls this.
   *
   * @param prefix the key prefix; empty for all objects
   * @param startAfter the last key of the previous page, or null for the first page
   * @param limit 1 to 1000
   */
  default ObjectListPage list(String prefix, @Nullable String startAfter, int limit)
      throws ObjectStoreException {
    return ListPageReader.read(this, prefix, startAfter == null ? "" : startAfter, limit);
  }

  /** Looks up one object in a listing, where it precedes all other keys that start with its key. */
  default Optional<ObjectListPage.ListedObject> find(String key) throws ObjectStoreException {
    return list(key, null, 1).objects().stream().filter(one -> one.key().equals(key)).findAny();
  }

  /** Lists all objects under a prefix that has few enough to fit in memory. */
  default List<ObjectListPage.ListedObject> listAll(String prefix) throws ObjectStoreException {
    List<ObjectListPage.ListedObject> objects = new ArrayList<>();
    String after = null;
    do {
      ObjectListPage page = list(prefix, after, PrefixListing.PAGE_OBJECTS_MAX);
      objects.addAll(page.objects());
      after = page.next();
    } while (after != null);
    return objects;
  }

  /**
   * Whether deleted objects below a prefix are known to stay for ever as old versions. Blocks the
   * calling thread, but does not retry.
   *
   * @return false also if the bucket's settings cannot be read
   */
  default boolean keepsOldVersions(String prefix) {
    return false;
  }

  /**
   * Describes a lifecycle rule that expires or archives current objects below a prefix. Blocks the
   * calling thread, but does not retry.
   *
   * @throws ObjectStoreException if the rules cannot be read, which the keys need not allow
   */
  default Optional<String> findHarmfulRule(String prefix) throws ObjectStoreException {
    return Optional.empty();
  }

  /** Returns this store's request counters. */
  ObjectStoreMetrics metrics();

  /**
   * Stops the store's threads and closes its connections. In-flight puts fail; blocking calls fail
   * or finish. Idempotent.
   */
  @Override
  void close();
}
