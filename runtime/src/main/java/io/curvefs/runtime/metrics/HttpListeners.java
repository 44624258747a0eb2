package io.curvefs.runtime.metrics;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import io.curvefs.runtime.rpc.HostPort;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;

/** Opens the JDK's HTTP server for a read-only page, and sends its responses. */
public final class HttpListeners {
  private static final int CONNECTIONS_WAITING_MAX = 16;
  private static final String SECONDS_MAX = "5";

  static {
    // Without these timeouts, a stalled client would block a thread forever.
    System.setProperty("sun.net.httpserver.maxReqTime", SECONDS_MAX);
    System.setProperty("sun.net.httpserver.maxRspTime", SECONDS_MAX);
  }

  private HttpListeners() {}

  /**
   * Returns a server that is bound but not started.
   *
   * @param option the option that specified the address, for error messages
   * @throws IOException with a one-line message that names the option and the fix
   */
  public static HttpServer bind(HostPort listen, String option) throws IOException {
    InetSocketAddress local = listen.resolve();
    if (local.isUnresolved()) {
      throw new IOException(option + "=" + listen + ": unknown host name");
    }
    try {
      return HttpServer.create(local, CONNECTIONS_WAITING_MAX);
    } catch (IOException e) {
      throw new IOException(
          "%s=%s: cannot listen there (%s): choose another port, or 0 for any free one"
              .formatted(option, listen, e.getMessage()),
          e);
    }
  }

  public static void reply(HttpExchange exchange, int status, String type, String text)
      throws IOException {
    byte[] body = text.getBytes(StandardCharsets.UTF_8);
    exchange.getResponseHeaders().set("Content-Type", type);
    exchange.sendResponseHeaders(status, body.length);
    exchange.getResponseBody().write(body);
  }
}
