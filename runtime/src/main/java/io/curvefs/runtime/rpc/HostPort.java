package io.curvefs.runtime.rpc;

import java.net.InetSocketAddress;
import java.util.List;

/**
 * An unresolved TCP address in {@code host:port} form.
 *
 * @param host a host name or numeric address
 * @param port 1..65535, or 0 to let the system choose when listening
 */
public record HostPort(String host, int port) {
  public HostPort {
    if (host.isEmpty() || port < 0 || port > 65535) {
      throw new IllegalArgumentException("not HOST:PORT: '" + host + ":" + port + "'");
    }
  }

  /** Parses {@code host:port}, also {@code [v6-address]:port}. */
  public static HostPort parse(String text) {
    int colon = text.lastIndexOf(':');
    try {
      String host = text.substring(0, Math.max(colon, 0));
      if (host.startsWith("[") && host.endsWith("]")) {
        host = host.substring(1, host.length() - 1);
      }
      return new HostPort(host, Integer.parseInt(text.substring(colon + 1)));
    } catch (IllegalArgumentException e) {
      throw new IllegalArgumentException("not HOST:PORT: '" + text + "'", e);
    }
  }

  /**
   * Splits a list of servers at commas, blanks and line ends. An empty item stays, for its parser
   * to reject.
   */
  public static List<String> splitList(String text) {
    return List.of(text.strip().replaceAll("\\s*=\\s*", "=").split("\\s*,\\s*|\\s+", -1));
  }

  public InetSocketAddress resolve() {
    return new InetSocketAddress(host, port);
  }

  @Override
  public String toString() {
    return host.indexOf(':') >= 0 ? "[" + host + "]:" + port : host + ":" + port;
  }
}
