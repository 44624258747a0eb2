package io.curvefs.objectstore.s3;

import io.curvefs.objectstore.s3.http.S3XmlParser;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import javax.xml.stream.XMLStreamException;
import software.amazon.awssdk.awscore.exception.AwsServiceException;

/** Reads a bucket's versioning state and lifecycle rules, with one short attempt for each. */
final class OldVersionCheck {
  private static final Duration TIMEOUT = Duration.ofSeconds(5);

  private OldVersionCheck() {}

  /** Whether versioning is enabled, and no rule expires all old versions below the prefix. */
  static boolean neverExpire(S3HttpClient http, String prefix) throws IOException {
    if (read(http, "versioning", "Status").stream().noneMatch(OldVersionCheck::isEnabled)) {
      return false;
    }
    try {
      return read(http, "lifecycle", "Rule").stream().noneMatch(rule -> expiresAll(rule, prefix));
    } catch (AwsServiceException e) {
      if (e.statusCode() == 404) { // NoSuchLifecycleConfiguration
        return true;
      }
      throw e;
    }
  }

  private static boolean isEnabled(Map<String, String> fields) {
    return "Enabled".equals(fields.get("Status"));
  }

  /** Blocks have no tags, and only one version, which a rule that retains any versions spares. */
  private static boolean expiresAll(Map<String, String> rule, String prefix) {
    return isEnabled(rule)
        && rule.containsKey("NoncurrentVersionExpiration")
        && prefix.startsWith(rule.getOrDefault("Prefix", ""))
        && rule.getOrDefault("Key", "").isEmpty()
        && rule.getOrDefault("NewerNoncurrentVersions", "0").equals("0")
        && rule.getOrDefault("ObjectSizeGreaterThan", "0").equals("0")
        && rule.getOrDefault("ObjectSizeLessThan", "0").equals("0");
  }

  /** Returns, for each element with the given name, the texts of it and its descendants by name. */
  private static List<Map<String, String>> read(S3HttpClient http, String resource, String element)
      throws IOException {
    List<Map<String, String>> found = new ArrayList<>();
    Map<String, String> fields = new HashMap<>();
    try {
      S3XmlParser.walk(
          http.queryBucket(new TreeMap<>(Map.of(resource, "")), TIMEOUT),
          (name, text) -> {
            fields.put(name, text.strip());
            if (name.equals(element)) {
              found.add(Map.copyOf(fields));
              fields.clear();
            }
          });
    } catch (XMLStreamException e) {
      throw new IOException("the " + resource + " configuration is malformed", e);
    }
    return found;
  }
}
