package io.curvefs.objectstore;

import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * A directory in a bucket, as the user names it: {@code s3://BUCKET/PREFIX}.
 *
 * @param prefix empty, or ending in a slash
 */
public record S3Prefix(String bucket, String prefix) {
  private static final Pattern URL = Pattern.compile("(?is)s3[an]?://([^/]+)/?(.*)");

  public S3Prefix {
    if (!prefix.isEmpty() && !prefix.endsWith("/")) {
      throw new IllegalArgumentException("the prefix '" + prefix + "' does not end in a slash");
    }
  }

  /** Parses a URL. As in the AWS tools, the prefix is taken literally and is not URL-decoded. */
  public static S3Prefix parse(String url) {
    Matcher parts = URL.matcher(url);
    if (url.matches("(?s)[^/]*//[^/]*(:.*)?@.*")) {
      throw new IllegalArgumentException(
          "the URL must not contain credentials: pass them with --access-key and --secret-key");
    }
    if (!parts.matches()) {
      throw new IllegalArgumentException(
          "'%s' is not of the form s3://BUCKET/PREFIX%s"
              .formatted(url, url.startsWith("http") ? ": give the service with --endpoint" : ""));
    }
    String prefix = parts.group(2);
    return new S3Prefix(
        parts.group(1), prefix.isEmpty() || prefix.endsWith("/") ? prefix : prefix + "/");
  }

  @Override
  public String toString() {
    return "s3://" + bucket + "/" + prefix;
  }
}
