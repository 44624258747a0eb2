package io.curvefs.metaserver.session;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.metaserver.session.SessionOpenInodeTracker.FileKey;
import io.curvefs.proto.FileSpan;
import io.curvefs.proto.WritesSince;
import io.curvefs.slice.FileSpans;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Remembers which bytes each session has changed in the files that were written last, for one
 * leader term. A mount that has lost its session, and with it its notices, asks whether its dirty
 * data would replace any of them. Thread-safe.
 *
 * <p>Invariant: <b>ranges count as untouched only if every data version in between is recorded.</b>
 * To stay bounded, a change may be recorded as wider or later than it was, or be forgotten.
 */
public final class RecentChanges {
  /** The changes of one file by one session that are kept apart. */
  private static final int CHANGES_MAX = 16;

  /** The weight of a session's part of a file, besides its spans. A unit is about 64 bytes. */
  private static final int WRITER_WEIGHT = 8;

  private static final int PRIVATE_WEIGHT_MAX = 1 << 13;
  private static final int SHARED_WEIGHT_MAX = 1 << 15;

  /** The result of a comparison. */
  public enum Verdict {
    UNTOUCHED,
    TOUCHED,
    UNKNOWN
  }

  /**
   * @param certainAfter all bytes of the spans were written after this version; -1 if some may be
   *     unchanged
   */
  private record Change(long version, long certainAfter, List<FileSpan> spans, long bytes) {
    static Change of(long version, long certainAfter, List<FileSpan> first, List<FileSpan> second) {
      FileSpans both = new FileSpans();
      first.forEach(both::add);
      second.forEach(both::add);
      List<FileSpan> spans = both.toList();
      return new Change(
          version,
          both.isWidened() ? -1 : certainAfter,
          spans,
          spans.stream().mapToLong(span -> span.getEnd() - span.getBegin()).sum());
    }

    int weight() {
      return 1 + spans.size();
    }

    boolean overlaps(FileSpan other) {
      return spans.stream().anyMatch(span -> FileSpans.overlap(span, other));
    }
  }

  private static final class ChangedFile {
    /** All changes from each key's version to its value's are recorded, in whatever order. */
    final TreeMap<Long, Long> runs = new TreeMap<>();

    final Map<Integer, List<Change>> bySession = new HashMap<>(2);
    int weight;

    void cover(long previous, long version) {
      Map.Entry<Long, Long> before = runs.floorEntry(previous);
      long first = before != null && before.getValue() >= previous ? before.getKey() : previous;
      runs.merge(first, Objects.requireNonNullElse(runs.remove(version), version), Math::max);
      if (runs.size() > CHANGES_MAX) {
        runs.pollFirstEntry();
      }
    }

    boolean covers(long from, long to) {
      Map.Entry<Long, Long> run = runs.floorEntry(from);
      return run != null && run.getValue() >= to;
    }

    void add(int session, Change change) {
      List<Change> changes = bySession.computeIfAbsent(session, absent -> new ArrayList<>(1));
      weight += change.weight() + (changes.isEmpty() ? WRITER_WEIGHT : 0);
      changes.add(change);
      if (changes.size() > CHANGES_MAX) {
        mergeSmallest(changes);
      }
    }

    /** Makes the fewest bytes look newer than they are, so an early truncation stays early. */
    private void mergeSmallest(List<Change> changes) {
      int smallest = 0;
      for (int i = 1; i < changes.size() - 1; i++) {
        smallest = changes.get(i).bytes < changes.get(smallest).bytes ? i : smallest;
      }
      Change first = changes.remove(smallest);
      Change next = changes.get(smallest);
      Change both =
          Change.of(
              Math.max(first.version, next.version),
              Math.min(first.certainAfter, next.certainAfter),
              first.spans,
              next.spans);
      changes.set(smallest, both);
      weight += both.weight() - first.weight() - next.weight();
    }

    Stream<Change> touching(WritesSince writes) {
      return bySession.entrySet().stream()
          .filter(writer -> !writes.getOwnSessionsList().contains(writer.getKey()))
          .flatMap(writer -> writer.getValue().stream())
          .filter(change -> change.version > writes.getVersion())
          .filter(change -> writes.getSpansList().stream().anyMatch(change::overlaps));
    }
  }

  /** Files in the order of their last change. */
  private static final class Window {
    final Map<FileKey, ChangedFile> files = new LinkedHashMap<>();
    final int weightMax;
    int weight;

    Window(int weightMax) {
      this.weightMax = weightMax;
    }

    @Nullable ChangedFile take(FileKey key) {
      ChangedFile file = files.remove(key);
      weight -= file == null ? 0 : file.weight;
      return file;
    }

    void put(FileKey key, ChangedFile file) {
      files.put(key, file);
      weight += file.weight;
      for (Iterator<ChangedFile> oldest = files.values().iterator(); weight > weightMax; ) {
        weight -= oldest.next().weight;
        oldest.remove();
      }
    }
  }

  /** The files that several sessions use, which a flood of other files must not displace. */
  @GuardedBy("this")
  private final Window shared = new Window(SHARED_WEIGHT_MAX);

  @GuardedBy("this")
  private final Window others = new Window(PRIVATE_WEIGHT_MAX);

  /**
   * Records the change that has led from one data version to the next.
   *
   * @param isExact whether all those bytes were written, and by this change
   * @param isShared whether another session has the file open
   */
  public synchronized void add(
      FileKey key,
      int session,
      long previous,
      long version,
      List<FileSpan> changed,
      boolean isExact,
      boolean isShared) {
    ChangedFile known = shared.take(key);
    ChangedFile file =
        known != null ? known : Objects.requireNonNullElseGet(others.take(key), ChangedFile::new);
    file.cover(previous, version);
    file.add(session, Change.of(version, isExact ? previous : -1, changed, List.of()));
    (known != null || isShared || file.bySession.size() > 1 ? shared : others).put(key, file);
  }

  /** Whether it is certain that another session has written a byte of a mount's writes since. */
  public synchronized boolean isOverwritten(FileKey key, WritesSince writes) {
    ChangedFile file = shared.files.getOrDefault(key, others.files.get(key));
    return file != null
        && file.touching(writes).anyMatch(change -> change.certainAfter >= writes.getVersion());
  }

  /** Compares a mount's writes with the other sessions' later changes, up to a data version. */
  public synchronized Verdict compare(FileKey key, WritesSince writes, long version) {
    if (version <= writes.getVersion()) {
      return Verdict.UNTOUCHED;
    }
    ChangedFile file = shared.files.getOrDefault(key, others.files.get(key));
    if (file != null && file.touching(writes).findAny().isPresent()) {
      return Verdict.TOUCHED;
    }
    return file != null && file.covers(writes.getVersion(), version)
        ? Verdict.UNTOUCHED
        : Verdict.UNKNOWN;
  }
}
