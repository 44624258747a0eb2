package io.curvefs.objectstore.s3;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowableOfType;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.ObjectStoreException.Kind;
import io.curvefs.objectstore.S3Credentials;
import io.curvefs.objectstore.S3Location;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Queue;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** What the answers mean that the embedded server never gives but other stores do. */
class S3AnswersTest {

  private final List<String> requests = new CopyOnWriteArrayList<>();
  private HttpServer server;
  private S3ObjectStore store;

  /** A request to this host gets an empty listing. */
  private String inHost = "";

  private int status;
  private String answer;

  /** These come before {@link #answer}. */
  private final Queue<String> first = new ArrayDeque<>();

  @BeforeEach
  void start() throws IOException {
    server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
    server.createContext("/", this::handle);
    server.start();
    store = open(Duration.ofSeconds(20));
  }

  private S3ObjectStore open(Duration timeout) {
    return S3ObjectStore.open(
        new S3Location("bucket", endpoint(), "us-east-1", keys()),
        S3ConnectionLimits.DEFAULTS.withTotalTimeout(timeout));
  }

  private String endpoint() {
    return "http://127.0.0.1:" + server.getAddress().getPort();
  }

  private static S3Credentials keys() {
    return S3Credentials.of("a", "b");
  }

  @AfterEach
  void stop() {
    store.close();
    server.stop(0);
  }

  private void handle(HttpExchange exchange) throws IOException {
    requests.add(exchange.getRequestMethod() + " " + exchange.getRequestURI().getPath());
    exchange.getRequestBody().readAllBytes();
    if (exchange.getRequestMethod().equals("DELETE")) {
      exchange.sendResponseHeaders(204, -1);
    } else if (inHost.equals(exchange.getRequestHeaders().getFirst("Host"))) {
      byte[] body = "<ListBucketResult/>".getBytes(StandardCharsets.UTF_8);
      exchange.sendResponseHeaders(200, body.length);
      exchange.getResponseBody().write(body);
    } else {
      byte[] body =
          Objects.requireNonNullElse(first.poll(), answer).getBytes(StandardCharsets.UTF_8);
      exchange.sendResponseHeaders(status, body.length);
      exchange.getResponseBody().write(body);
    }
    exchange.close();
  }

  @ParameterizedTest
  @CsvSource({
    "301, PermanentRedirect, REJECTED, --region",
    "400, AuthorizationHeaderMalformed, REJECTED, --region",
    "400, ExpiredToken, ACCESS_DENIED, credential chain",
    "401, Unauthorized, ACCESS_DENIED, --access-key",
    "403, AccessDenied, ACCESS_DENIED, (AccessDenied: m): check the bucket's policy",
    "403, InvalidAccessKeyId, ACCESS_DENIED, (InvalidAccessKeyId: m): check --access-key",
    "507, XMinioStorageFull, FULL, is full (XMinioStorageFull: m)",
    "507, InsufficientCapacity, FULL, add capacity",
    "400, XMinioAdminBucketQuotaExceeded, OVER_QUOTA, raise the quota",
    "403, QuotaExceeded, OVER_QUOTA, over quota (QuotaExceeded: m)",
    "429, QuotaExceeded, OVERLOADED, QuotaExceeded: m",
    "403, SecondLevelDomainForbidden, REJECTED, --addressing-style virtual",
    "403, PathStyleDomainForbidden, REJECTED, --addressing-style virtual",
    "403, VirtualHostDomainRequired, REJECTED, --addressing-style virtual",
    "403, RequestTimeTooSkewed, ACCESS_DENIED, clock",
    "400, RequestTimeout, OVERLOADED, RequestTimeout",
    "429, TooManyRequests, OVERLOADED, overloaded",
    "529, Overloaded, OVERLOADED, overloaded",
    "400, InvalidBucketName, REJECTED, name is correct",
    "501, NotImplemented, REJECTED, (NotImplemented: m): check that the store supports"
  })
  @Tag("extended")
  void each_refusal_has_its_kind_and_names_the_remedy(
      int code, String error, Kind kind, String remedy) {
    if (kind == Kind.OVERLOADED) { // retried until the timeout
      store.close();
      store = open(Duration.ofSeconds(4));
    }
    status = code;
    answer = "<Error><Code>" + error + "</Code><Message>m</Message></Error>";
    ObjectStoreException failure =
        catchThrowableOfType(ObjectStoreException.class, () -> store.list("", null, 1));
    assertThat(failure.kind()).isEqualTo(kind);
    assertThat(failure).hasMessageContaining(remedy);
    assertThat(requests.size() > 1).as("repeated").isEqualTo(kind == Kind.OVERLOADED);
  }

  @Test
  void the_message_of_the_store_is_quoted_on_one_line_of_bounded_length() {
    status = 403;
    answer =
        "<Error><Code>AccessDenied</Code><Message>Denied.\n  Uploads need a KMS key. "
            + "x".repeat(5000)
            + "</Message></Error>";
    ObjectStoreException failure =
        catchThrowableOfType(ObjectStoreException.class, () -> store.list("", null, 1));
    assertThat(failure.getMessage())
        .contains("AccessDenied: Denied. Uploads need a KMS key.")
        .doesNotContain("--access-key")
        .hasSizeLessThan(1000);
  }

  @Test
  void a_web_server_that_is_no_s3_service_is_not_taken_for_an_empty_bucket() {
    status = 404;
    answer = "<html>no such page</html>";
    ObjectStoreException failure =
        catchThrowableOfType(ObjectStoreException.class, () -> store.list("", null, 1));
    assertThat(failure.kind()).isEqualTo(Kind.REJECTED);
    assertThat(failure).hasMessageContaining("--endpoint is an S3 service");
  }

  @ParameterizedTest
  @ValueSource(strings = {"<html><body>Welcome</body></html>", "", "<ListBucketResult><Contents>"})
  void a_page_that_is_no_listing_is_not_taken_for_an_empty_bucket(String page) {
    status = 200;
    answer = page;
    assertThatThrownBy(() -> store.list("", null, 1)).hasMessageContaining("not a bucket listing");
  }

  private static String page(String content) {
    return "<ListBucketResult><IsTruncated>true</IsTruncated>" + content + "</ListBucketResult>";
  }

  @Test
  void an_empty_page_that_is_not_the_last_is_passed_over() throws Exception {
    status = 200;
    first.add(page("<NextContinuationToken>1</NextContinuationToken>"));
    first.add(page("<NextContinuationToken>2</NextContinuationToken>"));
    answer = page("<Contents><Key>k</Key><Size>1</Size></Contents>");
    assertThat(store.list("", null, 1).next()).isEqualTo("k");
    assertThat(requests).hasSize(3);
  }

  @Test
  void a_store_that_repeats_a_page_fails_the_listing() {
    status = 200;
    answer = page("<Contents><Key>k</Key><Size>1</Size></Contents>");
    assertThatThrownBy(() -> store.listAll("")).hasMessageContaining("repeats earlier ones");
  }

  @Test
  void a_store_that_tells_of_more_and_gives_nothing_is_no_endless_listing() {
    status = 200;
    answer = page("");
    assertThatThrownBy(() -> store.list("", null, 10)).hasMessageContaining("sends only empty");
  }

  @Test
  void a_service_that_wants_the_bucket_in_the_host_name_gets_it_there() throws Exception {
    status = 403;
    answer = "<Error><Code>SecondLevelDomainForbidden</Code></Error>";
    S3Location named = new S3Location("bucket", "http://s3.test", "us-east-1", keys());
    String port = Integer.toString(server.getAddress().getPort());
    System.setProperty("http.proxyHost", "127.0.0.1"); // so that the names need not be known
    System.setProperty("http.proxyPort", port);
    try {
      assertThatThrownBy(() -> AddressingStyleDetector.detect(named, "p/"))
          .hasMessageContainingAll("http://s3.test through the proxy http://127.0.0.1:" + port);
      inHost = "bucket.s3.test";
      assertThat(AddressingStyleDetector.detect(named, "p/"))
          .isEqualTo(named.withVirtualHost(true));
    } finally {
      System.clearProperty("http.proxyHost");
      System.clearProperty("http.proxyPort");
    }
    assertThatThrownBy(
            () ->
                AddressingStyleDetector.detect(
                    new S3Location("bucket", endpoint(), "r1", keys()), "p/"))
        .hasMessageContainingAll(
            "requires virtual-hosted addressing", "'127.0.0.1' is an IP address")
        .hasMessageNotContaining("--access-key");
  }

  @Test
  void credentials_that_come_late_are_waited_for() throws Exception {
    status = 200;
    answer = "<ListBucketResult/>";
    AtomicInteger asked = new AtomicInteger();
    server.createContext(
        "/credentials",
        exchange -> {
          byte[] body =
              ("{\"AccessKeyId\":\"a\",\"SecretAccessKey\":\"b\",\"Token\":\"t\","
                      + "\"Expiration\":\"2999-01-01T00:00:00Z\"}")
                  .getBytes(StandardCharsets.UTF_8);
          boolean ready = asked.incrementAndGet() > 8;
          exchange.sendResponseHeaders(ready ? 200 : 503, ready ? body.length : -1);
          if (ready) {
            exchange.getResponseBody().write(body);
          }
          exchange.close();
        });
    Map<String, String> settings =
        Map.of(
            "aws.disableEc2Metadata", "true",
            "aws.sharedCredentialsFile", "/nonexistent",
            "aws.configFile", "/nonexistent",
            "aws.containerCredentialsFullUri", endpoint() + "/credentials");
    settings.forEach(System::setProperty);
    try (S3ObjectStore late =
        S3ObjectStore.open(
            new S3Location("bucket", endpoint(), "us-east-1", S3Credentials.defaultChain()),
            S3ConnectionLimits.DEFAULTS.withTotalTimeout(Duration.ofSeconds(20)))) {
      assertThat(late.list("", null, 1).objects()).isEmpty();
    } finally {
      settings.keySet().forEach(System::clearProperty);
    }
    assertThat(asked.get()).isGreaterThan(8);
  }

  @Test
  void keys_that_a_batch_could_not_delete_are_deleted_one_by_one() throws Exception {
    status = 200;
    answer =
        "<DeleteResult><Error><Key>b</Key><Code>InternalError</Code></Error>"
            + "<Error><Key>c</Key><Code>NoSuchKey</Code></Error></DeleteResult>";
    store.delete(List.of("a", "b", "c"));
    store.delete(List.of("d", "e"));
    assertThat(requests)
        .containsExactly("POST /bucket", "DELETE /bucket/b", "POST /bucket", "DELETE /bucket/b");
  }
}
