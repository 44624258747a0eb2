package io.curvefs.slice;

import io.curvefs.proto.Extent;
import io.curvefs.proto.FileSpan;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;

/**
 * Collects byte ranges of a file in bounded space. The result covers all that were added, and
 * nothing else unless there are too many. Not thread-safe.
 */
public final class FileSpans {
  public static final FileSpan ALL = of(0, Long.MAX_VALUE);

  public static final int SPANS_MAX = 256;

  private List<FileSpan> spans = new ArrayList<>();
  private boolean isWidened;

  public static FileSpan of(long begin, long end) {
    return FileSpan.newBuilder().setBegin(begin).setEnd(end).build();
  }

  public static FileSpan of(int chunk, Extent extent) {
    long begin = (long) chunk * ChunkLayout.CHUNK_BYTES + extent.getChunkOffset();
    return of(begin, begin + extent.getLength());
  }

  public static boolean isEmpty(FileSpan span) {
    return span.getBegin() >= span.getEnd();
  }

  public static boolean overlap(FileSpan a, FileSpan b) {
    return Math.max(a.getBegin(), b.getBegin()) < Math.min(a.getEnd(), b.getEnd());
  }

  /** Returns the smallest range that covers both. */
  public static FileSpan around(FileSpan a, FileSpan b) {
    if (isEmpty(a) || isEmpty(b)) {
      return isEmpty(a) ? b : a;
    }
    return of(Math.min(a.getBegin(), b.getBegin()), Math.max(a.getEnd(), b.getEnd()));
  }

  /** Adds a range, which may be empty. */
  public void add(FileSpan span) {
    if (!isEmpty(span)) {
      spans.add(span);
    }
    if (spans.size() > 2 * SPANS_MAX) {
      spans = new ArrayList<>(toList());
    }
  }

  /** Returns the ranges in ascending order. No two of them touch. */
  public List<FileSpan> toList() {
    spans.sort(Comparator.comparingLong(FileSpan::getBegin));
    List<FileSpan> joined = join(0);
    for (long gap = 4096; joined.size() > SPANS_MAX; gap *= 2) {
      joined = join(gap);
      isWidened = true;
    }
    return joined;
  }

  /** Whether a result of {@link #toList} has covered more than was added. */
  public boolean isWidened() {
    return isWidened;
  }

  private List<FileSpan> join(long gapMax) {
    List<FileSpan> joined = new ArrayList<>();
    for (FileSpan span : spans) {
      int last = joined.size() - 1;
      if (last >= 0 && span.getBegin() - joined.get(last).getEnd() <= gapMax) {
        joined.set(last, around(joined.get(last), span));
      } else {
        joined.add(span);
      }
    }
    return joined;
  }
}
