package io.curvefs.objectstore.aws;

import io.curvefs.objectstore.ObjectStoreMetrics;
import io.curvefs.objectstore.ObjectStoreMetrics.Verb;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.time.Instant;
import java.time.format.DateTimeFormatter;
import java.time.format.DateTimeParseException;
import java.util.List;
import java.util.SortedMap;
import java.util.StringJoiner;
import java.util.TreeMap;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Supplier;
import org.apache.hc.core5.http.HttpStatus;
import org.jspecify.annotations.Nullable;
import software.amazon.awssdk.auth.credentials.AwsCredentials;
import software.amazon.awssdk.awscore.exception.AwsServiceException;

/**
 * Writes, reads and lists objects of one bucket, each with one HTTP request, for a small part of
 * the processor time that the SDK's pipeline takes. Failures are those of the SDK: {@link
 * AwsServiceException} for what the store refuses. Thread-safe.
 */
final class ObjectRequests {
  private static final String USER_AGENT = "curvefs";

  /** A thousand objects whose keys are as long as they may be. */
  private static final int LISTING_BYTES_MAX = 16 << 20;

  /** Services allow five or fifteen minutes. */
  private static final Duration CLOCKS_APART = Duration.ofMinutes(4);

  private final BucketUrl bucket;
  private final HttpConnections connections;
  private final Supplier<AwsCredentials> credentials;
  private final Signer signer;
  private final ObjectStoreMetrics metrics;
  private final Semaphore reads;

  /** How much the store's clock is ahead of ours, once it has refused a request for its time. */
  private volatile Duration clockAhead = Duration.ZERO;

  /**
   * @param readsMax at once; more wait
   * @param credentials asked for each request
   */
  ObjectRequests(
      BucketUrl bucket,
      String region,
      HttpConnections connections,
      int readsMax,
      Supplier<AwsCredentials> credentials,
      ObjectStoreMetrics metrics) {
    this.bucket = bucket;
    this.connections = connections;
    this.credentials = credentials;
    this.signer = new Signer(region);
    this.metrics = metrics;
    this.reads = new Semaphore(readsMax, true);
  }

  /** What is asked of the store; it is signed when it is sent. */
  private record Request(
      Verb verb,
      String path,
      String query,
      SortedMap<String, String> headers,
      List<ByteBuffer> body) {

    String method() {
      return verb == Verb.PUT ? "PUT" : "GET";
    }
  }

  /** Takes the body of an answer. */
  private interface Taker<T> {
    T take(Answer answer) throws IOException;
  }

  /**
   * Writes an object.
   *
   * @param body buffers whose positions stay
   * @param crc its {@link BodyChecksum}
   */
  void put(String key, List<ByteBuffer> body, String crc, Duration timeLeft) throws IOException {
    long length = body.stream().mapToLong(ByteBuffer::remaining).sum();
    Request request = new Request(Verb.PUT, bucket.pathOf(key), "", new TreeMap<>(), body);
    request.headers.put("content-length", Long.toString(length));
    request.headers.put("content-type", "application/octet-stream");
    request.headers.put(BodyChecksum.HEADER, crc);
    send(request, length, timeLeft, answer -> answer.rest(1));
  }

  /** Reads an object or a part of it. */
  void get(String key, BodyReader reader, Duration timeLeft) throws IOException {
    Request request = new Request(Verb.GET, bucket.pathOf(key), "", new TreeMap<>(), List.of());
    if (!reader.whole()) {
      request.headers.put("range", reader.range());
    }
    try {
      if (!reads.tryAcquire(timeLeft.toNanos(), TimeUnit.NANOSECONDS)) {
        throw new IOException("other reads take all the time", new TimeoutException());
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new IOException(e);
    }
    try {
      send(request, 0, timeLeft, reader::read);
    } finally {
      reads.release();
    }
  }

  /**
   * Asks for objects in the order of their keys.
   *
   * @param query what ListObjectsV2 takes, by name
   */
  Listing list(SortedMap<String, String> query, Duration timeLeft) throws IOException {
    StringJoiner text = new StringJoiner("&");
    query.forEach((name, value) -> text.add(name + "=" + BucketUrl.encoded(value, false)));
    Request request =
        new Request(Verb.LIST, bucket.pathOfBucket(), text.toString(), new TreeMap<>(), List.of());
    return new Listing(send(request, 0, timeLeft, answer -> answer.rest(LISTING_BYTES_MAX)));
  }

  private <T> T send(Request request, long length, Duration timeLeft, Taker<T> taker)
      throws IOException {
    request.headers.put("host", bucket.authority());
    signer.sign(
        credentials.get(),
        Instant.now().plus(clockAhead),
        request.method(),
        request.path,
        request.query,
        request.headers,
        request.verb == Verb.PUT ? Signer.UNSIGNED : Signer.EMPTY);
    request.headers.put("user-agent", USER_AGENT);
    request.headers.putAll(connections.headers());
    metrics.request(request.verb);
    metrics.sent(length);
    long begun = System.nanoTime();
    try {
      String query = request.query.isEmpty() ? "" : "?" + request.query;
      return exchange(request, connections.target(request.path + query), timeLeft, taker);
    } finally {
      metrics.ended(request.verb, System.nanoTime() - begun);
    }
  }

  private <T> T exchange(Request request, String target, Duration timeLeft, Taker<T> taker)
      throws IOException {
    HttpConnection connection = connections.take(timeLeft);
    boolean free = false;
    try {
      Answer answer = connection.ask(request.method(), target, request.headers, request.body);
      if (answer.status() / 100 == 2) {
        T taken = taker.take(answer);
        free = connection.isFreeAfter(answer);
        return taken;
      }
      if (answer.status() == HttpStatus.SC_FORBIDDEN) {
        compareClocks(answer.header("date"));
      }
      AwsServiceException refusal = ErrorAnswer.of(answer);
      free = connection.isFreeAfter(answer);
      throw refusal;
    } catch (IOException e) {
      throw connection.wire().cause(e);
    } finally {
      connections.giveBack(connection, free);
    }
  }

  /** A store refuses what is signed at another time than its own. */
  private void compareClocks(@Nullable String date) {
    if (date == null) {
      return;
    }
    try {
      Instant theirs = Instant.from(DateTimeFormatter.RFC_1123_DATE_TIME.parse(date));
      Instant ours = Instant.now();
      if (Duration.between(ours.plus(clockAhead), theirs).abs().compareTo(CLOCKS_APART) > 0) {
        clockAhead = Duration.between(ours, theirs);
      }
    } catch (DateTimeParseException e) {
      // It does not say what time it is there.
    }
  }
}
