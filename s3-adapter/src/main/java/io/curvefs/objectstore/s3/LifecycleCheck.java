package io.curvefs.objectstore.s3;

import io.curvefs.objectstore.s3.http.S3XmlParser;
import java.io.IOException;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.w3c.dom.Element;
import software.amazon.awssdk.awscore.exception.AwsServiceException;

/** Reads a bucket's versioning state and lifecycle rules, with one short attempt for each. */
final class LifecycleCheck {
  private static final Duration TIMEOUT = Duration.ofSeconds(5);

  private LifecycleCheck() {}

  /** Whether versioning is enabled, and no rule expires all old versions below the prefix. */
  static boolean keepsOldVersions(S3HttpClient http, String prefix) throws IOException {
    return read(http, "versioning", "Status")
            .anyMatch(status -> status.getTextContent().strip().equals("Enabled"))
        && rules(http).noneMatch(rule -> rule.expiresOldVersions(prefix));
  }

  /** Describes the first rule that expires or archives current objects below the prefix. */
  static Optional<String> findHarmfulRule(S3HttpClient http, String prefix) throws IOException {
    return rules(http).flatMap(rule -> rule.harmTo(prefix).stream()).findFirst();
  }

  private static Stream<LifecycleRule> rules(S3HttpClient http) throws IOException {
    try {
      return read(http, "lifecycle", "Rule").map(LifecycleRule::new);
    } catch (AwsServiceException e) {
      if (e.statusCode() == 404) { // NoSuchLifecycleConfiguration
        return Stream.empty();
      }
      throw e;
    }
  }

  private static Stream<Element> read(S3HttpClient http, String resource, String element)
      throws IOException {
    byte[] document = http.queryBucket(new TreeMap<>(Map.of(resource, "")), TIMEOUT);
    return LifecycleRule.descendants(S3XmlParser.parse(document), element);
  }
}
