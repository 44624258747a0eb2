package io.curvefs.objectstore.s3.http;

import io.curvefs.objectstore.S3Location;
import java.net.URI;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;

/**
 * The base URL for requests to the objects of one bucket.
 *
 * @param secure whether to use HTTPS
 * @param host a host name or address; an IPv6 address is in brackets
 * @param path the URL-encoded path that precedes the key: {@code /} or {@code /bucket/}
 */
public record BucketUrl(boolean secure, String host, int port, String path) {
  private static final int HTTP = 80;
  private static final int HTTPS = 443;

  /**
   * Derives the base URL from an object's URL.
   *
   * @param object the URL of an object whose key is a single plain letter
   */
  public static BucketUrl fromObjectUrl(URI object) {
    String path = object.getRawPath();
    return new BucketUrl(
        isSecure(object), object.getHost(), portOf(object), path.substring(0, path.length() - 1));
  }

  /** Returns the base URL of a bucket with an explicit endpoint. */
  public static BucketUrl of(S3Location location) {
    URI service = URI.create(location.endpoint());
    String path = service.getRawPath().replaceFirst("/+$", "") + "/";
    String host = service.getHost();
    return new BucketUrl(
        isSecure(service),
        location.virtualHost() ? location.bucket() + "." + host : host,
        portOf(service),
        location.virtualHost() ? path : path + location.bucket() + "/");
  }

  private static boolean isSecure(URI url) {
    return "https".equals(url.getScheme());
  }

  /** The port that a URL names, or else that of its scheme. */
  static int portOf(URI url) {
    return url.getPort() > 0 ? url.getPort() : isSecure(url) ? HTTPS : HTTP;
  }

  /** Value of the Host header. */
  public String authority() {
    return port == (secure ? HTTPS : HTTP) ? host : host + ":" + port;
  }

  /** Returns an object's URL-encoded path, as it is sent and signed. */
  public String pathOf(String key) {
    return path + encoded(key, true);
  }

  public String pathOfBucket() {
    return path.length() == 1 ? path : path.substring(0, path.length() - 1);
  }

  /** URL-encodes text for a path or a query. */
  public static String encoded(String text, boolean keepSlashes) {
    // Signatures require RFC 3986 encoding, which differs from form encoding in three characters.
    String form = URLEncoder.encode(text, StandardCharsets.UTF_8);
    String strict = form.replace("+", "%20").replace("*", "%2A").replace("%7E", "~");
    return keepSlashes ? strict.replace("%2F", "/") : strict;
  }
}
