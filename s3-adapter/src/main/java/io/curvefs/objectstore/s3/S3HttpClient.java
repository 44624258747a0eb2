package io.curvefs.objectstore.s3;

import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.ObjectStoreMetrics;
import io.curvefs.objectstore.ObjectStoreMetrics.Verb;
import io.curvefs.objectstore.S3RequestOptions;
import io.curvefs.objectstore.s3.http.BlockingTcpConnection;
import io.curvefs.objectstore.s3.http.BucketUrl;
import io.curvefs.objectstore.s3.http.ErrorResponseParser;
import io.curvefs.objectstore.s3.http.HttpConnection;
import io.curvefs.objectstore.s3.http.HttpConnectionPool;
import io.curvefs.objectstore.s3.http.S3HttpResponse;
import io.curvefs.objectstore.s3.http.SigV4Signer;
import io.curvefs.objectstore.s3.http.SlowRequestAborter;
import io.curvefs.objectstore.s3.http.TcpHttpResponse;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.time.Instant;
import java.time.format.DateTimeFormatter;
import java.time.format.DateTimeParseException;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.SortedMap;
import java.util.StringJoiner;
import java.util.TreeMap;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.apache.hc.core5.http.HttpStatus;
import org.jspecify.annotations.Nullable;
import software.amazon.awssdk.auth.credentials.AwsCredentials;
import software.amazon.awssdk.awscore.exception.AwsServiceException;

/**
 * Writes, reads and lists the objects of one bucket, each with one HTTP request, at a fraction of
 * the CPU time of the SDK's pipeline. If the bucket's options select the SDK, each request becomes
 * an {@link SdkExchange} instead. Throws the same exceptions as the SDK: {@link
 * AwsServiceException} for error responses. Thread-safe.
 */
final class S3HttpClient {
  private static final String USER_AGENT = "curvefs";

  /** Clock skew above which the signing time is corrected. Services allow 5 or 15 minutes. */
  private static final Duration CLOCK_SKEW_MAX = Duration.ofMinutes(4);

  /**
   * A smaller body fits into the socket buffers, so waiting for 100 Continue would save nothing.
   */
  private static final long EXPECT_BYTES_MIN = (1 << 20) + 1;

  /** Shorter delays of a GET are as likely to come from this host as from the store. */
  private static final Duration GET_DELAY_MIN = Duration.ofMillis(500);

  /** Longer, because a store's durable write varies more, and the body is sent again. */
  private static final Duration PUT_DELAY_MIN = Duration.ofSeconds(2);

  private final BucketUrl bucket;
  private final HttpConnectionPool connections;
  private final @Nullable LazySdkClient sdk;
  private final Supplier<AwsCredentials> credentials;
  private final SigV4Signer signer;
  private final ObjectStoreMetrics metrics;
  private final Semaphore reads;
  private final SlowRequestAborter slowGets =
      new SlowRequestAborter(GET_DELAY_MIN, System::nanoTime);
  private final SlowRequestAborter slowPuts =
      new SlowRequestAborter(PUT_DELAY_MIN, System::nanoTime);

  private final Map<String, String> requestHeaders;
  private final Map<String, String> uploadHeaders;

  /** Only moves to a costlier checksum, when the store demands one. */
  private final AtomicReference<UploadChecksum> uploadChecksum;

  /** Whether the last PUT succeeded; if so, the next one does not wait for 100 Continue. */
  private volatile boolean acceptsPuts;

  /** Whether the store has answered 417 Expectation Failed. */
  private volatile boolean rejectsExpect;

  /**
   * How far the store's clock is ahead of ours, measured when it rejects a request because of clock
   * skew.
   */
  private volatile Duration clockAhead = Duration.ZERO;

  /**
   * Creates a client for one bucket.
   *
   * @param readsMax the maximum number of concurrent reads; further reads wait
   * @param credentials queried for each request
   */
  S3HttpClient(
      BucketUrl bucket,
      String region,
      S3RequestOptions options,
      HttpConnectionPool connections,
      LazySdkClient sdk,
      int readsMax,
      Supplier<AwsCredentials> credentials,
      ObjectStoreMetrics metrics) {
    this.bucket = bucket;
    this.requestHeaders = options.requestHeaders();
    this.uploadHeaders = options.uploadHeaders();
    this.uploadChecksum =
        new AtomicReference<>(
            options.uploadChecksum() ? UploadChecksum.CRC32C : UploadChecksum.NONE);
    this.connections = connections;
    this.sdk = options.usesSdk() ? sdk : null;
    this.credentials = credentials;
    this.signer = new SigV4Signer(region);
    this.metrics = metrics;
    this.reads = new Semaphore(readsMax, true);
  }

  /** Whether a request is sent again if it is a straggler. */
  enum Reissue {
    NEVER,
    IF_SLOW,
    /** It replaces a straggler, on a new connection. */
    DONE
  }

  /**
   * A request to the store, which is signed when it is sent.
   *
   * @param key empty in a request for the bucket
   * @param query the parameters by name, not URL-encoded
   * @param objectBytes the number of object bytes that it transfers, if it may be reissued
   */
  record Request(
      Verb verb,
      String method,
      String key,
      Map<String, String> query,
      SortedMap<String, String> headers,
      List<ByteBuffer> body,
      int objectBytes,
      Reissue reissue) {}

  /** Consumes the body of a response. */
  interface ResponseHandler<T> {
    T handle(S3HttpResponse response) throws IOException;
  }

  /**
   * Writes an object.
   *
   * @param body buffers whose positions are not changed
   * @param mayReissue whether a straggler is re-issued once, on a new connection. The aborted PUT
   *     may still take effect, even after a later DELETE.
   */
  void put(String key, List<ByteBuffer> body, boolean mayReissue, Duration timeLeft)
      throws IOException {
    long length = body.stream().mapToLong(ByteBuffer::remaining).sum();
    Map<String, String> headers = new TreeMap<>();
    headers.put("content-length", Long.toString(length));
    headers.put("content-type", "application/octet-stream");
    String crc32c = BodyChecksum.of(body);
    UploadChecksum checksum = Objects.requireNonNull(uploadChecksum.get());
    headers.put(BodyChecksum.HEADER, crc32c);
    headers.putAll(checksum.headers(body, crc32c));
    headers.putAll(uploadHeaders);
    // The SDK loses a rejection that arrives while it sends a body, however small.
    boolean expect =
        length >= (sdk == null ? EXPECT_BYTES_MIN : 1) && !acceptsPuts && !rejectsExpect;
    Attempt<byte[]> attempt =
        (reissue, left) ->
            send(
                new Request(
                    Verb.PUT,
                    "PUT",
                    key,
                    Map.of(),
                    new TreeMap<>(headers),
                    body,
                    (int) length,
                    reissue),
                length,
                expect,
                left,
                S3HttpResponse::readDocument);
    boolean accepted = false;
    try {
      if (mayReissue) {
        reissuingIfSlow(Verb.PUT, timeLeft, attempt);
      } else {
        attempt.send(Reissue.NEVER, timeLeft);
      }
      accepted = true;
    } catch (AwsServiceException e) {
      UploadChecksum demanded = checksum.demandedBy(e);
      if (demanded != checksum) {
        uploadChecksum.updateAndGet(now -> now == UploadChecksum.MD5 ? now : demanded);
      } else if (expect && e.statusCode() == HttpStatus.SC_EXPECTATION_FAILED) {
        rejectsExpect = true;
      } else if (UploadChecksum.isMismatch(e)) {
        throw UploadChecksum.mismatch(key);
      } else {
        throw e;
      }
      put(key, body, mayReissue, timeLeft);
    } finally {
      acceptsPuts = accepted;
    }
  }

  /**
   * Reads an object or a part of it. A straggler is re-issued once, on a new connection.
   *
   * @param versionId empty for the current object
   * @return the number of bytes read
   */
  int get(String key, String versionId, GetBodyReader reader, Duration timeLeft)
      throws IOException {
    Map<String, String> query = versionId.isEmpty() ? Map.of() : Map.of("versionId", versionId);
    try {
      if (!reads.tryAcquire(timeLeft.toNanos(), TimeUnit.NANOSECONDS)) {
        throw new IOException(
            "timed out waiting for other reads to finish", new TimeoutException());
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new IOException(e);
    }
    try {
      return reissuingIfSlow(
          Verb.GET, timeLeft, (reissue, left) -> sendGet(key, query, reader, reissue, left));
    } finally {
      reads.release();
    }
  }

  private interface Attempt<T> {
    T send(Reissue reissue, Duration timeLeft) throws IOException;
  }

  private <T> T reissuingIfSlow(Verb verb, Duration timeLeft, Attempt<T> attempt)
      throws IOException {
    long deadline = System.nanoTime() + timeLeft.toNanos();
    try {
      return attempt.send(Reissue.IF_SLOW, timeLeft);
    } catch (SlowRequestAborter.AbortedException e) {
      metrics.countReissued(verb);
      return attempt.send(Reissue.DONE, Duration.ofNanos(deadline - System.nanoTime()));
    }
  }

  private int sendGet(
      String key,
      Map<String, String> query,
      GetBodyReader reader,
      Reissue reissue,
      Duration timeLeft)
      throws IOException {
    Request request =
        new Request(
            Verb.GET,
            "GET",
            key,
            query,
            reader.requestHeaders(),
            List.of(),
            reader.length(),
            reissue);
    try {
      return send(request, 0, false, timeLeft, reader::read);
    } catch (AwsServiceException e) {
      if (reader.imported() != null
          && e.statusCode() == HttpStatus.SC_REQUESTED_RANGE_NOT_SATISFIABLE) {
        // The store checks the range before If-Match, or ignores If-Match.
        throw new ObjectStoreException(
            ObjectStoreException.Kind.CHANGED,
            "reading '" + key + "' failed: the object was replaced by a shorter one",
            e);
      }
      throw e;
    }
  }

  /**
   * Sends a HEAD, PUT or DELETE for an object.
   *
   * @param query the parameters by name, not URL-encoded
   * @param headers by lower-case name, without the body's length
   */
  <T> T request(
      String method,
      String key,
      Map<String, String> query,
      Map<String, String> headers,
      List<ByteBuffer> body,
      Duration timeLeft,
      ResponseHandler<T> handler)
      throws IOException {
    Verb verb =
        switch (method) {
          case "HEAD" -> Verb.HEAD;
          case "DELETE" -> Verb.DELETE;
          default -> Verb.PUT;
        };
    Request request =
        new Request(verb, method, key, query, new TreeMap<>(headers), body, 0, Reissue.NEVER);
    long length = body.stream().mapToLong(ByteBuffer::remaining).sum();
    if (verb == Verb.PUT) {
      request.headers.put("content-length", Long.toString(length));
    }
    return send(request, length, false, timeLeft, handler);
  }

  /** Aborts overdue requests. Must be called frequently. */
  void abortStragglers() {
    slowGets.abortOverdue();
    slowPuts.abortOverdue();
  }

  /**
   * Lists objects in key order.
   *
   * @param query the ListObjectsV2 parameters, by name
   */
  ListObjectsResult list(SortedMap<String, String> query, Duration timeLeft) throws IOException {
    return new ListObjectsResult(queryBucket(query, timeLeft));
  }

  /** Sends a GET with these parameters to the bucket itself, and returns the response's body. */
  byte[] queryBucket(SortedMap<String, String> query, Duration timeLeft) throws IOException {
    Request request =
        new Request(Verb.LIST, "GET", "", query, new TreeMap<>(), List.of(), 0, Reissue.NEVER);
    return send(request, 0, false, timeLeft, S3HttpResponse::readDocument);
  }

  private <T> T send(
      Request request, long length, boolean expect, Duration timeLeft, ResponseHandler<T> handler)
      throws IOException {
    String target = sdk == null ? sign(request) : "";
    if (expect) {
      request.headers.put(HttpConnection.EXPECT, "100-continue");
    }
    metrics.request(request.verb);
    metrics.sent(length);
    long begun = System.nanoTime();
    try {
      return sdk == null
          ? exchange(request, target, timeLeft, handler)
          : exchangeThrough(sdk, request, timeLeft, handler);
    } finally {
      metrics.ended(request.verb, System.nanoTime() - begun);
    }
  }

  /** Completes the request's headers, and returns the target for its request line. */
  private String sign(Request request) {
    String path = request.verb == Verb.LIST ? bucket.pathOfBucket() : bucket.pathOf(request.key);
    StringJoiner query = new StringJoiner("&");
    new TreeMap<>(request.query)
        .forEach((name, value) -> query.add(name + "=" + BucketUrl.encoded(value, false)));
    request.headers.put("host", bucket.authority());
    request.headers.putAll(requestHeaders);
    signer.sign(
        credentials.get(),
        Instant.now().plus(clockAhead),
        request.method(),
        path,
        query.toString(),
        request.headers,
        request.verb == Verb.PUT ? SigV4Signer.UNSIGNED : SigV4Signer.EMPTY);
    request.headers.put("user-agent", USER_AGENT);
    request.headers.putAll(connections.proxyHeaders());
    return connections.target(request.query.isEmpty() ? path : path + "?" + query);
  }

  private <T> T exchangeThrough(
      LazySdkClient client, Request request, Duration timeLeft, ResponseHandler<T> handler)
      throws IOException {
    client.start();
    SdkExchange exchange = new SdkExchange(request, timeLeft);
    SlowRequestAborter.InFlightRequest watched =
        watch(request, exchange::lastProgressNanos, exchange::abort);
    boolean success = false;
    try {
      T result = client.run(exchange, handler);
      success = true;
      return result;
    } finally {
      if (watched != null) {
        stragglers(request).ended(watched, success);
      }
    }
  }

  private SlowRequestAborter stragglers(Request request) {
    return request.verb == Verb.PUT ? slowPuts : slowGets;
  }

  /** Registers a request that has started, unless it is never reissued. */
  private SlowRequestAborter.@Nullable InFlightRequest watch(
      Request request, LongSupplier lastProgressNanos, Consumer<IOException> abort) {
    long began = System.nanoTime();
    return request.reissue == Reissue.NEVER
        ? null
        : stragglers(request)
            .began(
                request.objectBytes,
                request.reissue == Reissue.IF_SLOW,
                // Repeating a PUT that is still sending would only add load to a saturated uplink.
                request.verb == Verb.PUT ? lastProgressNanos : () -> began,
                () -> abort.accept(new SlowRequestAborter.AbortedException()));
  }

  private <T> T exchange(
      Request request, String target, Duration timeLeft, ResponseHandler<T> handler)
      throws IOException {
    HttpConnection connection =
        request.reissue == Reissue.DONE
            ? connections.acquireNew(timeLeft)
            : connections.acquire(timeLeft);
    BlockingTcpConnection wire = connection.wire();
    SlowRequestAborter.InFlightRequest watched =
        watch(request, wire::lastProgressNanos, wire::abort);
    boolean success = false;
    boolean reusable = false;
    try {
      TcpHttpResponse response =
          connection.send(request.method(), target, request.headers, request.body);
      if (response.status() / 100 == 2) {
        T result = handler.handle(response);
        reusable = connection.isReusableAfter(response);
        success = true;
        connections.succeeded(wire);
        return result;
      }
      if (response.status() == HttpStatus.SC_FORBIDDEN) {
        correctClockSkew(response.header("date"));
      }
      AwsServiceException error = ErrorResponseParser.of(response);
      // After a 5xx, the connection is closed, so that retries do not stick to a broken server.
      // Stores throttle by prefix or account, which says nothing about an address.
      if (response.status() < HttpStatus.SC_SERVER_ERROR) {
        reusable = connection.isReusableAfter(response);
        connections.succeeded(wire);
      } else if (!S3FailureClassifier.isThrottling(error)) {
        connections.failed(wire, error);
      }
      throw error;
    } catch (IOException e) {
      IOException cause = wire.cause(e);
      if (!(cause instanceof SlowRequestAborter.AbortedException
          || cause instanceof ObjectStoreException)) {
        connections.failed(wire, cause);
      }
      throw cause;
    } finally {
      if (watched != null) {
        stragglers(request).ended(watched, success);
      }
      connections.release(connection, reusable);
    }
  }

  /**
   * Adjusts the clock offset from a Date header, because a store rejects requests whose signing
   * time is too far from its own.
   */
  private void correctClockSkew(@Nullable String date) {
    if (date == null) {
      return;
    }
    try {
      Instant theirs = Instant.from(DateTimeFormatter.RFC_1123_DATE_TIME.parse(date));
      Instant ours = Instant.now();
      if (Duration.between(ours.plus(clockAhead), theirs).abs().compareTo(CLOCK_SKEW_MAX) > 0) {
        clockAhead = Duration.between(ours, theirs);
      }
    } catch (DateTimeParseException e) {
      // The Date header is malformed; keep the current offset.
    }
  }
}
