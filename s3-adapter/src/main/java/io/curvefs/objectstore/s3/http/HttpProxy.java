package io.curvefs.objectstore.s3.http;

import java.net.InetAddress;
import java.net.URI;
import java.net.URLDecoder;
import java.net.UnknownHostException;
import java.nio.charset.StandardCharsets;
import java.util.Locale;
import java.util.Map;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * The proxy for an S3 service, configured by Java system properties ({@code http.proxyHost}) or
 * else by the environment ({@code http_proxy}, {@code https_proxy}, {@code no_proxy}).
 *
 * @param address scheme, host and port
 * @param user empty if the proxy needs no authentication
 */
public record HttpProxy(URI address, String user, String password) {
  private static final Pattern ADDRESS = Pattern.compile("[0-9]+(\\.[0-9]+){3}|.*:.*:.*");
  private static final Pattern SEPARATOR = Pattern.compile("[,|\\s]+");
  private static final Pattern WITH_PORT = Pattern.compile("(\\[.*]|[^:]*):([0-9]+)");

  private static final Pattern WITH_UNDERSCORE =
      Pattern.compile("([a-z]+://(?:[^/]*@)?)([^/:@]*_[^/:@]*)((?::[0-9]+)?/?)");

  @Override
  public String toString() {
    return address.toString();
  }

  public static @Nullable HttpProxy of(URI url, Map<String, String> environment) {
    String scheme = url.getScheme();
    String host = System.getProperty(scheme + ".proxyHost", "");
    String noProxy =
        host.isEmpty()
            ? variable("no_proxy", environment)
            : System.getProperty("http.nonProxyHosts", "");
    if (isDirect(url, noProxy)) {
      return null;
    }
    if (host.isEmpty()) {
      return parse(scheme + "_proxy", variable(scheme + "_proxy", environment));
    }
    String port = System.getProperty(scheme + ".proxyPort", "https".equals(scheme) ? "443" : "80");
    return new HttpProxy(
        URI.create("http://" + host + ":" + port),
        System.getProperty(scheme + ".proxyUser", ""),
        System.getProperty(scheme + ".proxyPassword", ""));
  }

  private static String variable(String name, Map<String, String> environment) {
    String value = environment.getOrDefault(name, "");
    return (value.isBlank() ? environment.getOrDefault(name.toUpperCase(Locale.ROOT), "") : value)
        .strip();
  }

  private static @Nullable HttpProxy parse(String name, String value) {
    if (value.isEmpty()) {
      return null;
    }
    URI uri;
    try {
      uri = URI.create(resolved(value.contains("://") ? value : "http://" + value));
    } catch (IllegalArgumentException e) {
      throw new IllegalArgumentException(
          "the environment variable " + name + " is not a URL such as http://proxy:3128", e);
    }
    if (uri.getHost() == null) {
      throw new IllegalArgumentException(
          "the environment variable " + name + " has no host: use a URL such as http://proxy:3128");
    }
    String[] login = String.valueOf(uri.getRawUserInfo()).split(":", 2);
    return new HttpProxy(
        URI.create(uri.getScheme() + "://" + uri.getHost() + ":" + BucketUrl.portOf(uri)),
        uri.getRawUserInfo() == null ? "" : decoded(login[0]),
        login.length < 2 ? "" : decoded(login[1]));
  }

  /**
   * Replaces a host name that contains an underscore with its address. Container tools generate
   * such names, but URI rejects them.
   */
  private static String resolved(String url) {
    var named = WITH_UNDERSCORE.matcher(url);
    if (!named.matches()) {
      return url;
    }
    try {
      String address = InetAddress.getByName(named.group(2)).getHostAddress();
      return named.group(1)
          + (address.contains(":") ? "[" + address + "]" : address)
          + named.group(3);
    } catch (UnknownHostException e) {
      return url;
    }
  }

  private static String decoded(String text) {
    return URLDecoder.decode(text.replace("+", "%2B"), StandardCharsets.UTF_8);
  }

  /**
   * Whether a URL bypasses the proxy. Loopback addresses always do.
   *
   * @param noProxy the {@code no_proxy} list: names (which include their subdomains), {@code
   *     .domain}, {@code *.domain}, {@code *}, addresses and networks such as {@code 10.0.0.0/8},
   *     each with an optional port; names are not resolved
   */
  static boolean isDirect(URI url, String noProxy) {
    String host = unbracketed(url.getHost().toLowerCase(Locale.ROOT));
    InetAddress address = address(host);
    return host.equals("localhost")
        || (address != null && address.isLoopbackAddress())
        || SEPARATOR
            .splitAsStream(noProxy.toLowerCase(Locale.ROOT))
            .anyMatch(entry -> covers(entry, host, address, BucketUrl.portOf(url)));
  }

  private static boolean covers(
      String entry, String host, @Nullable InetAddress address, int port) {
    var withPort = WITH_PORT.matcher(entry);
    if (withPort.matches()) {
      return withPort.group(2).equals(Integer.toString(port))
          && covers(withPort.group(1), host, address, port);
    }
    if (entry.equals("*")) {
      return true;
    }
    String[] network = unbracketed(entry).split("/", 2);
    InetAddress base = address(network[0]);
    if (base != null) {
      String bits = network.length == 1 ? "" : network[1];
      return address != null && shareBits(base.getAddress(), address.getAddress(), bits);
    }
    String name = entry.startsWith("*") ? entry.substring(1) : entry;
    if (name.endsWith("*")) { // Java's properties allow a trailing wildcard: 10.1.*
      return host.startsWith(name.substring(0, name.length() - 1));
    }
    String domain = name.startsWith(".") ? name : "." + name;
    return domain.length() > 1 && ("." + host).endsWith(domain);
  }

  private static boolean shareBits(byte[] base, byte[] address, String length) {
    int bits;
    try {
      bits = length.isEmpty() ? base.length * 8 : Integer.parseInt(length);
    } catch (NumberFormatException e) {
      return false;
    }
    if (base.length != address.length || bits < 0 || bits > base.length * 8) {
      return false;
    }
    for (int i = 0; i < bits; i++) {
      if (((base[i / 8] ^ address[i / 8]) >> (7 - i % 8) & 1) != 0) {
        return false;
      }
    }
    return true;
  }

  private static String unbracketed(String host) {
    return host.startsWith("[") ? host.replaceAll("[\\[\\]]", "") : host;
  }

  /** Parses a numeric address. Returns null for a host name, without resolving it. */
  private static @Nullable InetAddress address(String text) {
    try {
      return ADDRESS.matcher(text).matches() ? InetAddress.getByName(text) : null;
    } catch (UnknownHostException e) {
      return null;
    }
  }
}
