package io.curvefs.simulation.views;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * The states that a tree has gone through, each a map from paths to contents.
 *
 * <p>Every entry belongs to one {@link Lane}, whose changes are sequential. Lanes change
 * concurrently. Time is a counter, so clock skew does not affect it.
 */
final class TreeHistory {
  static final String DIRECTORY = "directory";

  /** Stands for any content of a file whose data is still in a write-back journal. */
  static final String PENDING = "pending";

  private static final long NEVER = Long.MAX_VALUE;

  private final List<Lane> lanes = new ArrayList<>();
  private long time;

  /** A state that began at some time between the start of its change and the acknowledgement. */
  private static final class Version {
    final SortedMap<String, String> entries;
    final long started;
    long acknowledged = NEVER;

    Version(SortedMap<String, String> entries, long started) {
      this.entries = entries;
      this.started = started;
    }
  }

  /**
   * The entries whose names start with one prefix. A lane ends with its first change that is not
   * acknowledged, which may then take effect at any time.
   */
  final class Lane {
    private final String prefix = lanes.size() + ".";
    private final List<Version> versions = new ArrayList<>();

    private Lane() {
      versions.add(new Version(new TreeMap<>(), 0));
    }

    /** Returns a name or a content that has never been used. */
    String unique() {
      return prefix + versions.size();
    }

    /** Returns a copy of the latest state. */
    SortedMap<String, String> entries() {
      return new TreeMap<>(versions.get(versions.size() - 1).entries);
    }

    void start(SortedMap<String, String> next) {
      versions.add(new Version(next, now()));
    }

    void acknowledge() {
      versions.get(versions.size() - 1).acknowledged = now();
    }

    private SortedMap<String, String> ownPart(SortedMap<String, String> tree) {
      SortedMap<String, String> own = new TreeMap<>(tree);
      own.keySet().removeIf(path -> !path.startsWith(prefix, path.lastIndexOf('/') + 1));
      return own;
    }

    /** Returns the periods in which this lane may have had its part of a tree. */
    private List<Period> periodsOf(SortedMap<String, String> own, boolean dataMayBeNewer) {
      List<Period> periods = new ArrayList<>();
      for (int i = 0; i < versions.size(); i++) {
        if (matches(i, own, dataMayBeNewer)) {
          long end = i + 1 < versions.size() ? versions.get(i + 1).acknowledged : NEVER;
          periods.add(new Period(versions.get(i).started, end));
        }
      }
      return periods;
    }

    private boolean matches(int index, SortedMap<String, String> own, boolean dataMayBeNewer) {
      SortedMap<String, String> entries = versions.get(index).entries;
      return entries.keySet().equals(own.keySet())
          && own.entrySet().stream()
              .allMatch(
                  seen ->
                      seen.getValue().equals(PENDING)
                          || seen.getValue().equals(entries.get(seen.getKey()))
                          || (dataMayBeNewer && hasLater(index, seen.getKey(), seen.getValue())));
    }

    /** Whether a file has a content in a later version, in which it may have been moved. */
    private boolean hasLater(int index, String path, String content) {
      String name = path.substring(path.lastIndexOf('/'));
      return versions.subList(index + 1, versions.size()).stream()
          .flatMap(version -> version.entries.entrySet().stream())
          .anyMatch(entry -> entry.getKey().endsWith(name) && entry.getValue().equals(content));
    }
  }

  /** A range of {@link #now} that includes both ends. */
  record Period(long first, long last) {
    Period intersect(Period other) {
      return new Period(Math.max(first, other.first), Math.min(last, other.last));
    }
  }

  /** Returns a time that is later than all earlier ones. */
  long now() {
    return ++time;
  }

  Lane newLane() {
    Lane lane = new Lane();
    lanes.add(lane);
    return lane;
  }

  /**
   * Checks that all lanes had these entries at the same instant of a period.
   *
   * @param tree omits the entries that belong to no lane
   */
  void requireExisted(String subject, SortedMap<String, String> tree, Period window) {
    requireExisted(subject, tree, window, false);
  }

  /** With {@code dataMayBeNewer}, each file may have a content from after that instant. */
  void requireExisted(
      String subject, SortedMap<String, String> tree, Period window, boolean dataMayBeNewer) {
    List<Period> possible = List.of(window);
    SortedMap<String, String> unexplained = new TreeMap<>(tree);
    for (Lane lane : lanes) {
      SortedMap<String, String> own = lane.ownPart(tree);
      unexplained.keySet().removeAll(own.keySet());
      List<Period> periods = lane.periodsOf(own, dataMayBeNewer);
      assertThat(periods).as("%s shows %s, which never existed", subject, own).isNotEmpty();
      List<Period> remaining =
          possible.stream()
              .flatMap(period -> periods.stream().map(period::intersect))
              .filter(period -> period.first <= period.last)
              .toList();
      assertThat(remaining)
          .as(
              "%s of %s shows %s from %s, but other entries from %s",
              subject, window, own, periods, possible)
          .isNotEmpty();
      possible = remaining;
    }
    assertThat(unexplained).as("entries of %s that nobody has created", subject).isEmpty();
  }
}
