package io.curvefs.admin.support;

import java.time.Instant;
import java.util.Map;
import java.util.function.UnaryOperator;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.DoubleNode;
import tools.jackson.databind.node.LongNode;
import tools.jackson.databind.node.MissingNode;
import tools.jackson.databind.node.ObjectNode;
import tools.jackson.databind.node.StringNode;

/**
 * Maps legacy JSON keys, which existing scripts use, to the keys in the standard style that are
 * printed alongside them. The style is defined in docs/reference/json.md. New keys follow it, so
 * this list does not grow. Stateless.
 */
final class LegacyJsonKeys {
  /**
   * The standard equivalent of a legacy key.
   *
   * @param value converts the legacy value; a missing node omits the key
   */
  private record StandardKey(String key, UnaryOperator<JsonNode> value) {}

  private static final Map<String, StandardKey> STANDARD_KEYS =
      Map.ofEntries(
          // backup, balance, cachecluster, quota, volume
          divided("held_millis", "held_seconds", 1e3),
          divided("millis", "seconds", 1e3),
          renamed("operations_per_second_planned", "planned_operations_per_second"),
          renamed("bytes_used", "used_bytes"),
          renamed("bytes_found", "found_bytes"),
          renamed("bytes_counted", "counted_bytes"),
          renamed("bytes_copied", "copied_bytes"),
          renamed("bytes_to_move", "to_move_bytes"),
          renamed("percent_used_of_64ths", "used_of_64ths_percent"),
          // bench
          renamed("resident_bytes_peak", "peak_resident_bytes"),
          renamed("bytes_per_second_of_rounds", "rounds_bytes_per_second"),
          renamed("files_per_second_of_rounds", "rounds_files_per_second"),
          divided("latency_median_micros", "latency_median_seconds", 1e6),
          divided("latency_p99_micros", "latency_p99_seconds", 1e6),
          renamed("s3_bytes_sent", "s3_sent_bytes"),
          renamed("s3_bytes_received", "s3_received_bytes"),
          // profile
          divided("averageMicros", "average_seconds", 1e6),
          divided("p99Micros", "p99_seconds", 1e6),
          renamed("totalSeconds", "total_seconds"),
          renamed("sharePercent", "share_percent"),
          // warmup
          styled("createdSeconds", "created", LegacyJsonKeys::time),
          styled("endedSeconds", "ended", LegacyJsonKeys::time),
          divided("runningMillis", "running_seconds", 1e3),
          renamed("filesTotal", "files_total"),
          renamed("filesCached", "files_cached"),
          renamed("filesFailed", "files_failed"),
          renamed("filesSkipped", "files_skipped"),
          renamed("bytesTotal", "total_bytes"),
          renamed("bytesDone", "done_bytes"),
          renamed("bytesMoved", "moved_bytes"),
          renamed("bytesPerSecond", "bytes_per_second"),
          renamed("windowBytes", "window_bytes"),
          // bench/epochs, bench/volume
          divided("latency_millis", "latency_seconds", 1e3),
          renamed("backing_bytes_freed", "backing_freed_bytes"),
          styled("sparse_gib", "sparse_bytes", gib -> LongNode.valueOf(gib.asLong() << 30)));

  private LegacyJsonKeys() {}

  /** Inserts the standard key after each legacy key, at any depth. */
  static void addStandardKeys(JsonNode document) {
    document.forEach(LegacyJsonKeys::addStandardKeys);
    if (document instanceof ObjectNode object) {
      ObjectNode before = object.objectNode().setAll(object);
      object.removeAll();
      for (Map.Entry<String, JsonNode> member : before.properties()) {
        object.set(member.getKey(), member.getValue());
        StandardKey styled = STANDARD_KEYS.get(member.getKey());
        if (styled != null && !before.has(styled.key)) {
          JsonNode value = styled.value.apply(member.getValue());
          if (!value.isMissingNode()) {
            object.set(styled.key, value);
          }
        }
      }
    }
  }

  private static Map.Entry<String, StandardKey> renamed(String legacy, String key) {
    return styled(legacy, key, same -> same);
  }

  private static Map.Entry<String, StandardKey> divided(String legacy, String key, double by) {
    return styled(
        legacy, key, value -> value.isNumber() ? DoubleNode.valueOf(value.asDouble() / by) : value);
  }

  private static Map.Entry<String, StandardKey> styled(
      String legacy, String key, UnaryOperator<JsonNode> value) {
    return Map.entry(legacy, new StandardKey(key, value));
  }

  /** Converts seconds since the epoch to a timestamp; 0 means "not yet" and omits the key. */
  private static JsonNode time(JsonNode seconds) {
    return seconds.asLong() == 0
        ? MissingNode.getInstance()
        : StringNode.valueOf(Instant.ofEpochSecond(seconds.asLong()).toString());
  }
}
