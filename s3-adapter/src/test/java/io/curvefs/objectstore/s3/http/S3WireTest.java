package io.curvefs.objectstore.s3.http;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowableOfType;

import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.ObjectStoreException.Kind;
import io.curvefs.objectstore.S3Credentials;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.s3.S3ConnectionLimits;
import io.curvefs.objectstore.s3.S3ObjectStore;
import io.curvefs.runtime.io.ChecksummedBuffers;
import java.io.BufferedInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.Instant;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** What goes over the connection for an object, and what servers may do with it. */
class S3WireTest {
  private static final String OK = "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n";
  private static final int BLOCK_BYTES = 4 << 20;

  /** What the server does with a request whose head it has read; false: it hangs up. */
  private interface Handler {
    boolean answer(String head, InputStream in, Socket client) throws IOException;
  }

  private final List<String> heads = new CopyOnWriteArrayList<>();
  private final AtomicInteger connections = new AtomicInteger();
  private final ExecutorService threads = Executors.newCachedThreadPool();
  private volatile Handler handler = (head, in, client) -> take(head, in) && say(client, OK);
  private ServerSocket server;
  private S3ObjectStore store;

  @BeforeEach
  void start() throws IOException {
    server = new ServerSocket(0, 50, InetAddress.getLoopbackAddress());
    threads.execute(this::accept);
    store = open(new S3Location("bucket", endpoint(), "us-east-1", S3Credentials.of("a", "b")));
  }

  private static S3ObjectStore open(S3Location location) {
    return S3ObjectStore.open(
        location, S3ConnectionLimits.DEFAULTS.withTotalTimeout(Duration.ofSeconds(20)));
  }

  private String endpoint() {
    return "http://127.0.0.1:" + server.getLocalPort();
  }

  @AfterEach
  void stop() throws IOException {
    store.close();
    server.close();
    threads.shutdownNow();
  }

  private void accept() {
    while (!server.isClosed()) {
      try {
        Socket client = server.accept();
        connections.incrementAndGet();
        threads.execute(() -> serve(client));
      } catch (IOException e) {
        return;
      }
    }
  }

  private void serve(Socket client) {
    try (client) {
      InputStream in = new BufferedInputStream(client.getInputStream());
      String head = head(in);
      while (!head.isEmpty()) {
        heads.add(head);
        if (!handler.answer(head, in, client)) {
          return;
        }
        head = head(in);
      }
    } catch (IOException e) {
      // The client has gone.
    }
  }

  private static String head(InputStream in) throws IOException {
    StringBuilder head = new StringBuilder();
    while (!head.toString().endsWith("\r\n\r\n")) {
      int next = in.read();
      if (next < 0) {
        return "";
      }
      head.append((char) next);
    }
    return head.toString();
  }

  /** The value of a header; empty if there is none. */
  private static String value(String head, String name) {
    return head.lines()
        .filter(line -> line.toLowerCase(Locale.ROOT).startsWith(name + ":"))
        .map(line -> line.substring(name.length() + 1).strip())
        .findFirst()
        .orElse("");
  }

  private static boolean take(String head, InputStream in) throws IOException {
    String length = value(head, "content-length");
    in.readNBytes(length.isEmpty() ? 0 : Integer.parseInt(length));
    return true;
  }

  private static boolean say(Socket client, String text) throws IOException {
    client.getOutputStream().write(text.getBytes(StandardCharsets.ISO_8859_1));
    return true;
  }

  private static String error(String status, String code) {
    String xml = "<Error><Code>" + code + "</Code><Message>no &amp; no</Message></Error>";
    return "HTTP/1.1 %s\r\nContent-Length: %d\r\n\r\n%s".formatted(status, xml.length(), xml);
  }

  private static List<ByteBuffer> body(int bytes) {
    return List.of(ByteBuffer.allocateDirect(bytes));
  }

  @Test
  void small_objects_follow_each_other_on_one_connection_and_ask_no_leave() throws Exception {
    for (int i = 0; i < 5; i++) {
      store.putAndWait("k", body(112 << 10));
    }
    assertThat(connections).hasValue(1);
    assertThat(heads)
        .hasSize(5)
        .allSatisfy(head -> assertThat(value(head, "expect")).isEmpty())
        .allSatisfy(head -> assertThat(value(head, "x-amz-meta-crc32c")).hasSize(8));
  }

  @Test
  void a_block_that_is_refused_is_not_sent() throws Exception {
    AtomicInteger refused = new AtomicInteger();
    handler =
        (head, in, client) -> {
          if (refused.getAndIncrement() < 2) {
            client.setSoTimeout(20);
            say(client, error("503 Slow Down", "SlowDown"));
            assertThat(in.read()).isNegative();
            return false;
          }
          say(client, "HTTP/1.1 100 Continue\r\n\r\n");
          return take(head, in) && say(client, OK);
        };
    store.putAndWait("k", body(BLOCK_BYTES));
    assertThat(heads).hasSize(3).allSatisfy(head -> assertThat(head).contains("100-continue"));
    assertThat(store.metrics().snapshot().retries()).isEqualTo(2);
    assertThat(store.metrics().throttled()).isEqualTo(2);
  }

  @Test
  void blocks_wait_for_100_continue_only_at_first_and_after_a_failure() throws Exception {
    handler =
        (head, in, client) -> {
          if (!value(head, "expect").isEmpty()) {
            say(client, "HTTP/1.1 100 Continue\r\n\r\n");
          }
          return take(head, in)
              && say(client, heads.size() == 3 ? error("503 Slow Down", "SlowDown") : OK);
        };
    for (int i = 0; i < 4; i++) {
      store.putAndWait("k", body(BLOCK_BYTES));
    }
    assertThat(heads)
        .map(head -> value(head, "expect"))
        .containsExactly("100-continue", "", "", "100-continue", "");
  }

  @Test
  @Tag("extended")
  void uploads_to_a_distant_store_grow_beyond_eight_blocks_in_flight() throws Exception {
    AtomicInteger inFlight = new AtomicInteger();
    AtomicInteger peak = new AtomicInteger();
    handler =
        (head, in, client) -> {
          peak.accumulateAndGet(inFlight.incrementAndGet(), Math::max);
          in.skipNBytes(Long.parseLong(value(head, "content-length")));
          LockSupport.parkNanos(Duration.ofMillis(500).toNanos());
          inFlight.decrementAndGet();
          return say(client, OK);
        };
    store.putAndWait("k", body(1));
    List<ByteBuffer> block = body(BLOCK_BYTES);
    List<CompletableFuture<Void>> puts = new ArrayList<>();
    for (int i = 0; i < 40; i++) {
      puts.add(store.put("k", block));
    }
    puts.forEach(CompletableFuture::join);
    assertThat(peak).hasValueGreaterThan(8);
    assertThat(store.uploadWindowBytes()).isGreaterThan(BLOCK_BYTES);
  }

  @Test
  void a_server_that_rejects_expect_gets_blocks_without_it() throws Exception {
    handler =
        (head, in, client) ->
            value(head, "expect").isEmpty()
                ? take(head, in) && say(client, OK)
                : say(client, error("417 Expectation Failed", "ExpectationFailed"));
    store.putAndWait("k", body(BLOCK_BYTES));
    store.putAndWait("k", body(BLOCK_BYTES));
    assertThat(heads).map(head -> value(head, "expect")).containsExactly("100-continue", "", "");
  }

  @Test
  void a_get_that_hangs_is_reissued_on_a_new_connection_and_is_no_failure() throws Exception {
    handler =
        (head, in, client) ->
            head.contains("/hangs") && connections.get() == 1
                ? in.read() >= 0
                : say(client, "HTTP/1.1 200 OK\r\nContent-Length: 1\r\n\r\nx");
    for (int i = 0; i < SlowRequestAborter.REQUESTS_PER_ABORT; i++) {
      store.get("k", 1, 0, 1, body(1));
    }
    ByteBuffer into = ByteBuffer.allocate(1);
    store.get("hangs", 1, 0, 1, List.of(into));

    assertThat(into.array()).containsExactly('x');
    assertThat(connections).hasValue(2);
    assertThat(store.metrics().reissuedGets()).isEqualTo(1);
    assertThat(store.metrics().snapshot().retries()).isZero();
    assertThat(store.metrics().outages()).isZero();
  }

  @Test
  @Tag("extended")
  void a_put_that_hangs_is_reissued_only_if_it_is_a_block_and_the_store_allows_it()
      throws Exception {
    String uuid = "00000000-0000-0000-0000-000000000001";
    String block = ObjectKeys.block(uuid, 7, 0, 1);
    CompletableFuture<Void> answersAll = new CompletableFuture<>();
    try (S3ObjectStore mount =
        open(new S3Location("bucket", endpoint(), "us-east-1", S3Credentials.of("a", "b")))
            .reissuingBlockPuts()) {
      for (int i = 0; i < SlowRequestAborter.REQUESTS_PER_ABORT; i++) {
        store.putAndWait(block, body(1));
        mount.putAndWait(block, body(1));
      }
      AtomicInteger held = new AtomicInteger();
      handler =
          (head, in, client) -> {
            if (held.incrementAndGet() <= 3) {
              answersAll.join();
            }
            return take(head, in) && say(client, OK);
          };
      CompletableFuture<Void> others =
          CompletableFuture.allOf(store.put(block, body(1)), mount.put("claim", body(1)));
      mount.putAndWait(block, body(1));
      answersAll.complete(null);
      others.join();

      assertThat(held).hasValue(4);
      assertThat(connections).hasValue(4);
      assertThat(mount.metrics().reissuedPuts()).isOne();
      assertThat(mount.metrics().snapshot().retries()).isZero();
      assertThat(store.metrics().reissuedPuts()).isZero();
    }
  }

  @Test
  void a_server_that_never_gives_leave_gets_the_block_all_the_same() throws Exception {
    store.putAndWait("k", body(BLOCK_BYTES));
    assertThat(heads).hasSize(1);
  }

  @Test
  void what_a_server_says_before_it_hangs_up_on_a_body_is_heard() {
    handler =
        (head, in, client) -> {
          say(client, error("403 Forbidden", "AccessDenied"));
          return false; // with much unread: the client's next bytes meet a reset
        };
    for (int i = 0; i < 10; i++) {
      ObjectStoreException failure =
          catchThrowableOfType(
              ObjectStoreException.class, () -> store.putAndWait("k", body(1 << 20)));
      assertThat(failure).hasMessageContaining("AccessDenied");
    }
  }

  @Test
  void a_connection_that_the_server_has_ended_is_replaced() throws Exception {
    handler = (head, in, client) -> take(head, in) && say(client, OK) && false;
    for (int i = 0; i < 5; i++) {
      store.putAndWait("k", body(1000));
    }
    assertThat(store.metrics().snapshot().errors()).isZero();
  }

  @Test
  void an_object_may_come_in_chunks_of_any_size() throws Exception {
    handler =
        (head, in, client) ->
            say(
                client,
                "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"
                    + "3\r\nabc\r\n1;x=y\r\nd\r\n0\r\n\r\n");
    for (int i = 0; i < 3; i++) {
      ByteBuffer into = ByteBuffer.allocate(4);
      store.get("k", 4, 0, 4, List.of(into));
      assertThat(into.array()).containsExactly('a', 'b', 'c', 'd');
    }
    assertThat(connections).hasValue(1);
  }

  @Test
  void a_clock_that_the_store_refuses_is_corrected_by_the_stores() throws Exception {
    Instant theirs = Instant.now().plus(Duration.ofHours(3));
    DateTimeFormatter signed =
        DateTimeFormatter.ofPattern("yyyyMMdd'T'HHmmss'Z'").withZone(ZoneOffset.UTC);
    handler =
        (head, in, client) -> {
          take(head, in);
          Instant said = Instant.from(signed.parse(value(head, "x-amz-date")));
          if (Duration.between(said, theirs).abs().compareTo(Duration.ofMinutes(5)) < 0) {
            return say(client, OK);
          }
          String date =
              "\r\nDate: "
                  + DateTimeFormatter.RFC_1123_DATE_TIME.format(theirs.atOffset(ZoneOffset.UTC));
          return say(
              client,
              error("403 Forbidden", "RequestTimeTooSkewed").replaceFirst("\r\n", date + "\r\n"));
        };
    assertThatThrownBy(() -> store.putAndWait("k", body(1)))
        .hasMessageContaining("set the clock of this machine");
    store.putAndWait("k", body(1));
    assertThat(heads).hasSize(2);
  }

  @ParameterizedTest
  @ValueSource(strings = {"", "me:p%40ss@"})
  void a_bucket_in_the_host_name_is_reached_through_a_proxy(String login) throws Exception {
    String[] properties = {
      "http.proxyHost", "http.proxyPort", "http.proxyUser", "http.proxyPassword"
    };
    System.setProperty(properties[0], "127.0.0.1");
    System.setProperty(properties[1], Integer.toString(server.getLocalPort()));
    if (!login.isEmpty()) {
      System.setProperty(properties[2], "me");
      System.setProperty(properties[3], "p@ss");
    }
    try (S3ObjectStore far =
        open(new S3Location("bucket", "http://s3.test", "r1", S3Credentials.of("a", "b"), true))) {
      far.putAndWait("a b", body(1));
    } finally {
      for (String property : properties) {
        System.clearProperty(property);
      }
    }
    assertThat(heads.get(0)).startsWith("PUT http://bucket.s3.test/a%20b HTTP/1.1\r\n");
    assertThat(value(heads.get(0), "host")).isEqualTo("bucket.s3.test");
    assertThat(value(heads.get(0), "proxy-authorization"))
        .isEqualTo(login.isEmpty() ? "" : "Basic bWU6cEBzcw==");
  }

  @Test
  void a_body_that_nobody_takes_ends_by_the_stall() {
    handler =
        (head, in, client) -> {
          try {
            threads.awaitTermination(60, java.util.concurrent.TimeUnit.SECONDS);
          } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
          }
          return false;
        };
    S3Location location =
        new S3Location("bucket", endpoint(), "us-east-1", S3Credentials.of("a", "b"));
    try (S3ObjectStore hurried =
        S3ObjectStore.open(
            location, S3ConnectionLimits.DEFAULTS.withTotalTimeout(Duration.ofMillis(500)))) {
      List<ByteBuffer> large = new ArrayList<>();
      for (int i = 0; i < 4; i++) {
        large.addAll(body(BLOCK_BYTES));
      }
      ObjectStoreException failure =
          catchThrowableOfType(ObjectStoreException.class, () -> hurried.putAndWait("k", large));
      assertThat(failure.kind()).isEqualTo(Kind.OVERLOADED);
      assertThat(failure).hasMessageContaining("did not respond within");
    }
  }

  @Test
  void a_put_and_a_get_leave_their_checksums_for_the_disk_cache() throws Exception {
    ChecksummedBuffers body =
        ChecksummedBuffers.copyOf(List.of(StandardCharsets.US_ASCII.encode("123456789")));
    store.put("key", body).get();
    handler =
        (head, in, client) -> say(client, "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n123456789");
    ChecksummedBuffers into = ChecksummedBuffers.copyOf(List.of(ByteBuffer.allocate(9)));
    store.get("key", 9, 0, 9, into);

    assertThat(body.knownChecksums().units()).containsExactly(0xe3069283);
    assertThat(into.knownChecksums().units()).containsExactly(0xe3069283);
  }
}
