package io.curvefs.client.file.prefetch;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.LongUnaryOperator;
import java.util.stream.Stream;

/**
 * Predicts which files to prefetch from the order in which files are read. Once a few files of a
 * directory are read in listing order, the following ones are prefetched, in a window that grows
 * while the order holds. Concurrent readers each have their own run. An out-of-order read starts a
 * new run, so shuffled reads trigger no prefetch. Performs no I/O. Thread-safe: a read locks only
 * its file's directory, and a listing locks the predictor first.
 */
final class SiblingReadPredictor {
  /** A file up to this length is small: 1 MiB. */
  static final long SMALL_BYTES_MAX = 1 << 20;

  /** The number of in-order steps before prefetching starts. */
  static final int STEPS_MIN = 3;

  /** A step may skip one entry, as when images alternate with their label files. */
  static final int STEP_MAX = 2;

  /** The number of positions by which one of several reader threads may lag. */
  static final int LAG_MAX = 4;

  static final int FILES_MIN = 8;

  /** The maximum number of files prefetched ahead of a run. */
  static final int FILES_MAX = 64;

  /** The maximum number of bytes prefetched at once. */
  static final long BYTES_MAX = 8 << 20;

  /** So many runs are tracked in any directory, and may need only {@link #STEPS_MIN} steps. */
  private static final int FEW_RUNS = 8;

  private static final int RUNS_MAX = 512;
  private static final int NAMES_PER_RUN = 8;

  /** The accepted probability that shuffled reads form a run. */
  private static final double COINCIDENCE_MAX = 1e-6;

  /** What a step, a read just behind a run, and a new run add to a directory's score. */
  private static final int STEP_SCORE = 1;

  private static final int LAG_SCORE = -1;
  private static final int JUMP_SCORE = -2;
  private static final int SCORE_MAX = 16;

  /** Directories are indexed by ranges of this many inode numbers, which are mostly consecutive. */
  private static final int RANGE_INODES = 32;

  /** A range and a directory take as much memory as this many entries. */
  private static final int RANGE_WEIGHT = 3;

  private static final int DIRECTORY_WEIGHT = 64;

  private static final class TrackedDirectory {
    final long inode;

    /** Whether it was read since eviction last passed it. */
    volatile boolean wasRead;

    final ListedDirectory order = new ListedDirectory();

    /** Most recently used first. */
    final Deque<SequentialRun> runs = new ArrayDeque<>();

    /** Positive while its recent reads are mostly in order. */
    int score;

    TrackedDirectory(long inode) {
      this.inode = inode;
    }

    void addScore(int points) {
      score = Math.max(-SCORE_MAX, Math.min(SCORE_MAX, score + points));
    }
  }

  private static final class SequentialRun {
    /** The position of the furthest file that has been read. */
    int at;

    int steps;

    /** The most runs, itself included, that were used between two of its reads. */
    int concurrentRuns;

    /** All entries before this position have been considered for prefetching. */
    int fetchedTo;

    int window = FILES_MIN;

    SequentialRun(int at) {
      this.at = at;
    }
  }

  private final int namesMax;

  /** By inode, in the order of eviction. */
  @GuardedBy("this")
  private final Map<Long, TrackedDirectory> directories = new LinkedHashMap<>();

  /** The directories that have a file in each range of inodes. The lists are immutable. */
  private final Map<Long, List<TrackedDirectory>> byRange = new ConcurrentHashMap<>();

  @GuardedBy("this")
  private long names;

  /**
   * @param namesMax the maximum number of entries across all directories, at 16 to 32 bytes each
   */
  SiblingReadPredictor(int namesMax) {
    this.namesMax = namesMax;
  }

  /** Returns how many entries fit into 1/64 of the heap, or into 16 MiB if that is more. */
  static int namesMaxFor(long heapBytes) {
    return (int) Math.min(1 << 26, Math.max(16 << 20, heapBytes / 64) / 32);
  }

  /**
   * Records part of a listing.
   *
   * @param first the position of its first entry in the directory, 0 or more
   * @param inodes the inodes by position; 0 for an entry that is not a regular file
   */
  synchronized void listed(long directory, int first, long[] inodes) {
    if (inodes.length == 0 || (long) first + inodes.length > namesMax) {
      return;
    }
    TrackedDirectory known = directories.remove(directory);
    if (known == null) {
      if (first > 0) {
        return; // the preceding entries were evicted
      }
      known = new TrackedDirectory(directory);
    }
    directories.put(directory, known);
    ListedDirectory order = known.order;
    if (first > order.size() || order.hasAt(first, inodes)) {
      return;
    }
    synchronized (known) {
      if (first < order.size()) {
        unindex(known);
        order.truncate(first);
        known.runs.clear();
        index(known, 0);
      }
      order.append(inodes);
    }
    index(known, first);
    evictOthers(known);
  }

  @GuardedBy("this")
  private void index(TrackedDirectory directory, int from) {
    names += directory.order.size() - from;
    for (int position = from; position < directory.order.size(); position++) {
      long inode = directory.order.at(position);
      List<TrackedDirectory> others = candidatesFor(inode);
      if (inode != 0 && !others.contains(directory)) {
        // Only hard links and renames can exceed the limit.
        byRange.put(
            inode / RANGE_INODES,
            Stream.concat(Stream.of(directory), others.stream()).limit(RANGE_INODES).toList());
      }
    }
  }

  @GuardedBy("this")
  private void unindex(TrackedDirectory directory) {
    names -= directory.order.size();
    for (int position = 0; position < directory.order.size(); position++) {
      long inode = directory.order.at(position);
      List<TrackedDirectory> all = candidatesFor(inode);
      if (all.equals(List.of(directory))) {
        byRange.remove(inode / RANGE_INODES);
      } else if (all.contains(directory)) {
        byRange.put(
            inode / RANGE_INODES,
            all.stream().filter(each -> each.inode != directory.inode).toList());
      }
    }
  }

  private List<TrackedDirectory> candidatesFor(long inode) {
    return byRange.getOrDefault(inode / RANGE_INODES, List.of());
  }

  /** Evicts in the order of listing, with a second chance for directories that are being read. */
  @GuardedBy("this")
  private void evictOthers(TrackedDirectory kept) {
    for (int chances = directories.size();
        directories.size() > 1 && weight() > namesMax;
        chances--) {
      TrackedDirectory oldest = directories.values().iterator().next();
      directories.remove(oldest.inode);
      if (oldest.inode == kept.inode || (oldest.wasRead && chances > 0)) {
        oldest.wasRead = false;
        directories.put(oldest.inode, oldest);
      } else {
        unindex(oldest);
      }
    }
  }

  @GuardedBy("this")
  private long weight() {
    return names
        + (long) RANGE_WEIGHT * byRange.size()
        + (long) DIRECTORY_WEIGHT * directories.size();
  }

  /**
   * Records the start of a read of a file.
   *
   * @param lengths returns a file's length by inode, negative if unknown
   * @return the inodes to prefetch, in the order in which they will be read
   */
  List<Long> onRead(long inode, LongUnaryOperator lengths) {
    for (TrackedDirectory directory : candidatesFor(inode)) {
      if (directory.order.positionOf(inode) >= 0) {
        synchronized (directory) {
          directory.wasRead = true;
          int position = directory.order.positionOf(inode);
          return position < 0 ? List.of() : onRead(directory, position, lengths);
        }
      }
    }
    return List.of();
  }

  private static List<Long> onRead(
      TrackedDirectory directory, int position, LongUnaryOperator lengths) {
    int size = directory.order.size();
    SequentialRun run = takeRun(directory, position);
    directory.runs.addFirst(run);
    if (directory.runs.size() > Math.min(RUNS_MAX, Math.max(FEW_RUNS, size / NAMES_PER_RUN))) {
      directory.runs.removeLast();
    }
    if (position <= run.at) {
      directory.addScore(position < run.at ? LAG_SCORE : 0);
      return List.of();
    }
    run.at = position;
    run.steps++;
    directory.addScore(STEP_SCORE);
    return isInOrder(run, directory) ? next(directory.order, run, lengths) : List.of();
  }

  /** Among many runs or shuffled reads, a run needs enough steps to rule out a coincidence. */
  private static boolean isInOrder(SequentialRun run, TrackedDirectory directory) {
    // Doubled, because reads just behind a run also keep it alive.
    double chanceOfStep = 2.0 * STEP_MAX * run.concurrentRuns / directory.order.size();
    boolean isOrderly = run.concurrentRuns <= FEW_RUNS && directory.score > 0;
    return run.steps >= STEPS_MIN
        && (isOrderly || Math.pow(chanceOfStep, run.steps) <= COINCIDENCE_MAX);
  }

  /** Removes and returns the most recent run that a read continues, or else returns a new run. */
  private static SequentialRun takeRun(TrackedDirectory directory, int position) {
    Iterator<SequentialRun> runs = directory.runs.iterator();
    for (int rank = 1; runs.hasNext(); rank++) {
      SequentialRun run = runs.next();
      if (position <= run.at + STEP_MAX && position >= run.at - LAG_MAX) {
        runs.remove();
        run.concurrentRuns = Math.max(run.concurrentRuns, rank);
        return run;
      }
    }
    directory.addScore(JUMP_SCORE);
    return new SequentialRun(position);
  }

  private static List<Long> next(
      ListedDirectory order, SequentialRun run, LongUnaryOperator lengths) {
    int from = Math.max(run.fetchedTo, run.at + 1);
    if (from - run.at > run.window / 2) {
      return List.of();
    }
    run.window = Math.min(2 * run.window, FILES_MAX);
    int end = Math.min(order.size(), run.at + 1 + run.window);
    List<Long> files = new ArrayList<>();
    long bytes = 0;
    int position = from;
    while (position < end && bytes < BYTES_MAX) {
      long inode = order.at(position++);
      long length = inode == 0 ? 0 : lengths.applyAsLong(inode);
      if (inode != 0 && length != 0 && length <= SMALL_BYTES_MAX) {
        files.add(inode);
        bytes += length < 0 ? SMALL_BYTES_MAX / 2 : length;
      }
    }
    run.fetchedTo = position;
    return files;
  }
}
