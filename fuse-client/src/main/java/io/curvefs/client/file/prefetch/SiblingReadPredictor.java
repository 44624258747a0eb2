package io.curvefs.client.file.prefetch;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.LongUnaryOperator;
import org.jspecify.annotations.Nullable;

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

  private static final int RUNS_MAX = 8;
  private static final int DIRECTORIES_MAX = 16;

  /** The maximum number of entries across all directories, at 16 to 32 bytes each. */
  private static final int NAMES_MAX = 1 << 19;

  private static final class TrackedDirectory {
    final long inode;

    /** The value of {@link #clock} at the last listing or read. */
    volatile long lastUse;

    final ListedDirectory order = new ListedDirectory();

    /** Most recently used last. */
    final Deque<SequentialRun> runs = new ArrayDeque<>();

    TrackedDirectory(long inode) {
      this.inode = inode;
    }
  }

  private static final class SequentialRun {
    /** The position of the furthest file that has been read. */
    int at;

    int steps;

    /** All entries before this position have been considered for prefetching. */
    int fetchedTo;

    int window = FILES_MIN;

    SequentialRun(int at) {
      this.at = at;
    }
  }

  private final List<TrackedDirectory> directories = new CopyOnWriteArrayList<>();

  /** Advances with each listing, because only a listing evicts. */
  private final AtomicLong clock = new AtomicLong();

  /**
   * Records part of a listing.
   *
   * @param first the position of its first entry in the directory, 0 or more
   * @param inodes the inodes by position; 0 for an entry that is not a regular file
   */
  synchronized void listed(long directory, int first, long[] inodes) {
    if (inodes.length == 0 || first + inodes.length > NAMES_MAX) {
      return;
    }
    TrackedDirectory known =
        directories.stream()
            .filter(each -> each.inode == directory)
            .findAny()
            .orElseGet(() -> new TrackedDirectory(directory));
    known.lastUse = clock.incrementAndGet();
    ListedDirectory order = known.order;
    if (first > order.size() || order.hasAt(first, inodes)) {
      return; // the preceding entries were evicted, or these are already recorded
    }
    if (!directories.contains(known)) {
      directories.add(known);
    }
    synchronized (known) {
      if (first < order.size()) {
        order.truncate(first);
        known.runs.clear();
      }
      order.append(inodes);
    }
    evictOldest(known);
  }

  private void evictOldest(TrackedDirectory kept) {
    long names = directories.stream().mapToLong(d -> d.order.size()).sum();
    while (directories.size() > DIRECTORIES_MAX || (names > NAMES_MAX && directories.size() > 1)) {
      TrackedDirectory oldest =
          directories.stream()
              .filter(d -> d.inode != kept.inode)
              .min(Comparator.comparingLong(d -> d.lastUse))
              .orElseThrow();
      names -= oldest.order.size();
      directories.remove(oldest);
    }
  }

  /**
   * Records the start of a read of a file.
   *
   * @param lengths returns a file's length by inode, negative if unknown
   * @return the inodes to prefetch, in the order in which they will be read
   */
  List<Long> onRead(long inode, LongUnaryOperator lengths) {
    for (TrackedDirectory directory : directories) {
      if (directory.order.positionOf(inode) >= 0) {
        synchronized (directory) {
          directory.lastUse = clock.get();
          int position = directory.order.positionOf(inode);
          return position < 0 ? List.of() : onRead(directory, position, lengths);
        }
      }
    }
    return List.of();
  }

  private static List<Long> onRead(
      TrackedDirectory directory, int position, LongUnaryOperator lengths) {
    SequentialRun run = runOf(directory, position);
    if (run == null) {
      directory.runs.addLast(new SequentialRun(position));
      if (directory.runs.size() > RUNS_MAX) {
        directory.runs.removeFirst();
      }
      return List.of();
    }
    directory.runs.remove(run);
    directory.runs.addLast(run);
    if (position <= run.at) {
      return List.of();
    }
    run.at = position;
    run.steps++;
    return run.steps < STEPS_MIN ? List.of() : next(directory.order, run, lengths);
  }

  private static @Nullable SequentialRun runOf(TrackedDirectory directory, int position) {
    SequentialRun nearest = null;
    for (SequentialRun run : directory.runs) {
      boolean continuesRun = position <= run.at + STEP_MAX && position >= run.at - LAG_MAX;
      if (continuesRun
          && (nearest == null || Math.abs(position - run.at) < Math.abs(position - nearest.at))) {
        nearest = run;
      }
    }
    return nearest;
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
