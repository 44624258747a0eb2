package io.curvefs.objectstore.s3;

import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.ObjectStoreMetrics;
import io.curvefs.objectstore.s3.S3ClientProvider.EndpointClients;
import io.curvefs.objectstore.s3.http.S3HttpResponse;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Future;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.hc.core5.http.HttpStatus;
import software.amazon.awssdk.awscore.exception.AwsErrorDetails;
import software.amazon.awssdk.awscore.exception.AwsServiceException;
import software.amazon.awssdk.services.s3.model.Delete;
import software.amazon.awssdk.services.s3.model.ObjectIdentifier;
import software.amazon.awssdk.services.s3.model.S3Error;

/**
 * Deletes up to 1,000 objects per request, with several requests in flight. Keys that fail in a
 * batch, and all keys on a store that does not support batch deletes, are deleted individually and
 * in parallel, each with its own retries and a specific error. Every attempt, including a retry,
 * stays within the {@link DeletionLimiter}.
 *
 * <p>A batch carries Content-MD5, because some stores require it. It is not quiet: Ceph RGW deletes
 * its keys in sequence, and its silence until the last one would count as a stall.
 */
final class BatchDeleter {

  private static final int BATCH_KEYS_MAX = 1000;
  private static final int PARALLEL_BATCHES_MAX = DeletionLimiter.KEYS_MAX / BATCH_KEYS_MAX;

  /** A batch may exceed the call's timeout this many times while its response keeps arriving. */
  private static final int SLOW_BATCH_FACTOR = 5;

  /** 10,000 single deletes a second at 30 ms need 300 in flight. */
  private static final int PARALLEL_DELETES_MAX = 384;

  /** The codes with which a store throttles single keys of a batch. */
  private static final Set<String> THROTTLING_CODES =
      Set.of(
          "SlowDown",
          "SlowDownWrite",
          "ServiceUnavailable",
          "TooManyRequests",
          "RequestLimitExceeded",
          "Throttling");

  private final DeletionLimiter limiter;
  private final ObjectStoreMetrics metrics;
  private final S3ClientProvider clients;
  private final S3CallExecutor calls;
  private final ExecutorService threads;
  private final int parallelDeletes;

  /** Set once the store has rejected a batch request; no further batches are attempted. */
  private volatile boolean oneByOne;

  BatchDeleter(
      S3ClientProvider clients,
      S3CallExecutor calls,
      ExecutorService threads,
      S3ConnectionLimits limits,
      DeletionLimiter limiter,
      ObjectStoreMetrics metrics) {
    this.limiter = limiter;
    this.metrics = metrics;
    this.clients = clients;
    this.calls = calls;
    this.threads = threads;
    this.parallelDeletes = Math.min(PARALLEL_DELETES_MAX, limits.concurrentReadsMax());
  }

  void delete(Collection<String> keys) throws ObjectStoreException {
    List<String> all = List.copyOf(keys);
    if (all.size() == 1 || oneByOne || clients.current().location().options().deletesSingly()) {
      deleteEach(all);
      return;
    }
    List<List<String>> batches = new ArrayList<>();
    for (int from = 0; from < all.size(); from += BATCH_KEYS_MAX) {
      batches.add(all.subList(from, Math.min(all.size(), from + BATCH_KEYS_MAX)));
    }
    Queue<String> undeleted = new ConcurrentLinkedQueue<>();
    AtomicBoolean rejected = new AtomicBoolean();
    inParallel(
        batches,
        Math.min(PARALLEL_BATCHES_MAX, parallelDeletes),
        batch -> {
          List<String> left = new ArrayList<>(batch);
          while (!left.isEmpty() && !rejected.get()) {
            if (!run(
                "deleting " + left.size() + " objects",
                left.size(),
                (count, timeLeft) -> tryBatch(left.subList(0, count), undeleted, timeLeft))) {
              rejected.set(true);
            }
          }
          undeleted.addAll(left);
        });
    deleteEach(undeleted);
    // set only now: successful single deletes show that the store rejects batches as such
    oneByOne = rejected.get();
  }

  private void deleteEach(Collection<String> keys) throws ObjectStoreException {
    inParallel(
        keys,
        parallelDeletes,
        key -> run("deleting '" + key + "'", 1, (count, timeLeft) -> tryOne(key, timeLeft)));
  }

  /** One attempt to delete this many keys. */
  @FunctionalInterface
  private interface Attempt {
    boolean run(int keys, Duration timeLeft) throws IOException;
  }

  /** Runs a call with retries. Each attempt gets as many of the keys as the limit then allows. */
  private boolean run(String operation, int keysMax, Attempt attempt) throws ObjectStoreException {
    return calls.run(
        operation,
        timeLeft -> {
          long begun = System.nanoTime();
          int keys = limiter.acquire(keysMax, timeLeft);
          try {
            long nanosLeft = timeLeft.toNanos() - (System.nanoTime() - begun);
            return attempt.run(
                keys, Duration.ofMillis(Math.max(1, TimeUnit.NANOSECONDS.toMillis(nanosLeft))));
          } catch (AwsServiceException e) {
            if (S3FailureClassifier.isThrottling(e)) {
              limiter.throttled();
            }
            throw e;
          } finally {
            limiter.release(keys);
          }
        });
  }

  /** Deletes one key or one batch. */
  @FunctionalInterface
  private interface Deletion<T> {
    void run(T item) throws ObjectStoreException;
  }

  /** Deletes on the calling thread and on helper threads. The first failure stops them all. */
  private <T> void inParallel(Collection<T> items, int threadsMax, Deletion<T> deletion)
      throws ObjectStoreException {
    Queue<T> left = new ConcurrentLinkedQueue<>(items);
    List<Future<?>> helpers = startHelpers(left, Math.min(threadsMax, items.size()) - 1, deletion);
    try {
      drain(left, deletion);
      for (Future<?> helper : helpers) {
        helper.get();
      }
    } catch (ExecutionException e) {
      if (e.getCause() instanceof ObjectStoreException failure) {
        throw failure;
      }
      throw new IllegalStateException("a delete failed unexpectedly", e);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw ObjectStoreException.interrupted("deleting objects", e);
    } finally {
      left.clear();
      helpers.forEach(helper -> helper.cancel(true));
    }
  }

  private <T> List<Future<?>> startHelpers(Queue<T> left, int count, Deletion<T> deletion) {
    List<Future<?>> helpers = new ArrayList<>();
    try {
      while (helpers.size() < count && !left.isEmpty()) {
        helpers.add(
            threads.submit(
                () -> {
                  drain(left, deletion);
                  return null;
                }));
      }
    } catch (RejectedExecutionException | OutOfMemoryError e) {
      // The store is closed or the host's thread limit is reached: the caller takes the keys.
    }
    return helpers;
  }

  private static <T> void drain(Queue<T> left, Deletion<T> deletion) throws ObjectStoreException {
    try {
      for (T next = left.poll(); next != null; next = left.poll()) {
        deletion.run(next);
      }
    } finally {
      left.clear();
    }
  }

  /** Returns false if the store reports that the object was missing, which counts as deleted. */
  private boolean tryOne(String key, Duration timeLeft) throws IOException {
    try {
      clients
          .current()
          .objects()
          .request(
              "DELETE", key, Map.of(), Map.of(), List.of(), timeLeft, S3HttpResponse::readDocument);
      return true;
    } catch (AwsServiceException e) {
      if (S3FailureClassifier.isMissingObject(e)) {
        return false;
      }
      throw e;
    }
  }

  static Delete batchOf(List<String> keys) {
    return Delete.builder()
        .objects(keys.stream().map(key -> ObjectIdentifier.builder().key(key).build()).toList())
        .build();
  }

  /**
   * Sends one batch. Afterwards {@code keys} has only those that were throttled.
   *
   * @param failed receives the keys with other errors
   * @return false if the store does not support batch deletes
   */
  private boolean tryBatch(List<String> keys, Collection<String> failed, Duration timeLeft) {
    Delete batch = batchOf(keys);
    Duration timeout = timeLeft.multipliedBy(SLOW_BATCH_FACTOR);
    EndpointClients now = clients.current();
    List<S3Error> errors;
    try {
      errors =
          now.sdk()
              .get()
              .deleteObjects(
                  r ->
                      r.bucket(now.bucket())
                          .delete(batch)
                          .overrideConfiguration(o -> o.apiCallTimeout(timeout)))
              .errors();
    } catch (AwsServiceException e) {
      if (S3FailureClassifier.rejectsBatchDelete(e)) {
        return false;
      }
      throw e;
    }
    List<String> throttled = new ArrayList<>();
    for (S3Error error : errors) {
      if (THROTTLING_CODES.contains(String.valueOf(error.code()))) {
        throttled.add(error.key());
      } else if (!"NoSuchKey".equals(error.code())) {
        failed.add(error.key());
      }
    }
    if (throttled.size() >= keys.size()) { // no progress, so the retry must pause and time out
      throw AwsServiceException.builder()
          .statusCode(HttpStatus.SC_SERVICE_UNAVAILABLE)
          .awsErrorDetails(
              AwsErrorDetails.builder()
                  .errorCode(errors.get(0).code())
                  .errorMessage(errors.get(0).message())
                  .build())
          .build();
    }
    if (!throttled.isEmpty()) {
      metrics.countThrottled();
      limiter.throttled();
    }
    keys.clear();
    keys.addAll(throttled);
    return true;
  }
}
