package io.curvefs.objectstore.s3.http;

import java.io.IOException;
import java.net.InetAddress;
import java.net.SocketTimeoutException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Base64;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedDeque;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.LongSupplier;
import javax.net.ssl.SSLException;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The connection pool for one service, optionally through a proxy. Callers are responsible for
 * limiting the number of concurrent connections. Thread-safe.
 */
public final class HttpConnectionPool {
  /** Connections that are idle for longer are discarded. NAT gateways allow several minutes. */
  static final Duration IDLE_MAX = Duration.ofSeconds(60);

  /**
   * A failed request discards the connections that are idle for longer. The server may have
   * disappeared without closing them, and each retry would then pick another dead connection.
   */
  public static final Duration IDLE_MAX_AFTER_FAILURE = Duration.ofSeconds(10);

  /**
   * Connections that are idle for less than this skip the staleness check, because the server is
   * unlikely to have closed them.
   */
  private static final Duration STALE_CHECK_AFTER = Duration.ofSeconds(1);

  private static final Logger log = LoggerFactory.getLogger(HttpConnectionPool.class);

  private record IdleConnection(HttpConnection connection, long sinceNanos) {}

  private final BucketUrl to;
  private final @Nullable HttpProxy proxy;
  private final CaBundle trusted;
  private final Duration connectTimeout;
  private final Duration stallTimeout;
  private final LongSupplier idleClock;

  /** Most recently used first. */
  private final Deque<IdleConnection> idle = new ConcurrentLinkedDeque<>();

  private final Set<BlockingTcpConnection> busy = ConcurrentHashMap.newKeySet();
  private final EndpointAddressSelector addresses =
      new EndpointAddressSelector(ThreadLocalRandom.current().nextInt(1 << 16), System::nanoTime);
  private final AtomicBoolean fallbackLogged = new AtomicBoolean();
  private volatile boolean closed;

  public HttpConnectionPool(
      BucketUrl to,
      @Nullable HttpProxy proxy,
      CaBundle trusted,
      Duration connectTimeout,
      Duration stallTimeout,
      LongSupplier idleClock) {
    this.trusted = trusted;
    this.to = to;
    this.proxy = proxy;
    this.connectTimeout = connectTimeout;
    this.stallTimeout = stallTimeout;
    this.idleClock = idleClock;
  }

  /**
   * Returns an idle connection or opens a new one. The caller must give it back.
   *
   * @param timeLeft the connection is aborted after this time, or after a stall
   */
  public HttpConnection acquire(Duration timeLeft) throws IOException {
    for (IdleConnection next : idle) {
      BlockingTcpConnection wire = next.connection.wire();
      InetAddress address = wire.address();
      if ((address != null && addresses.isAvoided(address)) || !idle.removeFirstOccurrence(next)) {
        continue;
      }
      begin(wire, timeLeft);
      if (!isIdleLongerThan(next, IDLE_MAX)
          && !(isIdleLongerThan(next, STALE_CHECK_AFTER) && wire.isStale())) {
        return next.connection;
      }
      discard(wire);
    }
    return acquireNew(timeLeft);
  }

  /** Like {@link #acquire}, but always opens a new connection. */
  public HttpConnection acquireNew(Duration timeLeft) throws IOException {
    long deadline = System.nanoTime() + timeLeft.toNanos();
    if (!(to.secure() || hasSecureProxy()) || TlsProvider.preferred() == TlsProvider.JDK) {
      return acquireNew(TlsProvider.JDK, timeLeft);
    }
    try {
      return acquireNew(TlsProvider.BORINGSSL, timeLeft);
    } catch (SSLException e) {
      // The JDK supports more key types and cipher suites, and explains failures better.
      HttpConnection connection =
          acquireNew(TlsProvider.JDK, Duration.ofNanos(deadline - System.nanoTime()));
      if (!fallbackLogged.getAndSet(true)) {
        log.info(
            "a TLS handshake with {} failed with BoringSSL ({}) and succeeded with the JDK",
            to.authority(),
            e.getMessage());
      }
      return connection;
    }
  }

  private boolean hasSecureProxy() {
    return proxy != null && "https".equals(proxy.address().getScheme());
  }

  private HttpConnection acquireNew(TlsProvider tls, Duration timeLeft) throws IOException {
    BlockingTcpConnection wire = new BlockingTcpConnection();
    begin(wire, timeLeft);
    boolean open = false;
    try {
      HttpConnection connection = open(wire, tls);
      open = true;
      return connection;
    } catch (IOException e) {
      if (tls == TlsProvider.JDK || !(e instanceof SSLException)) { // else the JDK tries next
        failed(wire, wire.cause(e));
      }
      throw wire.cause(e);
    } finally {
      if (!open) {
        discard(wire);
      }
    }
  }

  /**
   * Records that this connection's server has failed a request. Other addresses are preferred for a
   * while after several failures in a row, or after one timeout, which is costly to repeat.
   */
  public void failed(BlockingTcpConnection wire, Exception cause) {
    InetAddress address = wire.address();
    if (address == null || Thread.currentThread().isInterrupted()) {
      return;
    }
    if (cause instanceof SocketTimeoutException || cause.getCause() instanceof TimeoutException) {
      addresses.failed(address, EndpointAddressSelector.AFTER_REQUEST_FAILURE);
    } else {
      addresses.erred(address);
    }
    closeIdleLongerThan(IDLE_MAX_AFTER_FAILURE);
  }

  /** Records that this connection's server has answered a request properly. */
  public void succeeded(BlockingTcpConnection wire) {
    InetAddress address = wire.address();
    if (address != null) {
      addresses.succeeded(address);
    }
  }

  private void begin(BlockingTcpConnection wire, Duration timeLeft) {
    wire.begin(timeLeft);
    busy.add(wire);
  }

  private void discard(BlockingTcpConnection wire) {
    busy.remove(wire);
    wire.close();
  }

  /** Takes back a connection, and closes it unless it is reusable. */
  public void release(HttpConnection connection, boolean reusable) {
    busy.remove(connection.wire());
    if (!reusable || !connection.wire().isOpen()) { // a timeout may have just aborted it
      connection.wire().close();
      return;
    }
    idle.addFirst(new IdleConnection(connection, idleClock.getAsLong()));
    if (closed) {
      closeIdle();
    }
  }

  private HttpConnection open(BlockingTcpConnection wire, TlsProvider tls) throws IOException {
    if (closed) {
      throw new IOException("the store is closed");
    }
    if (proxy == null) {
      wire.connect(to.host(), to.port(), connectTimeout, addresses);
    } else {
      String host = proxy.address().getHost();
      int port = proxy.address().getPort();
      wire.connect(host, port, connectTimeout, addresses);
      if (hasSecureProxy()) {
        wire.startTls(tls, trusted, host, port);
      }
    }
    if (to.secure()) {
      if (proxy != null) {
        openTunnel(wire);
      }
      wire.startTls(tls, trusted, to.host(), to.port());
    }
    return new HttpConnection(wire);
  }

  private void openTunnel(BlockingTcpConnection wire) throws IOException {
    String there = to.host() + ":" + to.port();
    Map<String, String> headers = new TreeMap<>(proxyAuthHeaders());
    headers.put("host", there);
    S3HttpResponse response = new HttpConnection(wire).send("CONNECT", there, headers, List.of());
    if (response.status() / 100 != 2) {
      throw ErrorResponseParser.of(response);
    }
  }

  /**
   * Returns the request target for a path: an absolute URL for a plain HTTP proxy, otherwise the
   * path.
   */
  public String target(String path) {
    return proxy == null || to.secure() ? path : "http://" + to.authority() + path;
  }

  /**
   * Returns the proxy headers that each request must carry. Empty for a tunnel, where they would
   * reach the store.
   */
  public Map<String, String> proxyHeaders() {
    return to.secure() ? Map.of() : proxyAuthHeaders();
  }

  private Map<String, String> proxyAuthHeaders() {
    if (proxy == null || proxy.user().isEmpty()) {
      return Map.of();
    }
    String login = proxy.user() + ":" + proxy.password();
    return Map.of(
        "proxy-authorization",
        "Basic " + Base64.getEncoder().encodeToString(login.getBytes(StandardCharsets.UTF_8)));
  }

  /**
   * Closes connections that have stalled, exceeded their deadline or been idle too long. Must be
   * called frequently.
   */
  public void checkTimeouts() {
    long now = System.nanoTime();
    for (BlockingTcpConnection wire : busy) {
      wire.checkTimeouts(now, stallTimeout);
    }
    closeIdleLongerThan(IDLE_MAX);
  }

  private boolean isIdleLongerThan(IdleConnection connection, Duration duration) {
    return idleClock.getAsLong() - connection.sinceNanos > duration.toNanos();
  }

  private void closeIdleLongerThan(Duration duration) {
    for (IdleConnection last = idle.peekLast();
        last != null && isIdleLongerThan(last, duration) && idle.removeLastOccurrence(last);
        last = idle.peekLast()) {
      last.connection.wire().close();
    }
  }

  /** Closes all connections. In-flight requests fail. */
  public void close() {
    closed = true;
    closeIdle();
    for (BlockingTcpConnection wire : busy) {
      wire.abort(new IOException("the store is closed"));
    }
  }

  private void closeIdle() {
    for (IdleConnection next = idle.pollFirst(); next != null; next = idle.pollFirst()) {
      next.connection.wire().close();
    }
  }
}
