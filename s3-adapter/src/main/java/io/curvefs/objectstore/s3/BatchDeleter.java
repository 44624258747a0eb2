package io.curvefs.objectstore.s3;

import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.s3.S3ClientProvider.EndpointClients;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Optional;
import software.amazon.awssdk.awscore.exception.AwsServiceException;
import software.amazon.awssdk.services.s3.model.Delete;
import software.amazon.awssdk.services.s3.model.ObjectIdentifier;
import software.amazon.awssdk.services.s3.model.S3Error;

/**
 * Deletes up to 1,000 objects per request. Keys that fail in a batch, and all keys on a store that
 * does not support batch deletes, are deleted individually, each with its own retries and a
 * specific error.
 */
final class BatchDeleter {

  private static final int BATCH_KEYS_MAX = 1000;

  private final S3ClientProvider clients;
  private final S3CallExecutor calls;

  /** Set once the store has rejected a batch request; no further batches are attempted. */
  private volatile boolean oneByOne;

  BatchDeleter(S3ClientProvider clients, S3CallExecutor calls) {
    this.clients = clients;
    this.calls = calls;
  }

  void delete(Collection<String> keys) throws ObjectStoreException {
    List<String> all = List.copyOf(keys);
    for (int from = 0; from < all.size(); from += BATCH_KEYS_MAX) {
      deleteBatch(all.subList(from, Math.min(all.size(), from + BATCH_KEYS_MAX)));
    }
  }

  private void deleteBatch(List<String> keys) throws ObjectStoreException {
    if (keys.size() == 1 || oneByOne) {
      deleteEach(keys);
      return;
    }
    Optional<List<String>> left =
        calls.run("deleting " + keys.size() + " objects", timeLeft -> tryBatch(keys, timeLeft));
    deleteEach(left.orElse(keys));
    // set only now: successful single deletes show that the store rejects batches as such
    oneByOne = left.isEmpty();
  }

  private void deleteEach(List<String> keys) throws ObjectStoreException {
    for (String key : keys) {
      calls.run("deleting '" + key + "'", timeLeft -> tryOne(key, timeLeft));
    }
  }

  /** Returns false if the store reports that the object was missing, which counts as deleted. */
  private boolean tryOne(String key, Duration timeLeft) {
    EndpointClients now = clients.current();
    try {
      now.sdk()
          .get()
          .deleteObject(
              r ->
                  r.bucket(now.bucket())
                      .key(key)
                      .overrideConfiguration(o -> o.apiCallTimeout(timeLeft)));
      return true;
    } catch (AwsServiceException e) {
      if (S3FailureClassifier.isMissingObject(e)) {
        return false;
      }
      throw e;
    }
  }

  /**
   * Returns the keys that were not deleted, or an empty Optional if the store does not support
   * batch deletes.
   */
  private Optional<List<String>> tryBatch(List<String> keys, Duration timeLeft) {
    List<ObjectIdentifier> objects =
        keys.stream().map(key -> ObjectIdentifier.builder().key(key).build()).toList();
    Delete batch = Delete.builder().objects(objects).quiet(true).build();
    EndpointClients now = clients.current();
    try {
      List<S3Error> errors =
          now.sdk()
              .get()
              .deleteObjects(
                  r ->
                      r.bucket(now.bucket())
                          .delete(batch)
                          .overrideConfiguration(o -> o.apiCallTimeout(timeLeft)))
              .errors();
      return Optional.of(
          errors.stream()
              .filter(error -> !"NoSuchKey".equals(error.code()))
              .map(S3Error::key)
              .toList());
    } catch (AwsServiceException e) {
      if (S3FailureClassifier.rejectsBatchDelete(e)) {
        return Optional.empty();
      }
      throw e;
    }
  }
}
