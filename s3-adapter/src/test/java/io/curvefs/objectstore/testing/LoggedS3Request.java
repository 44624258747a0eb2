package io.curvefs.objectstore.testing;

import java.util.Map;

/**
 * A request that a {@link MemoryS3Server} has received.
 *
 * @param key decoded; empty in a request for the bucket
 * @param query decoded parameters
 * @param headers by lower-case name
 */
public record LoggedS3Request(
    String method,
    String bucket,
    String key,
    Map<String, String> query,
    Map<String, String> headers) {

  public boolean isWrite() {
    return !method.equals("GET") && !method.equals("HEAD");
  }

  public boolean isObjectRead() {
    return method.equals("GET") && !key.isEmpty();
  }

  public boolean isListing() {
    return query.containsKey("list-type") || query.containsKey("versions");
  }

  /** Returns the access key of the signature; empty if the request is unsigned. */
  public String accessKey() {
    return headers.getOrDefault("authorization", "").replaceFirst(".*Credential=([^/]*)/.*", "$1");
  }

  @Override
  public String toString() {
    return method + " " + bucket + "/" + key + (query.isEmpty() ? "" : " " + query);
  }
}
