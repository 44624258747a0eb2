package io.curvefs.objectstore.aws;

import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.ObjectStoreException.Kind;
import io.curvefs.objectstore.ObjectStoreMetrics;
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
final class S3Calls {

  private final S3Failures failures;
  private final S3Limits limits;
  private final ObjectStoreMetrics metrics;
  private final StoreWatch watch;
  private final PutQueue queue;
  private final ExecutorService threads;
  private final ScheduledExecutorService timer;

  /** Puts that have not completed. */
  private final Set<Put> underWay = ConcurrentHashMap.newKeySet();

  private volatile boolean closed;
  private volatile boolean hasRead;
  private volatile boolean hasWritten;

  /**
   * Creates the executor.
   *
   * @param threads runs the puts that {@link PutQueue} admits, one thread each
   * @param timer schedules the retries of puts
   */
  S3Calls(
      S3Failures failures,
      S3Limits limits,
      ObjectStoreMetrics metrics,
      StoreWatch watch,
      ExecutorService threads,
      ScheduledExecutorService timer) {
    this.failures = failures;
    this.limits = limits;
    this.metrics = metrics;
    this.watch = watch;
    this.queue = new PutQueue(limits.concurrentPutsMax(), limits.totalBound(), System::nanoTime);
    this.threads = threads;
    this.timer = timer;
  }

  /** One attempt of a call. */
  interface Attempt<T> {
    T within(Duration timeLeft) throws IOException;
  }

  /**
   * Runs a blocking call.
   *
   * @param doing describes the operation for messages, such as {@code reading 'key'}
   * @param call run once per attempt
   */
  <T> T run(String doing, Attempt<T> call) throws ObjectStoreException {
    return run(doing, call, newRepetition(limits.totalBound()));
  }

  private <T> T run(String doing, Attempt<T> call, Repetition repetition)
      throws ObjectStoreException {
    while (true) {
      if (closed) {
        throw counted(closedWhile(doing));
      }
      ObjectStoreException failure = null;
      watch.begun();
      try {
        return call.within(repetition.timeLeft());
      } catch (IOException | SdkException | IllegalStateException | RejectedExecutionException e) {
        failure = explained(doing, e);
      } finally {
        watch.ended(failure);
      }
      pause(doing, pauseAfter(failure, repetition));
    }
  }

  /** Runs a read. A rejection is retried too if earlier reads have succeeded. */
  <T> T read(String doing, Attempt<T> call) throws ObjectStoreException {
    Repetition repetition = newRepetition(limits.totalBound());
    if (hasRead) {
      repetition.refusalsPass();
    }
    T answer = run(doing, call, repetition);
    hasRead = true;
    return answer;
  }

  /**
   * Starts or queues a put. Its timeout starts when it is sent.
   *
   * @param bytes the number of bytes to send
   */
  CompletableFuture<Void> start(String doing, long bytes, Attempt<?> call) {
    Put put = new Put(doing, bytes, call);
    underWay.add(put);
    put.result.whenComplete((done, failure) -> underWay.remove(put));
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
  void failRest() {
    for (Put put : underWay) {
      put.fail(counted(closedWhile(put.doing)));
    }
  }

  /** A put with all its attempts. */
  private final class Put implements PutQueue.Put {
    private final String doing;
    private final long bytes;
    private final Attempt<?> call;
    private final Repetition repetition = newRepetition(limits.movingPutBound());
    private final CompletableFuture<Void> result = new CompletableFuture<>();

    Put(String doing, long bytes, Attempt<?> call) {
      this.doing = doing;
      this.bytes = bytes;
      this.call = call;
    }

    @Override
    public long bytes() {
      return bytes;
    }

    @Override
    public void send() {
      repetition.begin();
      if (hasWritten) {
        repetition.refusalsPass();
      }
      begin();
    }

    @Override
    public void giveUp(ObjectStoreException failure) {
      fail(counted(failure));
    }

    private void begin() {
      try {
        threads.execute(this::attempt);
      } catch (OutOfMemoryError e) { // thrown when the host's thread limit is reached
        repeat(
            explained(doing, new IOException("no thread could be started: " + e.getMessage(), e)));
      } catch (RejectedExecutionException e) {
        fail(counted(closedWhile(doing)));
      }
    }

    private void attempt() {
      if (closed) {
        fail(counted(closedWhile(doing)));
        return;
      }
      long begun = System.nanoTime();
      ObjectStoreException failure = null;
      watch.begun();
      try {
        call.within(repetition.timeLeft());
      } catch (IOException | RuntimeException e) {
        // every failure must reach the caller that waits for the put
        failure = explained(doing, e);
      }
      watch.ended(failure);
      if (failure == null) {
        succeed();
        return;
      }
      if (movedBytesSince(begun)) {
        repetition.moved();
      }
      repeat(failure);
    }

    /**
     * Infers progress from the attempt's duration: only its last stall timeout can have passed
     * without a transfer.
     */
    private boolean movedBytesSince(long begunNanos) {
      return System.nanoTime() - begunNanos > 2 * limits.stallTimeout().toNanos();
    }

    private void repeat(ObjectStoreException failure) {
      try {
        timer.schedule(this::begin, pauseAfter(failure, repetition), TimeUnit.NANOSECONDS);
      } catch (ObjectStoreException e) {
        fail(e);
      } catch (RejectedExecutionException e) {
        fail(counted(closedWhile(doing)));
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

  private ObjectStoreException explained(String doing, Throwable failure) {
    return closed ? closedWhile(doing) : failures.explain(doing, failure);
  }

  /** Counts a retry and returns its delay in nanoseconds, or counts an error and throws it. */
  private long pauseAfter(ObjectStoreException failure, Repetition repetition)
      throws ObjectStoreException {
    try {
      long pauseNanos = repetition.pauseAfter(failure);
      metrics.retry();
      return pauseNanos;
    } catch (ObjectStoreException e) {
      throw counted(e);
    }
  }

  private void pause(String doing, long nanos) throws ObjectStoreException {
    try {
      TimeUnit.NANOSECONDS.sleep(nanos);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw counted(ObjectStoreException.interrupted(doing, e));
    }
  }

  /**
   * Creates the retry policy for one call.
   *
   * @param whole the timeout of the whole call
   */
  private Repetition newRepetition(Duration whole) {
    return new Repetition(
        limits.totalBound(),
        whole,
        System::nanoTime,
        () -> ThreadLocalRandom.current().nextDouble());
  }

  private static ObjectStoreException closedWhile(String doing) {
    return new ObjectStoreException(Kind.REJECTED, doing + " failed: the store is closed");
  }

  private ObjectStoreException counted(ObjectStoreException failure) {
    metrics.error();
    return failure;
  }
}
