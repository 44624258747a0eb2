package io.curvefs.tools.bench;

import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/**
 * Counts of the requests that a mount has sent.
 *
 * @param s3 S3 requests by verb, such as {@code PUT}
 * @param metadata metadata requests by operation
 * @param bytesSent bytes sent to the object store
 * @param bytesReceived bytes received from the object store
 */
public record MountRequestCounts(
    Map<String, Double> s3, Map<String, Double> metadata, double bytesSent, double bytesReceived) {
  private static final Pattern S3 = Pattern.compile("curvefs\\.s3\\.requests\\{verb=(\\w+)}");
  private static final Pattern METADATA =
      Pattern.compile("curvefs\\.meta\\.requests\\{operation=(\\w+)}");

  public static final MountRequestCounts NONE = new MountRequestCounts(Map.of(), Map.of(), 0, 0);

  /** Extracts the counts from a mount's metrics. */
  static MountRequestCounts of(Map<String, Double> statistics) {
    return new MountRequestCounts(
        matching(S3, statistics),
        matching(METADATA, statistics),
        statistics.getOrDefault("curvefs.s3.bytes.sent", 0.0),
        statistics.getOrDefault("curvefs.s3.bytes.received", 0.0));
  }

  private static Map<String, Double> matching(Pattern pattern, Map<String, Double> statistics) {
    Map<String, Double> found = new TreeMap<>();
    statistics.forEach(
        (name, value) -> {
          Matcher matcher = pattern.matcher(name);
          if (matcher.matches() && value != 0) {
            found.put(matcher.group(1), value);
          }
        });
    return found;
  }

  /**
   * Adds or subtracts other counts.
   *
   * @param sign 1 for the sum; -1 for the difference from earlier counts
   */
  MountRequestCounts plus(MountRequestCounts other, int sign) {
    return new MountRequestCounts(
        combined(s3, other.s3, sign),
        combined(metadata, other.metadata, sign),
        bytesSent + sign * other.bytesSent,
        bytesReceived + sign * other.bytesReceived);
  }

  /** Divides all counts, for example to get the mean of several rounds. */
  MountRequestCounts dividedBy(int parts) {
    return new MountRequestCounts(
        divided(s3, parts), divided(metadata, parts), bytesSent / parts, bytesReceived / parts);
  }

  private static Map<String, Double> combined(
      Map<String, Double> a, Map<String, Double> b, int sign) {
    Map<String, Double> all = new TreeMap<>(a);
    b.forEach((name, value) -> all.merge(name, sign * value, Double::sum));
    all.values().removeIf(value -> value == 0);
    return all;
  }

  private static Map<String, Double> divided(Map<String, Double> values, int parts) {
    Map<String, Double> all = new TreeMap<>();
    values.forEach((name, value) -> all.put(name, value / parts));
    return all;
  }

  public long s3(String verb) {
    return Math.round(s3.getOrDefault(verb, 0.0));
  }

  public long metadataTotal() {
    return Math.round(metadata.values().stream().mapToDouble(Double::doubleValue).sum());
  }

  /** Formats the metadata requests, most frequent first, such as {@code create 500, commit 500}. */
  public String metadataText() {
    return metadata.entrySet().stream()
        .filter(entry -> Math.round(entry.getValue()) > 0)
        .sorted(Map.Entry.<String, Double>comparingByValue().reversed())
        .map(entry -> entry.getKey().toLowerCase(Locale.ROOT) + " " + Math.round(entry.getValue()))
        .collect(Collectors.joining(", "));
  }
}
