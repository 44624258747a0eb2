package io.curvefs.client.mount;

import io.curvefs.cache.CacheMissBlockLoader;
import io.curvefs.cache.RunningPrefetch;
import io.curvefs.cache.queue.AbandonableCallRunner;
import io.curvefs.client.throttle.BandwidthLimit;
import io.curvefs.objectstore.ForwardingObjectStore;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.runtime.flow.ByteRateLimiter;
import io.curvefs.runtime.io.ChecksummedBuffers;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.RejectedExecutionException;

/**
 * Applies a mount's bandwidth limits. A request waits before it reaches the store, so the wait does
 * not count towards its timeout, and the store does not take it for a stalled transfer. Owns the
 * store. Thread-safe.
 */
final class ThrottledObjectStore extends ForwardingObjectStore {
  /** The number of small puts that may overtake each large one. */
  private static final int SMALL_PUT_THREADS = 32;

  private final BandwidthLimit uploads;
  private final BandwidthLimit downloads;

  // The queues are bounded by the write buffer, which holds the bodies.
  private final ExecutorService smallPuts =
      AbandonableCallRunner.pool("upload-limit", SMALL_PUT_THREADS, new LinkedBlockingQueue<>());
  private final ExecutorService largePuts =
      AbandonableCallRunner.pool("upload-limit", 1, new LinkedBlockingQueue<>());

  private volatile boolean closed;

  ThrottledObjectStore(ObjectStore store, ByteRateLimiter uploads, ByteRateLimiter downloads) {
    super(store);
    this.uploads = new BandwidthLimit(uploads);
    this.downloads = new BandwidthLimit(downloads);
  }

  @Override
  public CompletableFuture<Void> put(String key, List<ByteBuffer> body) {
    if (uploads.isUnlimited()) {
      return store.put(key, body);
    }
    List<ByteBuffer> content = ChecksummedBuffers.copyOf(body);
    long bytes = content.stream().mapToLong(ByteBuffer::remaining).sum();
    CompletableFuture<Void> result = new CompletableFuture<>();
    try {
      (BandwidthLimit.isSmall(bytes) ? smallPuts : largePuts)
          .execute(() -> admitAndPut(key, content, bytes, result));
    } catch (RejectedExecutionException | OutOfMemoryError e) { // closed, or no thread can start
      result.completeExceptionally(
          new ObjectStoreException(
              ObjectStoreException.Kind.REJECTED,
              "writing '" + key + "' could not start: " + e,
              e));
    }
    return result;
  }

  /**
   * At most one second of the limit. More would only wait here in the order of arrival, where the
   * caller can no longer put an awaited block first.
   */
  @Override
  public long uploadWindowBytes() {
    long window = store.uploadWindowBytes();
    return uploads.isUnlimited() ? window : Math.min(window, uploads.bytesPerSecond());
  }

  private void admitAndPut(
      String key, List<ByteBuffer> content, long bytes, CompletableFuture<Void> result) {
    if (result.isDone() && !result.isCancelled()) {
      return; // it stayed in the queue after a thread failed to start
    }
    try {
      if (!closed) {
        uploads.admit(bytes);
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt(); // by close, so the store rejects the put
    }
    // thenCompose would wrap the failure in a CompletionException.
    var unused =
        store
            .put(key, content)
            .handle(
                (done, failure) ->
                    failure == null
                        ? result.complete(null)
                        : result.completeExceptionally(failure));
  }

  @Override
  public void get(String key, int objectLength, int offset, int length, List<ByteBuffer> into)
      throws ObjectStoreException {
    admitDownload(key, length);
    store.get(key, objectLength, offset, length, into);
  }

  @Override
  public boolean tryGet(String key, int objectLength, int offset, int length, List<ByteBuffer> into)
      throws ObjectStoreException {
    admitDownload(key, length);
    return store.tryGet(key, objectLength, offset, length, into);
  }

  /**
   * Returns a loader whose imported blocks, which are in other buckets, share the download limit.
   */
  CacheMissBlockLoader throttleImports(CacheMissBlockLoader loader) {
    return (id, offset, length, into) -> {
      var imported = id.imported();
      if (imported != null) {
        admitDownload(imported.getKey(), length);
      }
      loader.load(id, offset, length, into);
    };
  }

  private void admitDownload(String key, int bytes) throws ObjectStoreException {
    if (downloads.isUnlimited()) {
      return;
    }
    long begun = System.nanoTime();
    try {
      RunningPrefetch prefetch = RunningPrefetch.current();
      downloads.admit(
          bytes,
          prefetch == null
              ? null
              : new BandwidthLimit.Speculation(
                  prefetch.sequence(), prefetch.isAwaited(), prefetch.isWanted()));
      store.metrics().waitedForDownloadLimit(System.nanoTime() - begun);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw ObjectStoreException.interrupted("reading '" + key + "'", e);
    }
  }

  /** For tests. */
  int waitingDownloads() {
    return downloads.waiting();
  }

  /** Closes the store, which then fails the puts that were waiting. */
  @Override
  public void close() {
    store.close();
    closed = true;
    smallPuts.shutdownNow().forEach(Runnable::run);
    largePuts.shutdownNow().forEach(Runnable::run);
  }
}
