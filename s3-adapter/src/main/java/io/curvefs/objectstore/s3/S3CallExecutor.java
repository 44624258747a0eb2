package io.curvefs.objectstore.s3;

import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.ObjectStoreException.Kind;
import io.curvefs.objectstore.ObjectStoreMetrics;
import io.curvefs.objectstore.s3.http.CaBundle;
import java.io.IOException;
import java.time.Duration;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import software.amazon.awssdk.core.exception.SdkException;

/**
 * Runs S3 calls: retries them, converts their failures to {@link ObjectStoreException}, and rejects
 * them after close. The SDK's own retries are disabled, so that the timeout holds and the last real
 * failure is known.
 */
final class S3CallExecutor {

  private final S3FailureClassifier failures;
  private final S3ConnectionLimits limits;
  private final ObjectStoreMetrics metrics;
  private final S3OutageMonitor watch;
  private final Runnable onThrottling;
  private final PutQueue queue;
  private final ExecutorService threads;
  private final ScheduledExecutorService timer;

  /** Puts that have not completed. */
  private final Set<RetryingPut> pendingPuts = ConcurrentHashMap.newKeySet();

  private volatile boolean closed;
  private volatile boolean hasRead;
  private volatile boolean hasWritten;

  /**
   * Creates the executor.
   *
   * @param onThrottling runs when the store has throttled an attempt
   * @param threads runs the puts that {@link PutQueue} admits, one thread each
   * @param timer schedules the retries of puts
   */
  S3CallExecutor(
      S3FailureClassifier failures,
      S3ConnectionLimits limits,
      ObjectStoreMetrics metrics,
      S3OutageMonitor watch,
      Runnable onThrottling,
      ExecutorService threads,
      ScheduledExecutorService timer) {
    this.failures = failures;
    this.limits = limits;
    this.metrics = metrics;
    this.watch = watch;
    this.onThrottling = onThrottling;
    this.queue = new PutQueue(limits.concurrentPutsMax(), limits.totalTimeout(), System::nanoTime);
    this.threads = threads;
    this.timer = timer;
  }

  /** One attempt of a call. */
  interface CallAttempt<T> {
    T run(Duration timeLeft) throws IOException;
  }

  /**
   * Runs a blocking call. Unlike a read or a put, it does not wait for a trusted certificate.
   *
   * @param operation describes the operation for messages, such as {@code reading 'key'}
   * @param call run once per attempt
   */
  <T> T run(String operation, CallAttempt<T> call) throws ObjectStoreException {
    S3RetryPolicy retryPolicy = newRetryPolicy(limits.totalTimeout());
    retryPolicy.failOnUnknownIssuer();
    return run(operation, call, retryPolicy);
  }

  private <T> T run(String operation, CallAttempt<T> call, S3RetryPolicy retryPolicy)
      throws ObjectStoreException {
    while (true) {
      if (closed) {
        throw counted(closedWhile(operation));
      }
      ObjectStoreException failure = null;
      watch.attemptStarted();
      try {
        return call.run(retryPolicy.timeLeft());
      } catch (IOException | SdkException | IllegalStateException | RejectedExecutionException e) {
        failure = explained(operation, e);
      } catch (IllegalArgumentException e) {
        if (!(e.getCause() instanceof CaBundle.UnusableException)) { // from creating the SDK client
          throw e;
        }
        failure = explained(operation, e);
      } finally {
        watch.attemptFinished(failure);
      }
      pause(operation, pauseAfter(failure, retryPolicy));
    }
  }

  /** Runs a read. A rejection is retried too if earlier reads have succeeded. */
  <T> T read(String operation, CallAttempt<T> call) throws ObjectStoreException {
    S3RetryPolicy retryPolicy = newRetryPolicy(limits.totalTimeout());
    if (hasRead) {
      retryPolicy.retryRejections();
    }
    T result = run(operation, call, retryPolicy);
    hasRead = true;
    return result;
  }

  /**
   * Starts or queues a put. Its timeout starts when it is sent.
   *
   * @param bytes the number of bytes to send
   */
  CompletableFuture<Void> start(String operation, long bytes, CallAttempt<?> call) {
    RetryingPut put = new RetryingPut(operation, bytes, call);
    pendingPuts.add(put);
    put.result.whenComplete((done, failure) -> pendingPuts.remove(put));
    queue.add(put);
    return put.result;
  }

  long uploadWindowBytes() {
    return queue.windowBytes();
  }

  /** Prevents further attempts from starting. */
  void close() {
    closed = true;
    watch.close();
  }

  /** Fails the remaining puts. Call this only when no thread can access their buffers any more. */
  void failPendingPuts() {
    for (RetryingPut put : pendingPuts) {
      put.fail(counted(closedWhile(put.operation)));
    }
  }

  /** A put with all its attempts. */
  private final class RetryingPut implements PutQueue.PutTask {
    private final String operation;
    private final long bytes;
    private final CallAttempt<?> call;
    private final S3RetryPolicy retryPolicy = newRetryPolicy(limits.progressingPutTimeout());
    private final CompletableFuture<Void> result = new CompletableFuture<>();

    RetryingPut(String operation, long bytes, CallAttempt<?> call) {
      this.operation = operation;
      this.bytes = bytes;
      this.call = call;
    }

    @Override
    public long bytes() {
      return bytes;
    }

    @Override
    public void send() {
      retryPolicy.begin();
      if (hasWritten) {
        retryPolicy.retryRejections();
      }
      begin();
    }

    @Override
    public void abort(ObjectStoreException failure) {
      fail(counted(failure));
    }

    private void begin() {
      try {
        threads.execute(this::attempt);
      } catch (OutOfMemoryError e) { // thrown when the host's thread limit is reached
        scheduleRetry(
            explained(
                operation, new IOException("no thread could be started: " + e.getMessage(), e)));
      } catch (RejectedExecutionException e) {
        fail(counted(closedWhile(operation)));
      }
    }

    private void attempt() {
      if (closed) {
        fail(counted(closedWhile(operation)));
        return;
      }
      long begun = System.nanoTime();
      ObjectStoreException failure = null;
      watch.attemptStarted();
      try {
        call.run(retryPolicy.timeLeft());
      } catch (IOException | RuntimeException e) {
        // every failure must reach the caller that waits for the put
        failure = explained(operation, e);
      }
      watch.attemptFinished(failure);
      if (failure == null) {
        succeed();
        return;
      }
      if (movedBytesSince(begun)) {
        retryPolicy.recordProgress();
      }
      scheduleRetry(failure);
    }

    /**
     * Infers progress from the attempt's duration: only its last stall timeout can have passed
     * without a transfer.
     */
    private boolean movedBytesSince(long begunNanos) {
      return System.nanoTime() - begunNanos > 2 * limits.stallTimeout().toNanos();
    }

    private void scheduleRetry(ObjectStoreException failure) {
      try {
        timer.schedule(this::begin, pauseAfter(failure, retryPolicy), TimeUnit.NANOSECONDS);
      } catch (ObjectStoreException e) {
        fail(e);
      } catch (RejectedExecutionException e) {
        fail(counted(closedWhile(operation)));
      }
    }

    private void succeed() {
      hasWritten = true;
      result.complete(null);
      queue.done(this, null);
    }

    void fail(ObjectStoreException failure) {
      result.completeExceptionally(failure);
      queue.done(this, failure);
    }
  }

  private ObjectStoreException explained(String operation, Throwable failure) {
    return closed ? closedWhile(operation) : failures.classify(operation, failure);
  }

  /** Counts a retry and returns its delay in nanoseconds, or counts an error and throws it. */
  private long pauseAfter(ObjectStoreException failure, S3RetryPolicy retryPolicy)
      throws ObjectStoreException {
    if (S3FailureClassifier.isThrottling(failure)) {
      metrics.countThrottled();
      onThrottling.run();
    }
    try {
      long pauseNanos = retryPolicy.backoffAfter(failure);
      metrics.retry();
      return pauseNanos;
    } catch (ObjectStoreException e) {
      throw counted(e);
    }
  }

  private void pause(String operation, long nanos) throws ObjectStoreException {
    try {
      TimeUnit.NANOSECONDS.sleep(nanos);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw counted(ObjectStoreException.interrupted(operation, e));
    }
  }

  /** Creates the retry policy for one call with this total timeout. */
  private S3RetryPolicy newRetryPolicy(Duration totalTimeout) {
    return new S3RetryPolicy(
        limits.totalTimeout(),
        totalTimeout,
        System::nanoTime,
        () -> ThreadLocalRandom.current().nextDouble());
  }

  private static ObjectStoreException closedWhile(String operation) {
    return new ObjectStoreException(Kind.REJECTED, operation + " failed: the store is closed");
  }

  private ObjectStoreException counted(ObjectStoreException failure) {
    metrics.error();
    return failure;
  }
}
