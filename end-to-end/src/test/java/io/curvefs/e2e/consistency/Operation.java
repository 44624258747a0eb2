package io.curvefs.e2e.consistency;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/**
 * One recorded operation. Times are nanoseconds of CLOCK_MONOTONIC, which all processes share. An
 * operation that failed or never ended may or may not have taken effect.
 *
 * @param begin the start time, which is also the id and the value that the operation writes
 */
record Operation(long begin, Map<String, String> fields) {
  String type() {
    return text("type");
  }

  /** The path, relative to the mount point. */
  String key() {
    return text("key");
  }

  /** The top-level directory of the path; for a published file, the style of publishing. */
  String directory() {
    return key().replaceFirst("/.*", "");
  }

  String host() {
    return text("host");
  }

  String process() {
    return text("process");
  }

  /** Identifies the open file that a logger has appended to or synced. */
  String descriptor() {
    return process() + "/" + text("opened");
  }

  long end() {
    return has("end") ? number("end") : Long.MAX_VALUE;
  }

  boolean succeeded() {
    return has("end") && !has("error");
  }

  /** Whether a read or write went through a mapping. */
  boolean isMapped() {
    return text("mapped").equals("True");
  }

  boolean precedes(Operation other) {
    return end() < other.begin;
  }

  boolean overlaps(Operation other) {
    return !precedes(other) && !other.precedes(this);
  }

  boolean lasted(Duration least) {
    return end() - least.toNanos() >= begin;
  }

  boolean has(String field) {
    return fields.containsKey(field);
  }

  /** Empty if the field was not recorded. */
  String text(String field) {
    return fields.getOrDefault(field, "");
  }

  long number(String field) {
    return Long.parseLong(text(field));
  }

  /** The records of a log or the names in a directory. */
  List<String> items() {
    return text("items").isEmpty() ? List.of() : List.of(text("items").split(","));
  }

  @Override
  public String toString() {
    Map<String, String> shown = new TreeMap<>(fields);
    shown.keySet().removeAll(List.of("type", "key", "host", "items"));
    return type() + " " + key() + " " + begin + " " + shown;
  }
}
