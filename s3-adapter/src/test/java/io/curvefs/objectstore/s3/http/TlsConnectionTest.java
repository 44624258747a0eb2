package io.curvefs.objectstore.s3.http;

import static io.curvefs.objectstore.s3.http.TlsTestServer.echo;
import static io.curvefs.objectstore.s3.http.TlsTestServer.echoOnce;
import static io.curvefs.objectstore.s3.http.TlsTestServer.readHead;
import static io.curvefs.objectstore.s3.http.TlsTestServer.startTls;
import static io.curvefs.objectstore.s3.http.TlsTestServer.writeHead;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.objectstore.s3.S3ConnectionLimits;
import io.netty.util.ReferenceCountUtil;
import java.io.EOFException;
import java.io.IOException;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.net.URI;
import java.nio.ByteBuffer;
import java.nio.channels.ClosedChannelException;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import javax.net.ssl.KeyManagerFactory;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLException;
import javax.net.ssl.SSLSocket;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Connections with each TLS provider and protocol, to servers with a private CA. */
@Timeout(120)
@Tag("packages")
class TlsConnectionTest {
  private static final Duration TIMEOUT = Duration.ofMinutes(2);
  private static final String CREATE_CERTIFICATES =
      """
      request() { openssl req -newkey ${key:-ec -pkeyopt ec_paramgen_curve:P-256} -nodes -subj "/CN=$1" -keyout "$1.key" "${@:2}"; }
      issue() {
        request "$1" | openssl x509 -req -CA "$2.pem" -CAkey "$2.key" -set_serial 1 -days "$3" -out "$1.pem" \\
          -extfile <(echo "subjectAltName=$4")
        openssl pkcs12 -export -in "$1.pem" -inkey "$1.key" -passout pass:secret -noiter -nomaciter -out "$1.p12"
      }
      request ca -x509 -out ca.pem
      request other-ca -x509 -out other-ca.pem
      issue expired ca 0 DNS:localhost
      issue name ca 2 DNS:localhost
      issue address ca 2 IP:127.0.0.1,IP:::1
      issue other-name ca 2 DNS:store.invalid
      issue untrusted other-ca 2 DNS:localhost
      key=ed448 issue ed448 ca 2 DNS:localhost
      """;

  @Retention(RetentionPolicy.RUNTIME)
  @ParameterizedTest
  @CsvSource({"BoringSSL,TLSv1.3", "BoringSSL,TLSv1.2", "JDK,TLSv1.3", "JDK,TLSv1.2"})
  private @interface EachEngine {}

  @TempDir static Path directory;
  private static CaBundle trusted;
  private static SSLContext localhost;

  private final List<AutoCloseable> opened = new ArrayList<>();
  private long nowNanos;

  @BeforeAll
  static void createCertificates() throws Exception {
    Process process =
        new ProcessBuilder("bash", "-ec", CREATE_CERTIFICATES)
            .directory(directory.toFile())
            .redirectErrorStream(true)
            .start();
    String output = new String(process.getInputStream().readAllBytes(), UTF_8);
    assertThat(process.waitFor()).as(output).isZero();
    trusted = new CaBundle(Map.of(), directory.resolve("ca.pem"));
    localhost = context("name");
  }

  @AfterEach
  void close() throws Exception {
    System.clearProperty(TlsProvider.PROPERTY);
    for (AutoCloseable resource : opened) {
      resource.close();
    }
  }

  private static SSLContext context(String certificate)
      throws IOException, GeneralSecurityException {
    char[] password = "secret".toCharArray();
    KeyManagerFactory keys = KeyManagerFactory.getInstance(KeyManagerFactory.getDefaultAlgorithm());
    keys.init(
        KeyStore.getInstance(directory.resolve(certificate + ".p12").toFile(), password), password);
    SSLContext context = SSLContext.getInstance("TLS");
    context.init(keys.getKeyManagers(), null, null);
    return context;
  }

  private TlsTestServer serve(TlsTestServer.Script script) throws IOException {
    TlsTestServer server = new TlsTestServer(script);
    opened.add(server);
    return server;
  }

  private static TlsProvider select(String engine) throws SSLException {
    System.setProperty(TlsProvider.PROPERTY, engine);
    assertThat(TlsProvider.preferred()).hasToString(engine);
    return TlsProvider.preferred();
  }

  private BlockingTcpConnection connectTcp(TlsTestServer server) throws IOException {
    BlockingTcpConnection wire = new BlockingTcpConnection();
    opened.add(wire::close);
    wire.connect(
        "127.0.0.1", server.port(), TIMEOUT, new EndpointAddressSelector(0, System::nanoTime));
    return wire;
  }

  /** Connects to the server without a fallback, and expects a certificate for the given host. */
  private HttpConnection connect(String engine, String host, TlsTestServer server)
      throws IOException {
    BlockingTcpConnection wire = connectTcp(server);
    wire.startTls(select(engine), trusted, host, server.port());
    return new HttpConnection(wire);
  }

  private HttpConnection connect(String engine, TlsTestServer.Script script) throws IOException {
    return connect(engine, "localhost", serve(script));
  }

  private HttpConnectionPool pool(int port, @Nullable HttpProxy proxy) {
    BucketUrl url = new BucketUrl(true, "localhost", port, "/");
    HttpConnectionPool pool =
        new HttpConnectionPool(
            url,
            proxy,
            trusted,
            S3ConnectionLimits.DEFAULTS.connectTimeout(),
            S3ConnectionLimits.DEFAULTS.stallTimeout(),
            () -> nowNanos);
    opened.add(pool::close);
    return pool;
  }

  /** Sends and receives a body in direct and heap buffers of random sizes. */
  private static void assertEchoes(HttpConnection connection, int length) throws IOException {
    Random random = new Random(length);
    byte[] content = new byte[length];
    random.nextBytes(content);
    List<ByteBuffer> sent = new ArrayList<>();
    List<ByteBuffer> received = new ArrayList<>();
    for (int at = 0; at < length; ) {
      int bytes = Math.min(length - at, 1 + random.nextInt(random.nextBoolean() ? 99 : 150_000));
      sent.add(allocate(random, bytes).put(content, at, bytes).flip());
      received.add(allocate(random, bytes));
      at += bytes;
    }
    TcpHttpResponse response = connection.send("PUT", Integer.toString(length), Map.of(), sent);
    fill(response, received.toArray(new ByteBuffer[0]));
    received.forEach(ByteBuffer::flip);
    assertThat(received).isEqualTo(sent);
    assertThat(connection.isReusableAfter(response)).isTrue();
  }

  private static ByteBuffer allocate(Random random, int bytes) {
    return random.nextInt(4) == 0 ? ByteBuffer.allocate(bytes) : ByteBuffer.allocateDirect(bytes);
  }

  private static void fill(S3HttpResponse response, ByteBuffer... into) throws IOException {
    for (int at = 0; at < into.length; at++) {
      while (into[at].hasRemaining()) {
        assertThat(response.read(into, at)).isPositive();
      }
    }
  }

  private static void get(HttpConnection connection, int length) throws IOException {
    fill(connection.send("GET", "/", Map.of(), List.of()), ByteBuffer.allocateDirect(length));
  }

  @EachEngine
  void bodies_of_any_size_are_transferred_with_aes_128_gcm(String engine, String protocol)
      throws Exception {
    CompletableFuture<String> suite = new CompletableFuture<>();
    HttpConnection connection =
        connect(
            engine,
            socket -> {
              SSLSocket tls = startTls(socket, localhost, protocol);
              suite.complete(tls.getSession().getCipherSuite());
              echo(tls);
            });
    for (int length : new int[] {0, 16_383, 16_384, 16_385, 112 << 10, 1 << 20, 1}) {
      assertEchoes(connection, length);
    }
    assertThat(suite.get()).contains("AES_128_GCM");
  }

  @EachEngine
  void invalid_certificates_are_rejected(String engine, String protocol) throws Exception {
    record Case(String certificate, String host, String reason) {}
    for (Case invalid :
        List.of(
            new Case("other-name", "localhost", "matching localhost"),
            new Case("address", "localhost", "matching localhost"),
            new Case("name", "127.0.0.1", "matching IP address"),
            new Case("address", "127.0.0.2", "matching IP address"),
            new Case("expired", "localhost", "CertificateExpiredException"),
            new Case("untrusted", "localhost", "certification path"))) {
      SSLContext context = context(invalid.certificate);
      TlsTestServer server = serve(socket -> echo(startTls(socket, context, protocol)));
      assertThatThrownBy(() -> connect(engine, invalid.host, server), "%s", invalid)
          .isInstanceOf(SSLException.class)
          .hasStackTraceContaining(invalid.reason);
    }
  }

  @EachEngine
  void a_certificate_may_name_ip_addresses(String engine, String protocol) throws Exception {
    SSLContext context = context("address");
    TlsTestServer server = serve(socket -> echo(startTls(socket, context, protocol)));
    assertEchoes(connect(engine, "127.0.0.1", server), 1);
    assertEchoes(connect(engine, "[::1]", server), 1);
  }

  @EachEngine
  void a_session_is_resumed_only_for_the_same_host(String engine, String protocol)
      throws Exception {
    SSLContext context = context("name");
    AtomicBoolean mayCreate = new AtomicBoolean(true);
    TlsTestServer server =
        serve(socket -> echo(startTls(socket, context, protocol, mayCreate.get())));
    assertEchoes(connect(engine, "localhost", server), 1);
    assertThatThrownBy(() -> connect(engine, "127.0.0.1", server)).isInstanceOf(SSLException.class);

    mayCreate.set(false);
    assertEchoes(connect(engine, "localhost", server), 1);
  }

  @EachEngine
  @Tag("extended")
  void http_and_https_proxies_carry_a_tunnel(String engine, String protocol) throws Exception {
    select(engine);
    SSLContext ofProxy = context("address");
    for (String scheme : List.of("http", "https")) {
      TlsTestServer proxy =
          serve(
              socket -> {
                Socket tunnel =
                    scheme.equals("http") ? socket : startTls(socket, ofProxy, protocol);
                readHead(tunnel);
                writeHead(tunnel, 0);
                echo(startTls(tunnel, localhost, protocol));
              });
      URI address = URI.create(scheme + "://127.0.0.1:" + proxy.port());
      HttpConnectionPool pool = pool(proxy.port(), new HttpProxy(address, "", ""));
      HttpConnection connection = pool.acquire(TIMEOUT);
      assertEchoes(connection, 600_000);
      assertThat(connection.wire().isStale()).isFalse();
      pool.release(connection, false);
      assertThat(proxy.connections()).as("connections, of which a fallback adds one").isOne();
    }
  }

  @EachEngine
  void a_truncated_or_forged_body_fails(String engine, String protocol) throws Exception {
    record Case(int recordBytes, Class<?> failure) {}
    byte[] forgedRecord = ByteBuffer.allocate(105).put(new byte[] {23, 3, 3, 0, 100}).array();
    for (Case end :
        List.of(
            new Case(0, EOFException.class),
            new Case(3, EOFException.class),
            new Case(50, EOFException.class),
            new Case(forgedRecord.length, IOException.class))) {
      HttpConnection connection =
          connect(
              engine,
              socket -> {
                SSLSocket tls = startTls(socket, localhost, protocol);
                readHead(tls);
                writeHead(tls, 40_001);
                tls.getOutputStream().write(new byte[40_000]);
                socket.getOutputStream().write(forgedRecord, 0, end.recordBytes);
              });
      assertThatThrownBy(() -> get(connection, 40_001), "%s", end).isInstanceOf(end.failure);
    }
  }

  @ParameterizedTest
  @CsvSource({"BoringSSL", "JDK"})
  void a_truncated_handshake_fails(String engine) {
    assertThatThrownBy(
            () ->
                connect(
                    engine,
                    socket -> {
                      socket.shutdownOutput();
                      socket.getInputStream().readAllBytes();
                    }))
        .isInstanceOf(SSLException.class)
        .hasMessageContaining("during the handshake");
  }

  @EachEngine
  void a_connection_is_stale_only_after_the_server_closed_it(String engine, String protocol)
      throws Exception {
    HttpConnection connection =
        connect(
            engine,
            socket -> {
              try (SSLSocket tls = startTls(socket, localhost, protocol)) {
                echoOnce(tls);
                if (protocol.equals("TLSv1.3")) {
                  tls.startHandshake(); // requests a key update
                }
                echoOnce(tls);
                echoOnce(tls);
              }
            });
    for (int request = 0; request < 3; request++) {
      assertThat(connection.wire().isStale()).isFalse();
      assertEchoes(connection, 20_000);
    }
    assertThat(connection.wire().input().read()).isEqualTo(-1);
    assertThat(connection.wire().isStale()).isTrue();
  }

  @EachEngine
  void a_connection_is_usable_after_a_read_timeout(String engine, String protocol)
      throws Exception {
    HttpConnection connection =
        connect(engine, socket -> echo(startTls(socket, localhost, protocol)));
    connection.wire().setReadTimeout(Duration.ofMillis(1));
    assertThatThrownBy(connection.wire().input()::read).isInstanceOf(SocketTimeoutException.class);
    connection.wire().setReadTimeout(TIMEOUT);
    assertEchoes(connection, 20_000);
  }

  @EachEngine
  void another_thread_aborts_a_read_or_a_write(String engine, String protocol) throws Exception {
    List<ByteBuffer> gibibyte = Collections.nCopies(1 << 14, ByteBuffer.allocateDirect(1 << 16));
    for (List<ByteBuffer> body : List.of(List.<ByteBuffer>of(), gibibyte)) {
      CompletableFuture<BlockingTcpConnection> client = new CompletableFuture<>();
      HttpConnection connection =
          connect(
              engine,
              socket -> {
                readHead(startTls(socket, localhost, protocol));
                client.join().abort(new IOException("aborted"));
              });
      client.complete(connection.wire());
      assertThatThrownBy(() -> connection.send("PUT", "/", Map.of(), body))
          .isInstanceOf(ClosedChannelException.class);
      connection.wire().close();
    }
  }

  @Test
  void native_memory_is_freed_once_by_close_and_not_by_abort() throws Exception {
    TlsTestServer server = serve(socket -> echo(startTls(socket, localhost, "TLSv1.3")));
    List<SSLEngine> engines = new ArrayList<>();
    TlsProvider recording =
        new TlsProvider(
            "recording",
            (bundle, host, port) -> {
              engines.add(0, TlsProvider.newNativeEngine(bundle, host, port));
              return engines.get(0);
            },
            new TlsBufferPool(1 << 16, ByteBuffer::allocateDirect));
    BlockingTcpConnection wire = connectTcp(server);
    wire.startTls(recording, trusted, "localhost", server.port());
    wire.abort(new IOException("aborted"));
    assertThat(ReferenceCountUtil.refCnt(engines.get(0))).isOne();
    wire.close();
    wire.close();
    assertThatThrownBy(
            () -> connectTcp(server).startTls(recording, trusted, "127.0.0.1", server.port()))
        .isInstanceOf(SSLException.class);
    assertThat(engines).map(ReferenceCountUtil::refCnt).containsExactly(0, 0);
  }

  @Test
  void the_jdk_connects_to_a_server_that_boringssl_does_not_support() throws Exception {
    SSLContext context = context("ed448");
    TlsTestServer server = serve(socket -> echo(startTls(socket, context, "TLSv1.3")));
    HttpConnectionPool pool = pool(server.port(), null);
    for (int request = 0; request < 2; request++) {
      HttpConnection connection = pool.acquire(TIMEOUT);
      assertEchoes(connection, 1);
      pool.release(connection, true);
    }
    assertThat(server.connections()).isEqualTo(2);
  }

  @Test
  void idle_connections_are_kept_for_a_minute_unless_a_request_fails() throws Exception {
    TlsTestServer server = serve(socket -> echo(startTls(socket, localhost, "TLSv1.3")));
    HttpConnectionPool pool = pool(server.port(), null);
    HttpConnection older = pool.acquire(TIMEOUT);
    HttpConnection newer = pool.acquire(TIMEOUT);
    pool.release(older, true);
    pool.release(newer, true);
    nowNanos += Duration.ofSeconds(60).toNanos();
    pool.checkTimeouts();
    assertThat(pool.acquire(TIMEOUT)).isSameAs(newer);
    assertThat(older.wire().isOpen()).isTrue();

    pool.failed(newer.wire(), new IOException("reset"));
    assertThat(older.wire().isOpen()).isFalse();

    pool.release(newer, true);
    nowNanos += Duration.ofSeconds(61).toNanos();
    pool.checkTimeouts();
    assertThat(newer.wire().isOpen()).isFalse();
  }

  @Test
  void an_unknown_engine_is_an_error() {
    assertThatThrownBy(() -> select("openssl")).hasMessageContaining("must be boringssl or jdk");
  }

  @Test
  void large_buffers_are_limited_and_reused() {
    TlsBufferPool pool = new TlsBufferPool(1 << 15, ByteBuffer::allocate);
    ByteBuffer first = pool.acquire(1 << 20);
    for (int i = 1; i < TlsBufferPool.LARGE_BUFFERS_MAX; i++) {
      assertThat(pool.acquire(1 << 20).capacity()).isEqualTo(1 << 15);
    }
    assertThat(pool.acquire(1 << 20).capacity()).isEqualTo(TlsBufferPool.SMALL_BYTES);
    pool.release(first);
    assertThat(pool.acquire(1 << 20)).isSameAs(first);
  }
}
