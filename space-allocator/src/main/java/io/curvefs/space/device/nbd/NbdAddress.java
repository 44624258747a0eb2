package io.curvefs.space.device.nbd;

import java.net.URI;
import java.net.URLDecoder;
import java.nio.charset.StandardCharsets;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * The address of an NBD export: {@code nbd://host[:port]/export} or {@code
 * nbd+unix:///export?socket=/path}.
 *
 * @param host empty for a Unix socket
 * @param port 0 for a Unix socket
 * @param socket the path of a Unix socket, or null
 * @param export the export's name; empty for the server's default
 */
public record NbdAddress(String host, int port, @Nullable String socket, String export) {
  private static final int DEFAULT_PORT = 10809;
  private static final String SOCKET = "socket=";

  /**
   * Matches a host name or an IPv6 address, captured without brackets as the library requires, and
   * an optional port.
   */
  private static final Pattern SERVER =
      Pattern.compile("(?:\\[([^]]+)]|([^:@\\[\\]]+))(?::(\\d{1,5}))?");

  /**
   * Parses a URI.
   *
   * @throws IllegalArgumentException with a message that names the missing part
   */
  public static NbdAddress parse(URI uri) {
    String path = uri.getPath() == null ? "" : uri.getPath();
    String export = path.startsWith("/") ? path.substring(1) : path;
    if ("nbd+unix".equals(uri.getScheme())) {
      String query = uri.getRawQuery();
      if (query == null || !query.startsWith(SOCKET) || query.length() == SOCKET.length()) {
        throw new IllegalArgumentException(
            uri + " has no socket: use nbd+unix:///export?socket=/path/of/socket");
      }
      String socket = decode(query.substring(SOCKET.length()));
      return new NbdAddress("", 0, socket, export);
    }
    // Not URI.getHost, which rejects names with an underscore.
    Matcher server = SERVER.matcher(uri.getRawAuthority() == null ? "" : uri.getRawAuthority());
    if (!server.matches()) {
      throw new IllegalArgumentException(uri + " has no host: use nbd://host:10809/export");
    }
    String port = server.group(3);
    return new NbdAddress(
        server.group(1) == null ? server.group(2) : server.group(1),
        port == null ? DEFAULT_PORT : Integer.parseInt(port),
        null,
        export);
  }

  private static String decode(String text) {
    return URLDecoder.decode(text.replace("+", "%2B"), StandardCharsets.UTF_8);
  }
}
