package io.curvefs.tools.status;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import io.curvefs.cli.parallel.WorkerPool;
import io.curvefs.cli.parallel.WorkerPool.InterruptPolicy;
import io.curvefs.runtime.io.LocalHostName;
import io.curvefs.runtime.metrics.HttpListeners;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.time.Scheduler;
import io.netty.util.NetUtil;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.HexFormat;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Serves the latest status page. A request only reads that page, and never reaches the cluster.
 *
 * <p>Other users of the host can connect to the port, so the URL contains a random secret. The Host
 * header is checked too, so that no web site can read the page by pointing its own name at this
 * host (DNS rebinding). Thread-safe.
 */
public final class StatusServer implements AutoCloseable {
  /** How often the page is renewed. */
  public static final Duration INTERVAL = Duration.ofSeconds(5);

  private static final int SECRET_BYTES = 16;
  private static final int THREADS = 8;

  private final HttpServer server;
  private final String listenHost;
  private final String ownName = LocalHostName.get();
  private final String path;
  private final WorkerPool threads =
      new WorkerPool(Scheduler.SYSTEM, "status-page", THREADS, InterruptPolicy.FAIL);

  private volatile String page;

  /** Starts to serve a page. Port 0 selects a free port. */
  public StatusServer(HostPort listen, String page) throws IOException {
    byte[] secret = new byte[SECRET_BYTES];
    new SecureRandom().nextBytes(secret);
    this.path = "/" + HexFormat.of().formatHex(secret);
    this.page = page;
    this.listenHost = listen.host();
    this.server = HttpListeners.bind(listen, "--listen");
    server.setExecutor(threads::execute);
    server.createContext("/", this::handle);
    server.start();
  }

  /** Returns the URL, which contains the secret. */
  public String url() {
    InetSocketAddress local = server.getAddress();
    String host = local.getAddress().isAnyLocalAddress() ? ownName : listenHost;
    return "http://" + new HostPort(host, local.getPort()) + path;
  }

  public boolean isOnLoopback() {
    return server.getAddress().getAddress().isLoopbackAddress();
  }

  public void setPage(String latest) {
    page = latest;
  }

  private void handle(HttpExchange exchange) throws IOException {
    try (exchange) {
      exchange.getResponseHeaders().set("Cache-Control", "no-store");
      exchange.getResponseHeaders().set("Referrer-Policy", "no-referrer");
      exchange.getResponseHeaders().set("X-Content-Type-Options", "nosniff");
      exchange.getResponseHeaders().set("X-Frame-Options", "DENY");
      if (!isOwnHost(exchange.getRequestHeaders().getFirst("Host"))) {
        HttpListeners.reply(exchange, 403, "text/plain", "unknown host name: use the IP address\n");
      } else if (!MessageDigest.isEqual(
          bytes(path), bytes(exchange.getRequestURI().getRawPath()))) {
        HttpListeners.reply(
            exchange,
            404,
            "text/plain",
            "open the URL that 'curvefs status --serve' has printed\n");
      } else if (!exchange.getRequestMethod().equals("GET")) {
        HttpListeners.reply(exchange, 405, "text/plain", "the page is read-only: use GET\n");
      } else {
        HttpListeners.reply(exchange, 200, "text/html; charset=utf-8", page);
      }
    }
  }

  /** Ignores the port, which an SSH tunnel changes. An IP address cannot be rebound. */
  private boolean isOwnHost(@Nullable String header) {
    String host = header == null ? "" : header.replaceFirst(":[0-9]+$", "");
    return NetUtil.isValidIpV4Address(host)
        || NetUtil.isValidIpV6Address(host)
        || Stream.of("localhost", listenHost, ownName).anyMatch(host::equalsIgnoreCase);
  }

  private static byte[] bytes(String text) {
    return text.getBytes(StandardCharsets.UTF_8);
  }

  @Override
  public void close() {
    server.stop(0);
    threads.close();
  }
}
