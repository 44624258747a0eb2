package io.curvefs.cache.readahead;

import java.util.ArrayList;
import java.util.List;
import java.util.function.BiPredicate;
import org.jspecify.annotations.Nullable;

/**
 * Detects the access pattern of a file and decides what to read ahead.
 *
 * <p>Each read continues the {@link SequentialReadRun} whose end is nearest, or starts a new one.
 * This handles many concurrent streams, out-of-order requests and backward copies from a memory
 * mapping. Runs that meet are merged. A sequential run is prefetched by a window that grows
 * whenever a reader has to wait for data, up to a few times its length. {@link ShuffledScan}
 * fetches the rest of a file that fits in memory. In a columnar file, {@link ColumnRunLimit} limits
 * both.
 *
 * <p>A run that is too short for whole blocks is read in ranges. They are extended if the kernel
 * does not read ahead itself.
 *
 * <p>Not thread-safe: the owner of the open file must synchronize access.
 *
 * <p>All handles of a file share its runs, because the page cache distributes one stream's requests
 * among the handles.
 */
public final class ReadAheadPlanner {
  static final long BLOCK_BYTES = 4L << 20;
  static final long WINDOW_INITIAL = BLOCK_BYTES;
  private static final long GUESS_BYTES_MAX = 4 * BLOCK_BYTES;
  private static final int GROWTH = 8;

  /** The largest page size. The kernel's own read-ahead never repeats so small a request. */
  private static final long PAGE_BYTES_MAX = 64L << 10;

  private static final long EXTRA_BYTES_MAX = 512L << 10;
  private static final int EXTRA_LENGTHS = 3;

  /** A single read of this size justifies its block. */
  private static final long BLOCK_READ_BYTES_MIN = BLOCK_BYTES / 8;

  /** A run is prefetched by at most this multiple of its length, in case it ends soon. */
  static final int LENGTHS_AHEAD_MAX = 6;

  /** The same for a run within a block's length, for which rounding to blocks adds more. */
  static final int SHORT_LENGTHS_AHEAD_MAX = 4;

  /**
   * Limits on tracked runs: sequential ones, and separately candidates, so that candidates cannot
   * displace them.
   */
  static final int STREAMS_MAX = 1024;

  private static final int CANDIDATES_MAX = 1024;

  /** A run that is not sequential yet tolerates gaps only within this many reads of the file. */
  private static final int RECENT_READS = 8;

  /** A stream has ended after this many other reads, if a second has passed too. */
  private static final int ACTIVE_READS_MIN = 64;

  private static final long ACTIVE_NANOS = 1_000_000_000;

  private final RecentReadRuns streams =
      new RecentReadRuns(STREAMS_MAX, SequentialReadRun.NEAR_BYTES);
  private final RecentReadRuns candidates = new RecentReadRuns(CANDIDATES_MAX, 0);
  private long window = WINDOW_INITIAL;
  private long reads;
  private long nowNanos;

  /** The largest number of reads of the file seen between two reads of one stream. */
  private long longestPause;

  private final ShuffledScan scan = new ShuffledScan();

  /** Whether any block may be read next, so that none is released. */
  private boolean isShuffled;

  /** The run that the latest jump was expected to begin. */
  private @Nullable FileRange guess;

  private @Nullable ColumnRunLimit columns;

  /** The access pattern of the run from the start of the file. */
  private enum FirstRun {
    NONE,
    HEADER,
    PRESUMED_STREAM,
    STREAM
  }

  private final StreamPredictor predictor;
  private FirstRun firstRun = FirstRun.NONE;

  /** The streaks of small reads outside streams, and their total length. */
  private long streaks;

  private long streakBytes;

  /** Creates a planner that takes a short run from the start of its file for a stream. */
  public ReadAheadPlanner() {
    this(beganLarge -> true);
  }

  public ReadAheadPlanner(StreamPredictor predictor) {
    this.predictor = predictor;
  }

  /**
   * The read-ahead decision for one read.
   *
   * @param ahead ranges to fetch in the background
   * @param extraBytes how much to fetch after the read in the same request, if it fetches a range
   */
  public record ReadAheadAdvice(List<FileRange> ahead, ReadPattern pattern, int extraBytes) {
    static final ReadAheadAdvice NONE = new ReadAheadAdvice(List.of(), ReadPattern.RANDOM, 0);
  }

  /**
   * The current limits on read-ahead.
   *
   * @param windowBytes the largest useful prefetch distance for one stream; 0 disables read-ahead
   * @param memoryBytes total memory for all streams of the file
   * @param streamBytes memory that each stream needs besides its window
   * @param wholeFileBytes the longest file that may be fetched whole
   */
  public record ReadAheadLimits(
      long windowBytes, long memoryBytes, long streamBytes, long wholeFileBytes) {}

  /**
   * Declares the file columnar. Later calls have no effect.
   *
   * @param previousRunBytes the {@link #columnRunBytes} of a similar file, or 0
   */
  public void expectColumns(long previousRunBytes) {
    if (columns == null) {
      columns = new ColumnRunLimit(previousRunBytes);
    }
  }

  /** Undoes {@link #expectColumns}. */
  public void expectNoColumns() {
    columns = null;
  }

  public boolean hasReads() {
    return reads > 0;
  }

  /** Returns the run length to expect in the next columnar file, or 0 if this one does not tell. */
  public long columnRunBytes() {
    return columns == null ? 0 : columns.runBytes();
  }

  /**
   * Records a read.
   *
   * @param nanos the time on a monotonic clock
   */
  public ReadAheadAdvice onRead(
      long offset, long length, long fileLength, ReadAheadLimits limits, long nanos) {
    if (offset < 0 || length < 0) {
      throw new IllegalArgumentException("bad read: " + offset + "+" + length);
    }
    if (length == 0 || offset >= fileLength) {
      return ReadAheadAdvice.NONE;
    }
    reads++;
    nowNanos = nanos;
    SequentialReadRun read =
        new SequentialReadRun(offset, offset + Math.min(length, fileLength - offset));
    long readBytes = read.covered;
    long end = read.end;
    SequentialReadRun run = joinNeighbour(read, offset, end);
    if (run.lastRead == reads) { // it may have closed the gap to another run
      run = joinNeighbour(run, offset, end);
    }
    run.lastRead = reads;
    run.lastNanos = nanos;
    if (columns != null) {
      columns.onRead(run, readBytes, fileLength);
    }
    if (!run.isSequential()) {
      candidates.add(run);
      ReadAheadAdvice jump =
          mayFetchAll(fileLength, limits)
              ? onJump(offset, end, fileLength, limits)
              : ReadAheadAdvice.NONE;
      return jump.pattern() == ReadPattern.RANDOM ? inRanges(run, readBytes, limits) : jump;
    }
    streams.add(run);
    if (run.start == 0 && columns == null && fileLength > BLOCK_BYTES) {
      classifyFirstRun(run, offset == 0 ? readBytes : 0);
    }
    if (columns != null
        ? columns.isTooShortToStream(run)
        : run.start == 0 && firstRun == FirstRun.HEADER) {
      return inRanges(run, readBytes, limits);
    }
    List<FileRange> ahead = ahead(run, fileLength, limits);
    if (fileLength <= limits.wholeFileBytes) {
      scan.onRead(run, new FileRange(offset, readBytes));
      if (scan.isDetected() && mayFetchAll(fileLength, limits)) {
        isShuffled = true;
        ahead = new ArrayList<>(ahead);
        ahead.addAll(scan.spend(fileLength));
      }
    }
    return new ReadAheadAdvice(
        ahead, run.isLong() ? ReadPattern.LONG_RUN : ReadPattern.SHORT_RUN, 0);
  }

  /**
   * @param firstReadBytes the length of the latest read if it began the file, or else 0
   */
  private void classifyFirstRun(SequentialReadRun run, long firstReadBytes) {
    if (firstRun == FirstRun.STREAM) {
      return;
    }
    if (run.isLong()) {
      firstRun = FirstRun.STREAM;
      predictor.onStream();
    } else if (firstRun != FirstRun.PRESUMED_STREAM) {
      boolean getsBlock =
          firstReadBytes >= BLOCK_READ_BYTES_MIN
              || predictor.presumesStream(firstReadBytes >= SequentialReadRun.FROM_START_BYTES);
      firstRun = getsBlock ? FirstRun.PRESUMED_STREAM : FirstRun.HEADER;
    }
  }

  /** Records that the last handle of the file was closed. */
  public void onClose() {
    if (firstRun == FirstRun.HEADER || firstRun == FirstRun.PRESUMED_STREAM) {
      predictor.onHeader();
    }
  }

  /**
   * Extends a streak of small reads to 1.5 times the file's average streak, because records are of
   * similar sizes, and at least by a few times its own length.
   */
  private ReadAheadAdvice inRanges(SequentialReadRun run, long readBytes, ReadAheadLimits limits) {
    if (readBytes > PAGE_BYTES_MAX || run.streakBytes == readBytes) {
      return ReadAheadAdvice.NONE;
    }
    long expected = streakBytes / Math.max(1, streaks) * 3 / 2;
    boolean isNew = run.streakBytes == 2 * readBytes;
    streaks += isNew ? 1 : 0;
    streakBytes += isNew ? run.streakBytes : readBytes;
    long wanted = Math.max(expected - run.streakBytes, EXTRA_LENGTHS * run.streakBytes);
    long extra = Math.min(wanted, Math.min(EXTRA_BYTES_MAX, limits.windowBytes));
    return new ReadAheadAdvice(List.of(), ReadPattern.RANDOM, (int) (extra - extra % readBytes));
  }

  private boolean mayFetchAll(long fileLength, ReadAheadLimits limits) {
    return fileLength <= Math.min(limits.wholeFileBytes, limits.memoryBytes)
        && (columns == null || columns.isScan());
  }

  /** Expects a run like the latest one, which saves the round trips of recognizing it. */
  private ReadAheadAdvice onJump(long offset, long end, long fileLength, ReadAheadLimits limits) {
    SequentialReadRun latest = streams.latest();
    if (latest == null) {
      return ReadAheadAdvice.NONE;
    }
    long bytes = Math.min(Math.min(latest.covered, GUESS_BYTES_MAX), limits.windowBytes);
    long from = latest.backward ? Math.max(0, offset - bytes) : offset;
    long to = latest.backward ? end : Math.min(fileLength, end + bytes);
    FileRange expected = new FileRange(from, to - from);
    if (!scan.tryChargeJump(offset, expected)) {
      return ReadAheadAdvice.NONE;
    }
    guess = expected;
    return new ReadAheadAdvice(List.of(expected), ReadPattern.LONG_RUN, 0);
  }

  /**
   * Grows the window because the latest read has to wait for its data.
   *
   * @param grownBytesMax limits the growth, but does not shrink a larger window
   * @return additional ranges to fetch
   */
  public List<FileRange> onStall(long fileLength, ReadAheadLimits limits, long grownBytesMax) {
    long grown = Math.max(window, Math.min(window * GROWTH, grownBytesMax));
    window = Math.max(WINDOW_INITIAL, Math.min(grown, limits.windowBytes));
    SequentialReadRun latest = streams.latest();
    return latest == null ? List.of() : ahead(latest, fileLength, limits);
  }

  /**
   * Returns a predicate that tests whether an active stream will still read a range, given by start
   * and end.
   */
  public BiPredicate<Long, Long> needed() {
    if (isShuffled) {
      return (from, to) -> true;
    }
    List<SequentialReadRun> active = streams.all().stream().filter(this::isActive).toList();
    FileRange expected = guess;
    return (from, to) ->
        (expected != null && from < expected.end() && to > expected.offset())
            || active.stream().anyMatch(run -> run.needs(from, to));
  }

  /**
   * Merges a run with the tracked run adjacent to its latest read, and removes that run from its
   * list.
   */
  private SequentialReadRun joinNeighbour(SequentialReadRun run, long from, long to) {
    SequentialReadRun stream = streams.nearest(from, to, Long.MAX_VALUE);
    SequentialReadRun candidate = candidates.nearest(from, to, reads - RECENT_READS);
    boolean joinsStream =
        stream != null
            && (candidate == null || stream.distance(from, to) <= candidate.distance(from, to));
    SequentialReadRun nearest = joinsStream ? stream : candidate;
    if (nearest == null) {
      return run;
    }
    (joinsStream ? streams : candidates).remove(nearest);
    if (run.lastRead == 0 && (nearest.isSequential() || nearest.distance(from, to) == 0)) {
      longestPause = Math.max(longestPause, Math.min(reads - nearest.lastRead, 4L * STREAMS_MAX));
    }
    nearest.shareStreak(run);
    SequentialReadRun longer = run.covered > nearest.covered ? run : nearest;
    longer.absorb(longer == run ? nearest : run);
    longer.lastRead = reads;
    return longer;
  }

  private boolean isActive(SequentialReadRun run) {
    return reads - run.lastRead <= Math.max(ACTIVE_READS_MIN, 2 * longestPause)
        || nowNanos - run.lastNanos < ACTIVE_NANOS;
  }

  /**
   * Returns the next range to prefetch. The window ends at the next stream, whose data has already
   * been read.
   */
  private List<FileRange> ahead(SequentialReadRun run, long fileLength, ReadAheadLimits limits) {
    long floor = 0;
    long ceiling = fileLength;
    int active = 0;
    long covered = 0;
    for (SequentialReadRun other : streams.all()) {
      covered += other.covered;
      active += isActive(other) ? 1 : 0;
      if (other.start >= run.end) {
        ceiling = Math.min(ceiling, other.start);
      } else if (other.end <= run.start) {
        floor = Math.max(floor, other.end);
      }
    }
    long share = limits.memoryBytes / Math.max(1, active) - limits.streamBytes;
    long earned =
        run.covered * (run.covered > BLOCK_BYTES ? LENGTHS_AHEAD_MAX : SHORT_LENGTHS_AHEAD_MAX);
    // A run is likely to be as long as the others, as tensors and column chunks are.
    long average = (covered - run.covered) / Math.max(1, streams.all().size() - 1);
    long expected = run.isLong() ? average - run.covered : 0;
    long bytes =
        Math.min(Math.min(window, limits.windowBytes), Math.min(share, Math.max(earned, expected)));
    if (columns != null) {
      bytes =
          Math.min(bytes, columns.aheadBytesMax(run, streams.all(), this::isActive, fileLength));
    }
    if (bytes <= 0 || run.covered <= SequentialReadRun.FROM_START_BYTES) {
      return List.of();
    }
    long step = Math.min(bytes / 2, SequentialReadRun.LONG_BYTES);
    if (run.backward) {
      long from = Math.max(floor, run.start - bytes);
      long length = run.requestedStart - from;
      if (length <= 0 || (length < step && from > floor)) {
        return List.of();
      }
      run.requestedStart = from;
      return request(new FileRange(from, length), fileLength, limits);
    }
    long to = run.end + Math.min(bytes, ceiling - run.end);
    long length = to - run.requestedEnd;
    if (length <= 0 || (length < step && to < ceiling)) {
      return List.of();
    }
    run.requestedEnd = to;
    return request(new FileRange(to - length, length), fileLength, limits);
  }

  private List<FileRange> request(FileRange range, long fileLength, ReadAheadLimits limits) {
    if (fileLength <= limits.wholeFileBytes) {
      scan.charge(range);
    }
    return List.of(range);
  }
}
