package io.curvefs.objectstore.s3;

import io.curvefs.objectstore.ListResponse;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.ObjectStoreMetrics;
import io.curvefs.objectstore.PrefixListing.Position;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.s3.http.CaBundle;
import io.curvefs.runtime.io.ChecksummedBuffers;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.apache.hc.core5.http.HttpStatus;
import org.jspecify.annotations.Nullable;
import software.amazon.awssdk.awscore.AwsRequestOverrideConfiguration;
import software.amazon.awssdk.awscore.exception.AwsServiceException;
import software.amazon.awssdk.services.s3.S3Client;

/** One bucket of an S3 service. Thread-safe. */
public final class S3ObjectStore implements ObjectStore {

  /** Number of connection checks per stall timeout. */
  private static final int CHECKS_PER_STALL = 8;

  /**
   * How long close waits for threads. All connections are closed by then; a remaining thread can
   * only be in a DNS lookup and accesses no buffer.
   */
  private static final Duration SHUTDOWN_TIMEOUT = Duration.ofSeconds(2);

  private static final int REFRESH_CHECK_SECONDS = 10;
  private static final int CHECK_MILLIS_MIN = 10;

  /** Short enough to find a straggler soon after it is overdue. */
  private static final int CHECK_MILLIS_MAX = 200;

  private final ObjectStoreMetrics metrics;
  private final S3ConnectionLimits limits;
  private final ExecutorService threads = Executors.newCachedThreadPool(task -> named(task, "s3"));
  private final ScheduledExecutorService timer =
      Executors.newSingleThreadScheduledExecutor(task -> named(task, "s3-timer"));
  private final S3ClientProvider clients;
  private final S3CallExecutor calls;
  private final BatchDeleter batchDelete;
  private volatile boolean reissuesBlockPuts;

  /** The client of a store that has no lifecycle rules, and may log each request for them. */
  private volatile @Nullable S3HttpClient withoutRules;

  S3ObjectStore(
      Supplier<S3Location> locationSupplier,
      CaBundle trusted,
      S3ConnectionLimits limits,
      ObjectStoreMetrics metrics) {
    this(locationSupplier, trusted, limits, metrics, new DeletionLimiter(System::nanoTime));
  }

  S3ObjectStore(
      Supplier<S3Location> locationSupplier,
      CaBundle trusted,
      S3ConnectionLimits limits,
      ObjectStoreMetrics metrics,
      DeletionLimiter deletions) {
    this.metrics = metrics;
    this.limits = limits;
    this.clients = new S3ClientProvider(locationSupplier, trusted, limits, metrics);
    S3OutageMonitor watch = new S3OutageMonitor(metrics, System::nanoTime, this::probeAsync);
    this.calls =
        new S3CallExecutor(
            new S3FailureClassifier(clients, limits),
            limits,
            metrics,
            watch,
            deletions::throttled,
            threads,
            timer);
    this.batchDelete = new BatchDeleter(clients, calls, threads, limits, deletions, metrics);
    timer.scheduleWithFixedDelay(watch::check, 1, 1, TimeUnit.SECONDS);
    timer.scheduleWithFixedDelay(
        () -> clients.credentials().refreshOn(threads),
        REFRESH_CHECK_SECONDS,
        REFRESH_CHECK_SECONDS,
        TimeUnit.SECONDS);
    long millis =
        Math.max(
            CHECK_MILLIS_MIN,
            Math.min(CHECK_MILLIS_MAX, limits.stallTimeout().toMillis() / CHECKS_PER_STALL));
    timer.scheduleWithFixedDelay(clients::checkTimeouts, millis, millis, TimeUnit.MILLISECONDS);
  }

  static Thread named(Runnable task, String name) {
    Thread thread = new Thread(task, name);
    thread.setDaemon(true);
    return thread;
  }

  /**
   * Opens a bucket without any network access; use {@link io.curvefs.objectstore.BucketProbe} to
   * verify it.
   */
  public static S3ObjectStore open(S3Location location, S3ConnectionLimits limits) {
    return open(() -> location, limits);
  }

  /**
   * Opens a bucket whose location may change while it is in use. Each attempt uses the current
   * location.
   *
   * @param locationSupplier supplies the location; queried several times per request
   */
  public static S3ObjectStore open(
      Supplier<S3Location> locationSupplier, S3ConnectionLimits limits) {
    return new S3ObjectStore(
        locationSupplier, CaBundle.OF_PROCESS, limits, new ObjectStoreMetrics());
  }

  /**
   * Makes this store send the PUT of a block again if it is a straggler. The aborted PUT may take
   * effect after the block has been deleted, so the caller must tolerate a leaked object.
   */
  public S3ObjectStore reissuingBlockPuts() {
    reissuesBlockPuts = true;
    return this;
  }

  /**
   * Probes the store with a small request. The result is the failure, or null if the store
   * responds.
   */
  private CompletableFuture<@Nullable ObjectStoreException> probeAsync() {
    try {
      return CompletableFuture.supplyAsync(this::probe, threads);
    } catch (OutOfMemoryError e) { // the host's thread limit is reached
      IOException why = new IOException("no thread could be started", e);
      return CompletableFuture.completedFuture(
          new S3FailureClassifier(clients, limits).classify("a listing", why));
    }
  }

  private @Nullable ObjectStoreException probe() {
    try {
      clients.current().objects().list(listQuery("", 1), S3OutageMonitor.PROBE_TIMEOUT);
      return null;
    } catch (IOException | RuntimeException e) { // for example, no credentials or a closed store
      // so that the message shows the probe's timeout
      return new S3FailureClassifier(
              clients, limits.withTotalTimeout(S3OutageMonitor.PROBE_TIMEOUT))
          .classify("a listing", e);
    }
  }

  @Override
  public CompletableFuture<Void> put(String key, List<ByteBuffer> body) {
    List<ByteBuffer> content = ChecksummedBuffers.copyOf(body);
    return calls.start(
        "writing '" + key + "'",
        content.stream().mapToLong(ByteBuffer::remaining).sum(),
        timeLeft -> {
          boolean mayReissue = reissuesBlockPuts && ObjectKeys.parseBlock(key).isPresent();
          clients.current().objects().put(key, content, mayReissue, timeLeft);
          return key;
        });
  }

  /** Queues a call like a put, with its pacing and timeout; see {@link S3CallExecutor#start}. */
  CompletableFuture<Void> upload(String operation, long bytes, HttpCall<?> call) {
    return calls.start(
        operation, bytes, timeLeft -> call.run(clients.current().objects(), timeLeft));
  }

  @Override
  public long uploadWindowBytes() {
    return calls.uploadWindowBytes();
  }

  @Override
  public void get(String key, int objectLength, int offset, int length, List<ByteBuffer> into)
      throws ObjectStoreException {
    S3GetBodyReader reader =
        new S3GetBodyReader(objectLength, offset, length, into, null, false, metrics);
    read(key, (http, timeLeft) -> http.get(key, "", reader, timeLeft));
  }

  @Override
  public boolean tryGet(String key, int objectLength, int offset, int length, List<ByteBuffer> into)
      throws ObjectStoreException {
    S3GetBodyReader reader =
        new S3GetBodyReader(objectLength, offset, length, into, null, false, metrics);
    return calls.read(
        "reading '" + key + "'",
        timeLeft -> {
          try {
            clients.current().objects().get(key, "", reader, timeLeft);
            return true;
          } catch (AwsServiceException e) {
            if (e.statusCode() == HttpStatus.SC_NOT_FOUND
                || e.statusCode() == HttpStatus.SC_FORBIDDEN) {
              return false;
            }
            throw e;
          }
        });
  }

  /** One attempt of a call, with the client for the bucket's current location. */
  interface HttpCall<T> {
    T run(S3HttpClient http, Duration timeLeft) throws IOException;
  }

  /** Runs a GET with retries; see {@link S3CallExecutor#read}. */
  void read(String key, HttpCall<Integer> get) throws ObjectStoreException {
    calls.read("reading '" + key + "'", timeLeft -> get.run(clients.current().objects(), timeLeft));
  }

  /** Runs any other call with retries; see {@link S3CallExecutor#run}. */
  <T> T call(String operation, HttpCall<T> call) throws ObjectStoreException {
    return calls.run(operation, timeLeft -> call.run(clients.current().objects(), timeLeft));
  }

  /** One attempt of a call through the SDK. Its request must carry the timeout. */
  interface SdkCall<T> {
    T run(S3Client sdk, AwsRequestOverrideConfiguration timeout) throws IOException;
  }

  /** Like {@link #call}, but through the SDK. */
  <T> T callSdk(String operation, SdkCall<T> call) throws ObjectStoreException {
    return calls.run(
        operation,
        timeLeft ->
            call.run(
                sdk(), AwsRequestOverrideConfiguration.builder().apiCallTimeout(timeLeft).build()));
  }

  private S3Client sdk() throws ObjectStoreException {
    try {
      return clients.current().sdk().get();
    } catch (IllegalArgumentException e) { // like unusable credentials, this fails every request
      throw new ObjectStoreException(
          ObjectStoreException.Kind.ACCESS_DENIED, String.valueOf(e.getMessage()), e);
    }
  }

  @Override
  public void delete(Collection<String> keys) throws ObjectStoreException {
    batchDelete.delete(keys);
  }

  @Override
  public ListResponse requestListing(String prefix, Position from, int limit)
      throws ObjectStoreException {
    SortedMap<String, String> query = listQuery(prefix, limit);
    if (!from.after().isEmpty()) {
      query.put("start-after", from.after());
    }
    if (!from.token().isEmpty()) {
      query.put("continuation-token", from.token());
    }
    ListObjectsResult page =
        call("listing '" + prefix + "'", (http, timeLeft) -> http.list(query, timeLeft));
    return new ListResponse(
        page.objects(), page.more(), Objects.requireNonNullElse(page.next(), ""));
  }

  static SortedMap<String, String> listQuery(String prefix, int limit) {
    SortedMap<String, String> query = new TreeMap<>();
    query.put("list-type", "2");
    query.put("max-keys", Integer.toString(limit));
    query.put("prefix", prefix);
    return query;
  }

  @Override
  public boolean keepsOldVersions(String prefix) {
    try {
      return LifecycleCheck.keepsOldVersions(clients.current().objects(), prefix);
    } catch (IOException | RuntimeException e) { // for example, the keys may not read the settings
      return false;
    }
  }

  @Override
  public Optional<String> findHarmfulRule(String prefix) throws ObjectStoreException {
    S3HttpClient http = clients.current().objects();
    try {
      return http.equals(withoutRules)
          ? Optional.empty()
          : LifecycleCheck.findHarmfulRule(http, prefix);
    } catch (IOException | RuntimeException e) {
      if (e instanceof AwsServiceException response
          && response.statusCode() == HttpStatus.SC_NOT_IMPLEMENTED) {
        withoutRules = http;
        return Optional.empty();
      }
      throw new S3FailureClassifier(clients, limits).classify("reading the lifecycle rules", e);
    }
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
      threads.awaitTermination(SHUTDOWN_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
    calls.failPendingPuts();
  }
}
