package io.curvefs.objectstore.s3;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.ObjectStoreMetrics;
import io.curvefs.objectstore.S3Credentials;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.s3.http.CaBundle;
import io.curvefs.objectstore.testing.LoggedS3Request;
import io.curvefs.objectstore.testing.MemoryS3Server;
import io.curvefs.objectstore.testing.S3ErrorResponse;
import java.io.IOException;
import java.io.OutputStreamWriter;
import java.io.Writer;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Deletion on stores that restrict DeleteObjects, lack it or throttle it. */
class BatchDeleterTest {
  private static final List<String> KEYS = IntStream.range(0, 50).mapToObj(i -> "k" + i).toList();

  private final AtomicLong nanos = new AtomicLong();
  private final List<Integer> batchSizes = new CopyOnWriteArrayList<>();
  private MemoryS3Server server;
  private S3ObjectStore store;

  @BeforeEach
  void start() throws IOException {
    server = MemoryS3Server.start();
    KEYS.forEach(key -> server.bucket("bucket").put(key, key));
    store =
        new S3ObjectStore(
            () -> server.location("bucket"),
            CaBundle.OF_PROCESS,
            S3ConnectionLimits.DEFAULTS,
            new ObjectStoreMetrics(),
            new DeletionLimiter(nanos::get));
  }

  @AfterEach
  void stop() {
    store.close();
    server.close();
  }

  private void rejectBatches(MemoryS3Server.RequestHook onSingleDelete) {
    server.beforeRequest(
        request -> {
          if (request.method().equals("POST")) {
            throw new S3ErrorResponse(501, "NotImplemented");
          } else if (request.method().equals("DELETE")) {
            onSingleDelete.accept(request);
          }
        });
  }

  @Test
  void a_store_that_requires_content_md5_gets_batches() throws IOException {
    server.beforeRequest(
        request -> {
          if (request.method().equals("POST") && !request.headers().containsKey("content-md5")) {
            throw new S3ErrorResponse(400, "MissingContentMD5");
          }
        });
    store.delete(KEYS);
    assertThat(server.requests()).extracting(LoggedS3Request::method).containsExactly("POST");
    assertThat(store.list("", null, 1).objects()).isEmpty();
  }

  @Test
  @Tag("extended")
  void a_batch_that_takes_longer_than_the_timeout_succeeds_while_the_store_reports_keys()
      throws IOException {
    HttpServer slow =
        HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
    slow.createContext("/", BatchDeleterTest::deleteSlowly);
    slow.start();
    S3Location location =
        new S3Location(
            "bucket",
            "http://127.0.0.1:" + slow.getAddress().getPort(),
            "us-east-1",
            S3Credentials.of("any", "any"));
    Duration timeout = Duration.ofSeconds(4);
    try (S3ObjectStore client =
        S3ObjectStore.open(location, new S3ConnectionLimits(1, 1, timeout, timeout, timeout))) {
      client.delete(KEYS);

      assertThat(client.metrics().snapshot().deletes()).isOne();
    } finally {
      slow.stop(0);
    }
  }

  /** Takes 5 s. Like Ceph RGW, it reports each key at once unless the request is quiet. */
  private static void deleteSlowly(HttpExchange exchange) throws IOException {
    boolean isQuiet =
        new String(exchange.getRequestBody().readAllBytes(), UTF_8).contains("<Quiet>true");
    exchange.sendResponseHeaders(200, 0);
    try (Writer body = new OutputStreamWriter(exchange.getResponseBody(), UTF_8)) {
      body.write("<DeleteResult>");
      for (String key : KEYS) {
        LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(100));
        if (!isQuiet) {
          body.write("<Deleted><Key>" + key + "</Key></Deleted>");
          body.flush();
        }
      }
      body.write("</DeleteResult>");
    }
  }

  @Test
  void without_batches_deletes_run_in_parallel() throws IOException {
    CountDownLatch inFlight = new CountDownLatch(32);
    rejectBatches(
        request -> {
          inFlight.countDown();
          if (!inFlight.await(15, TimeUnit.SECONDS)) {
            throw new S3ErrorResponse(400, "NotParallel");
          }
        });
    store.delete(KEYS);
    assertThat(store.list("", null, 1).objects()).isEmpty();
  }

  @Test
  void one_rejected_key_fails_the_call_whichever_thread_has_it() {
    rejectBatches(
        request -> {
          if (request.key().equals("k30")) {
            throw new S3ErrorResponse(403, "AccessDenied", "The object is locked");
          }
        });
    assertThatThrownBy(() -> store.delete(KEYS))
        .isInstanceOf(ObjectStoreException.class)
        .hasMessageContaining("The object is locked");
  }

  @Test
  void a_missing_bucket_does_not_count_as_deleted() {
    rejectBatches(
        request -> {
          throw new S3ErrorResponse(404, "NoSuchBucket");
        });
    assertThatThrownBy(() -> store.delete(KEYS)).hasMessageContaining("does not exist");
  }

  @Test
  void batches_run_in_parallel() throws IOException {
    CountDownLatch inFlight = new CountDownLatch(3);
    server.beforeRequest(
        request -> {
          inFlight.countDown();
          if (!inFlight.await(15, TimeUnit.SECONDS)) {
            throw new S3ErrorResponse(403, "NotParallel");
          }
        });
    store.delete(IntStream.range(0, 2002).mapToObj(i -> "k" + i).toList());
    assertThat(server.requests())
        .extracting(LoggedS3Request::method)
        .containsExactly("POST", "POST", "POST");
    assertThat(store.list("", null, 1).objects()).isEmpty();
  }

  private static List<String> keys(int count) {
    return IntStream.range(0, count).mapToObj(i -> "k" + i).toList();
  }

  private void onFirstBatch(MemoryS3Server.BatchDeleteHook hook) {
    server.beforeBatchDelete(
        keys -> {
          batchSizes.add(keys.size());
          return batchSizes.size() == 1 ? hook.errors(keys) : Map.of();
        });
  }

  private static Map<String, String> slowDown(List<String> keys) {
    return keys.stream().collect(Collectors.toMap(key -> key, key -> "SlowDown"));
  }

  @ParameterizedTest
  @CsvSource({"503, SlowDown", "429, TooManyRequests"})
  void a_throttled_batch_is_retried_in_smaller_ones_until_the_limit_recovers(
      int status, String code) throws IOException {
    onFirstBatch(
        keys -> {
          throw new S3ErrorResponse(status, code);
        });
    store.delete(keys(1000));
    assertThat(batchSizes).containsExactly(1000, 250, 250, 250, 250);
    assertThat(store.listAll("")).isEmpty();

    nanos.addAndGet(2 * DeletionLimiter.DOUBLING_TIME.toNanos());
    store.delete(keys(1000));
    assertThat(batchSizes).hasSize(6).endsWith(1000);
  }

  @ParameterizedTest
  @ValueSource(ints = {500, 1000})
  void throttled_keys_are_retried_in_smaller_batches_and_not_one_by_one(int throttled)
      throws IOException {
    onFirstBatch(keys -> slowDown(keys.subList(0, throttled)));
    store.delete(keys(1000));

    assertThat(batchSizes.subList(1, batchSizes.size())).hasSize(throttled / 250).containsOnly(250);
    assertThat(server.requests()).extracting(LoggedS3Request::method).containsOnly("POST");
    assertThat(store.metrics().throttled()).isEqualTo(1);
    assertThat(store.listAll("")).isEmpty();
  }

  @Test
  void throttled_uploads_slow_down_deletion() throws IOException {
    AtomicInteger puts = new AtomicInteger();
    server.beforeRequest(
        request -> {
          if (request.method().equals("PUT") && puts.incrementAndGet() % 2 == 1) {
            throw new S3ErrorResponse(503, "SlowDown");
          }
        });
    for (int i = 0; i < 3; i++) {
      nanos.addAndGet(DeletionLimiter.REDUCTION_INTERVAL.toNanos());
      store.putAndWait("checkpoint" + i, List.of(ByteBuffer.allocate(1)));
    }
    onFirstBatch(keys -> Map.of());

    store.delete(keys(3000));

    assertThat(batchSizes).hasSize(12).containsOnly(250);
  }
}
