package io.curvefs.objectstore.aws;

import java.io.IOException;
import java.net.InetAddress;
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
import org.jspecify.annotations.Nullable;

/**
 * The connection pool for one service, optionally through a proxy. Callers are responsible for
 * limiting the number of concurrent connections. Thread-safe.
 */
final class HttpConnections {
  /**
   * Connections that are idle for longer are discarded. The server may have disappeared without
   * closing them, and each retry would then pick another dead connection.
   */
  static final Duration IDLE_MAX = Duration.ofSeconds(10);

  /**
   * Connections that are idle for less than this skip the staleness check, because the server is
   * unlikely to have closed them.
   */
  private static final Duration TRUSTED = Duration.ofSeconds(1);

  private record Idle(HttpConnection connection, long sinceNanos) {
    boolean isLongerThan(Duration rest) {
      return System.nanoTime() - sinceNanos > rest.toNanos();
    }
  }

  private final BucketUrl to;
  private final @Nullable HttpProxy proxy;
  private final S3Limits limits;

  /** Most recently used first. */
  private final Deque<Idle> idle = new ConcurrentLinkedDeque<>();

  private final Set<TcpWire> busy = ConcurrentHashMap.newKeySet();
  private final EndpointAddresses addresses =
      new EndpointAddresses(ThreadLocalRandom.current().nextInt(1 << 16), System::nanoTime);
  private volatile boolean closed;

  HttpConnections(BucketUrl to, @Nullable HttpProxy proxy, S3Limits limits) {
    this.to = to;
    this.proxy = proxy;
    this.limits = limits;
  }

  /**
   * Returns an idle connection or opens a new one. The caller must give it back.
   *
   * @param timeLeft the connection is aborted after this time, or after a stall
   */
  HttpConnection take(Duration timeLeft) throws IOException {
    for (Idle next : idle) {
      TcpWire wire = next.connection.wire();
      InetAddress address = wire.address();
      if ((address != null && addresses.isAvoided(address)) || !idle.removeFirstOccurrence(next)) {
        continue;
      }
      begin(wire, timeLeft);
      if (!next.isLongerThan(IDLE_MAX) && !(next.isLongerThan(TRUSTED) && wire.isStale())) {
        return next.connection;
      }
      giveUp(wire);
    }
    return takeNew(timeLeft);
  }

  /** Like {@link #take}, but always opens a new connection. */
  HttpConnection takeNew(Duration timeLeft) throws IOException {
    TcpWire wire = new TcpWire();
    begin(wire, timeLeft);
    boolean open = false;
    try {
      HttpConnection connection = open(wire);
      open = true;
      return connection;
    } catch (IOException e) {
      failed(wire);
      throw wire.cause(e);
    } finally {
      if (!open) {
        giveUp(wire);
      }
    }
  }

  /**
   * Records that this connection's server has failed, so that other addresses are preferred for a
   * while.
   */
  void failed(TcpWire wire) {
    InetAddress address = wire.address();
    if (address != null && !Thread.currentThread().isInterrupted()) {
      addresses.failed(address, EndpointAddresses.AFTER_REQUEST_FAILURE);
    }
  }

  private void begin(TcpWire wire, Duration timeLeft) {
    wire.begin(timeLeft);
    busy.add(wire);
  }

  private void giveUp(TcpWire wire) {
    busy.remove(wire);
    wire.close();
  }

  /**
   * Returns a connection to the pool.
   *
   * @param free whether it can be reused for another request
   */
  void giveBack(HttpConnection connection, boolean free) {
    busy.remove(connection.wire());
    if (!free || !connection.wire().isOpen()) { // look() may have just aborted it
      connection.wire().close();
      return;
    }
    idle.addFirst(new Idle(connection, System.nanoTime()));
    if (closed) {
      closeIdle();
    }
  }

  private HttpConnection open(TcpWire wire) throws IOException {
    if (closed) {
      throw new IOException("the store is closed");
    }
    if (proxy == null) {
      wire.connect(to.host(), to.port(), limits.connectTimeout(), addresses);
    } else {
      String host = proxy.address().getHost();
      int port = proxy.address().getPort();
      wire.connect(host, port, limits.connectTimeout(), addresses);
      if ("https".equals(proxy.address().getScheme())) {
        wire.secure(host, port);
      }
    }
    if (to.secure()) {
      if (proxy != null) {
        openTunnel(wire);
      }
      wire.secure(to.host(), to.port());
    }
    return new HttpConnection(wire);
  }

  private void openTunnel(TcpWire wire) throws IOException {
    String there = to.host() + ":" + to.port();
    Map<String, String> headers = new TreeMap<>(login());
    headers.put("host", there);
    Answer answer = new HttpConnection(wire).ask("CONNECT", there, headers, List.of());
    if (answer.status() / 100 != 2) {
      throw ErrorAnswer.of(answer);
    }
  }

  /**
   * Returns the request target for a path: an absolute URL for a plain HTTP proxy, otherwise the
   * path.
   */
  String target(String path) {
    return proxy == null || to.secure() ? path : "http://" + to.authority() + path;
  }

  /**
   * Returns the proxy headers that each request must carry. Empty for a tunnel, where they would
   * reach the store.
   */
  Map<String, String> headers() {
    return to.secure() ? Map.of() : login();
  }

  private Map<String, String> login() {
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
  void look() {
    long now = System.nanoTime();
    for (TcpWire wire : busy) {
      wire.check(now, limits.stallTimeout());
    }
    for (Idle last = idle.peekLast();
        last != null && last.isLongerThan(IDLE_MAX) && idle.removeLastOccurrence(last);
        last = idle.peekLast()) {
      last.connection.wire().close();
    }
  }

  /** Closes all connections. In-flight requests fail. */
  void close() {
    closed = true;
    closeIdle();
    for (TcpWire wire : busy) {
      wire.end(new IOException("the store is closed"));
    }
  }

  private void closeIdle() {
    for (Idle next = idle.pollFirst(); next != null; next = idle.pollFirst()) {
      next.connection.wire().close();
    }
  }
}
