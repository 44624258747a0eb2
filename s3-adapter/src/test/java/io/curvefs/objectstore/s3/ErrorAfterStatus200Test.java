package io.curvefs.objectstore.s3;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import io.curvefs.objectstore.S3Credentials;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.s3.S3TargetBucket.MultipartUpload;
import io.curvefs.objectstore.s3.S3TargetBucket.ObjectStamp;
import io.curvefs.objectstore.testing.S3ClientChoice;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import org.assertj.core.api.SoftAssertions;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** A store may send the status 200 before it knows the result, and then an error as the body. */
@Tag("extended")
class ErrorAfterStatus200Test {
  private static final List<ByteBuffer> BODY = List.of(ByteBuffer.allocate(1));
  private static final ObjectStamp STAMP = new ObjectStamp(1, "stamp");

  private final AtomicReference<String> nextBody = new AtomicReference<>();
  private final AtomicInteger requests = new AtomicInteger();
  private final SoftAssertions softly = new SoftAssertions();
  private HttpServer server;

  @BeforeEach
  void start() throws IOException {
    System.setProperty("sun.net.httpserver.nodelay", "true"); // read once, also for later tests
    server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
    server.createContext("/", this::handle);
    server.start();
  }

  @AfterEach
  void stop() {
    server.stop(0);
  }

  private void handle(HttpExchange exchange) throws IOException {
    try (exchange) {
      requests.incrementAndGet();
      exchange.getRequestBody().readAllBytes();
      String result =
          switch (exchange.getRequestMethod()) {
            case "GET" -> "<ListBucketResult/>";
            case "POST" ->
                "<CompleteMultipartUploadResult><UploadId>1</UploadId></CompleteMultipartUploadResult>";
            default -> " ";
          };
      byte[] body = Objects.requireNonNullElse(nextBody.getAndSet(null), result).getBytes(UTF_8);
      exchange.sendResponseHeaders(200, 0);
      exchange.getResponseBody().write(body);
    }
  }

  private S3Location location(S3ClientChoice client) {
    String endpoint = "http://127.0.0.1:" + server.getAddress().getPort();
    return client.at(new S3Location("bucket", endpoint, "us-east-1", S3Credentials.of("a", "b")));
  }

  @ParameterizedTest
  @EnumSource
  void every_operation_is_retried_after_a_transient_error(S3ClientChoice client) throws Exception {
    try (S3ObjectStore store = S3ObjectStore.open(location(client), S3ConnectionLimits.DEFAULTS);
        S3TargetBucket target = new S3TargetBucket(location(client), S3ConnectionLimits.DEFAULTS)) {
      assertRetried("put", () -> store.put("a", BODY).get());
      assertRetried("list", () -> store.list("", null, 1));
      assertRetried("delete", () -> store.delete(List.of("a")));
      assertRetried("batch delete", () -> store.delete(List.of("a", "b")));
      assertRetried("export", () -> target.put("a", STAMP, BODY).get());
      assertRetried("create upload", () -> target.createUpload("a", STAMP));
      MultipartUpload upload = target.createUpload("a", STAMP);
      assertRetried("part", () -> upload.putPart(1, BODY).get());
      assertRetried("complete", upload::complete);
      assertRetried("abort", target.createUpload("a", STAMP)::abort);
    }
    softly.assertAll();
  }

  private void assertRetried(String operation, ThrowingCallable call) {
    requests.set(0);
    nextBody.set(" \n<?xml version=\"1.0\"?>\n <Error><Code>InternalError</Code></Error>");
    softly.assertThatCode(call).as(operation).doesNotThrowAnyException();
    softly.assertThat(requests.get()).as(operation).isEqualTo(2);
  }

  @ParameterizedTest
  @EnumSource
  void another_error_fails_a_put_even_if_it_is_truncated(S3ClientChoice client) {
    try (S3ObjectStore store = S3ObjectStore.open(location(client), S3ConnectionLimits.DEFAULTS)) {
      nextBody.set("<Error xmlns=\"s3\"><Code>QuotaExceeded</Code><Mess");
      assertThatThrownBy(() -> store.put("a", BODY).get()).hasMessageContaining("over quota");
      assertThat(requests).hasValue(1);
    }
  }
}
