package io.curvefs.objectstore.aws;

import io.curvefs.objectstore.ListPage;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.ObjectStoreMetrics;
import io.curvefs.objectstore.S3Location;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Objects;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/** One bucket of an S3 service. Thread-safe. */
public final class S3ObjectStore implements ObjectStore {

  private static final int LIST_KEYS_MAX = 1000;

  /**
   * Limits consecutive empty pages. Some stores return an empty page for each run of deleted keys
   * that they scan.
   */
  private static final int EMPTY_PAGES_MAX = 1000;

  /** Number of connection checks per stall timeout. */
  private static final int LOOKS_PER_STALL = 8;

  /**
   * How long close waits for threads. All connections are closed by then; a remaining thread can
   * only be in a DNS lookup and accesses no buffer.
   */
  private static final Duration THREADS_END = Duration.ofSeconds(2);

  private static final int LOOK_MILLIS_MIN = 10;

  /** Short enough to find a straggler soon after it is overdue. */
  private static final int LOOK_MILLIS_MAX = 200;

  private final ObjectStoreMetrics metrics = new ObjectStoreMetrics();
  private final S3Limits limits;
  private final ExecutorService threads = Executors.newCachedThreadPool(task -> named(task, "s3"));
  private final ScheduledExecutorService timer =
      Executors.newSingleThreadScheduledExecutor(task -> named(task, "s3-timer"));
  private final S3Clients clients;
  private final S3Calls calls;
  private final BatchDelete batchDelete;

  private S3ObjectStore(Supplier<S3Location> where, S3Limits limits) {
    this.limits = limits;
    this.clients = new S3Clients(where, limits, metrics);
    StoreWatch watch = new StoreWatch(metrics, System::nanoTime, this::silence);
    this.calls =
        new S3Calls(new S3Failures(clients, limits), limits, metrics, watch, threads, timer);
    this.batchDelete = new BatchDelete(clients, calls);
    timer.scheduleWithFixedDelay(watch::look, 1, 1, TimeUnit.SECONDS);
    long millis =
        Math.max(
            LOOK_MILLIS_MIN,
            Math.min(LOOK_MILLIS_MAX, limits.stallTimeout().toMillis() / LOOKS_PER_STALL));
    timer.scheduleWithFixedDelay(clients::look, millis, millis, TimeUnit.MILLISECONDS);
  }

  private static Thread named(Runnable task, String name) {
    Thread thread = new Thread(task, name);
    thread.setDaemon(true);
    return thread;
  }

  /**
   * Opens a bucket without any network access; use {@link io.curvefs.objectstore.BucketProbe} to
   * verify it.
   */
  public static S3ObjectStore open(S3Location location, S3Limits limits) {
    return open(() -> location, limits);
  }

  /**
   * Opens a bucket whose location may change while it is in use. Each attempt uses the current
   * location.
   *
   * @param where supplies the location; queried several times per request
   */
  public static S3ObjectStore open(Supplier<S3Location> where, S3Limits limits) {
    return new S3ObjectStore(where, limits);
  }

  /**
   * Probes the store with a small request. The result is the failure, or null if the store
   * responds.
   */
  private CompletableFuture<@Nullable ObjectStoreException> silence() {
    try {
      return CompletableFuture.supplyAsync(this::ask, threads);
    } catch (OutOfMemoryError e) { // the host's thread limit is reached
      IOException why = new IOException("no thread could be started", e);
      return CompletableFuture.completedFuture(
          new S3Failures(clients, limits).explain("a listing", why));
    }
  }

  private @Nullable ObjectStoreException ask() {
    try {
      clients.now().objects().list(listing("", 1), StoreWatch.ANSWER_MAX);
      return null;
    } catch (IOException | RuntimeException e) { // for example, no credentials or a closed store
      // so that the message shows the probe's timeout
      return new S3Failures(clients, limits.withTotalBound(StoreWatch.ANSWER_MAX))
          .explain("a listing", e);
    }
  }

  @Override
  public CompletableFuture<Void> put(String key, List<ByteBuffer> body) {
    List<ByteBuffer> content = List.copyOf(body);
    return calls.start(
        "writing '" + key + "'",
        content.stream().mapToLong(ByteBuffer::remaining).sum(),
        timeLeft -> {
          clients.now().objects().put(key, content, timeLeft);
          return key;
        });
  }

  @Override
  public long uploadWindowBytes() {
    return calls.uploadWindowBytes();
  }

  @Override
  public void get(String key, int objectLength, int offset, int length, List<ByteBuffer> into)
      throws ObjectStoreException {
    Objects.checkFromIndexSize(offset, length, objectLength);
    long room = into.stream().mapToLong(ByteBuffer::remaining).sum();
    if (length < 1 || room != length) {
      throw new IllegalArgumentException("buffers of " + room + " bytes for a range of " + length);
    }
    BodyReader reader = new BodyReader(objectLength, offset, length, into, metrics);
    calls.read(
        "reading '" + key + "'",
        timeLeft -> {
          clients.now().objects().get(key, reader, timeLeft);
          return key;
        });
  }

  @Override
  public void delete(Collection<String> keys) throws ObjectStoreException {
    batchDelete.delete(keys);
  }

  @Override
  public ListPage list(String prefix, @Nullable String startAfter, int limit)
      throws ObjectStoreException {
    if (limit < 1 || limit > LIST_KEYS_MAX) {
      throw new IllegalArgumentException(
          "a page of " + limit + " objects; 1 to " + LIST_KEYS_MAX + " are possible");
    }
    SortedMap<String, String> query = listing(prefix, limit);
    if (startAfter != null) {
      query.put("start-after", startAfter);
    }
    String doing = "listing '" + prefix + "'";
    for (int i = 0; i < EMPTY_PAGES_MAX; i++) {
      Listing page = calls.run(doing, timeLeft -> clients.now().objects().list(query, timeLeft));
      if (!page.more() || !page.objects().isEmpty()) {
        return new ListPage(page.objects(), page.more());
      }
      if (page.next() == null) {
        break;
      }
      query.put("continuation-token", page.next());
    }
    throw new ObjectStoreException(
        ObjectStoreException.Kind.REJECTED,
        doing + " failed: the store reports more results but sends only empty pages");
  }

  private static SortedMap<String, String> listing(String prefix, int limit) {
    SortedMap<String, String> query = new TreeMap<>();
    query.put("list-type", "2");
    query.put("max-keys", Integer.toString(limit));
    query.put("prefix", prefix);
    return query;
  }

  @Override
  public ObjectStoreMetrics metrics() {
    return metrics;
  }

  @Override
  public void close() {
    calls.close();
    timer.shutdownNow();
    clients.close();
    threads.shutdown();
    try {
      threads.awaitTermination(THREADS_END.toMillis(), TimeUnit.MILLISECONDS);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
    calls.failRest();
  }
}
