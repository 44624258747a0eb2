package io.curvefs.objectstore.s3;

import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectListPage.ListedObject;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.s3.http.ErrorResponseParser;
import io.curvefs.proto.ObjectStoreConfig;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.List;
import java.util.UUID;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import software.amazon.awssdk.awscore.exception.AwsServiceException;
import software.amazon.awssdk.services.s3.model.S3Error;

/** Detects whether a store deletes objects in batches. */
final class BatchDeletionDetector {
  /** Short, so that a store that never answers a batch does not make the command time out. */
  private static final S3ConnectionLimits LIMITS =
      S3ConnectionLimits.DEFAULTS.withTotalTimeout(Duration.ofSeconds(10));

  private static final Logger log = LoggerFactory.getLogger(BatchDeletionDetector.class);

  private BatchDeletionDetector() {}

  /**
   * Writes two objects, deletes them in one batch, and returns the configuration with the result.
   *
   * @param uuid the file system's UUID
   * @throws ObjectStoreException if a request other than the batch fails
   */
  static ObjectStoreConfig probedConfig(ObjectStoreConfig requested, String uuid)
      throws ObjectStoreException {
    String prefix = ObjectKeys.prefix(uuid) + "probe-" + UUID.randomUUID();
    List<String> keys = List.of(prefix + "-1", prefix + "-2");
    S3Location location = S3Location.of(requested);
    try (S3ObjectStore store = S3ObjectStore.open(location, S3ConnectionLimits.DEFAULTS)) {
      for (String key : keys) {
        store.putAndWait(key, List.of(ByteBuffer.allocate(1)));
      }
      String error = tryBatch(location, keys);
      if (error.isEmpty() && anyRemains(store, prefix)) {
        error = "the objects remained";
      }
      if (!error.isEmpty()) {
        for (String key : keys) {
          store.delete(List.of(key));
        }
      }
      return requested.toBuilder().setBatchDeleteError(error).build();
    }
  }

  /** A listing may still show a deleted object. */
  private static boolean anyRemains(S3ObjectStore store, String prefix)
      throws ObjectStoreException {
    for (ListedObject listed : store.listAll(prefix)) {
      if (store.tryGet(listed.key(), 1, 0, 1, List.of(ByteBuffer.allocate(1)))) {
        return true;
      }
    }
    return false;
  }

  /**
   * Returns the error, without the store's message, which may name keys; empty if there is none.
   */
  private static String tryBatch(S3Location location, List<String> keys) {
    try (S3ObjectStore store = S3ObjectStore.open(location, LIMITS)) {
      List<S3Error> errors =
          store.callSdk(
              "deleting a batch",
              (sdk, timeout) ->
                  sdk.deleteObjects(
                          r ->
                              r.bucket(location.bucket())
                                  .delete(BatchDeleter.batchOf(keys))
                                  .overrideConfiguration(timeout))
                      .errors());
      return errors.stream()
          .map(error -> String.valueOf(error.code()))
          .filter(code -> !code.equals("NoSuchKey")) // after a retry
          .findFirst()
          .orElse("");
    } catch (ObjectStoreException e) {
      log.warn("the test of batch deletion failed: {}", e.getMessage());
      for (Throwable cause = e; cause != null; cause = cause.getCause()) {
        if (cause instanceof AwsServiceException response) {
          return ("HTTP " + response.statusCode() + " " + ErrorResponseParser.code(response))
              .strip();
        }
      }
      return "no valid response; the cause is above or in the metaserver's log";
    }
  }
}
