package io.curvefs.objectstore.aws;

import io.curvefs.objectstore.S3Location;
import java.net.URI;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;

/**
 * Where requests for the objects of one bucket go.
 *
 * @param secure whether by https
 * @param host a name or an address, an IPv6 one in brackets
 * @param path what stands before the key, as it travels: {@code /} or {@code /bucket/}
 */
record BucketUrl(boolean secure, String host, int port, String path) {
  private static final int HTTP = 80;
  private static final int HTTPS = 443;

  /**
   * @param object URL of an object whose key is one plain letter
   */
  static BucketUrl around(URI object) {
    String path = object.getRawPath();
    return new BucketUrl(
        isSecure(object), object.getHost(), portOf(object), path.substring(0, path.length() - 1));
  }

  /** Of a bucket at a service that has been named. */
  static BucketUrl of(S3Location location) {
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
  String authority() {
    return port == (secure ? HTTPS : HTTP) ? host : host + ":" + port;
  }

  /** The path of an object as it travels and is signed. */
  String pathOf(String key) {
    return path + encoded(key, true);
  }

  /** The path of the bucket. */
  String pathOfBucket() {
    return path.length() == 1 ? path : path.substring(0, path.length() - 1);
  }

  /**
   * Text as it travels in a path or a query.
   *
   * @param slashes whether they stay
   */
  static String encoded(String text, boolean slashes) {
    // Signatures want RFC 3986, which differs from the encoding of forms in three characters.
    String form = URLEncoder.encode(text, StandardCharsets.UTF_8);
    String strict = form.replace("+", "%20").replace("*", "%2A").replace("%7E", "~");
    return slashes ? strict.replace("%2F", "/") : strict;
  }
}
