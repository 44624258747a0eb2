package io.curvefs.metaserver.state;

import io.curvefs.id.InodeId;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FileSpan;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeExtras;
import io.curvefs.slice.ChunkLayout;
import io.curvefs.slice.VisibleExtents;
import java.util.Comparator;
import java.util.List;
import java.util.stream.IntStream;

/**
 * Tracks the ranges that fallocate(2) has preallocated in a file in the object store. A bucket has
 * no capacity limit, so the ranges are only accounted. Invariant: {@code unwritten} is the number
 * of their bytes that no chunk row backs.
 */
final class PreallocatedRanges {
  /**
   * Maximum number of ranges. Above it, the shortest gap between two ranges is preallocated too.
   */
  private static final int SPANS_MAX = 32;

  private static final int ROWS_PER_SCAN = 128;

  private PreallocatedRanges() {}

  /** Returns the number of bytes of a chunk that are both preallocated and backed by data. */
  static long backed(List<FileSpan> spans, int index, Chunk chunk) {
    long base = (long) index * ChunkLayout.CHUNK_BYTES;
    VisibleExtents visible = VisibleExtents.of(chunk.getExtentsList());
    long bytes = 0;
    for (FileSpan span : within(spans, base, base + ChunkLayout.CHUNK_BYTES)) {
      for (Extent piece :
          visible.extentsIn((int) (span.getBegin() - base), (int) (span.getEnd() - base))) {
        bytes += piece.getLength();
      }
    }
    return bytes;
  }

  /** Preallocates a range of the file, or releases the preallocation within it. */
  static void set(
      NamespaceRows namespace, Inode.Builder inode, long begin, long end, boolean isPreallocated) {
    InodeExtras.Builder extras = inode.getExtrasBuilder();
    List<FileSpan> before = List.copyOf(extras.getPreallocatedList());
    List<FileSpan> inside = isPreallocated ? List.of(span(begin, end)) : List.of();
    long more =
        unwritten(namespace, inode, inside)
            - unwritten(namespace, inode, within(before, begin, end));
    extras.setUnwritten(extras.getUnwritten() + more).clearPreallocated();
    for (List<FileSpan> part :
        List.of(within(before, 0, begin), inside, within(before, end, Long.MAX_VALUE))) {
      part.forEach(span -> append(extras, span));
    }
    if (extras.getPreallocatedCount() > SPANS_MAX) {
      FileSpan gap = shortestGap(extras.getPreallocatedList());
      set(namespace, inode, gap.getBegin(), gap.getEnd(), true);
    }
  }

  private static void append(InodeExtras.Builder extras, FileSpan span) {
    int last = extras.getPreallocatedCount() - 1;
    if (last >= 0 && extras.getPreallocated(last).getEnd() == span.getBegin()) {
      extras.setPreallocated(last, span(extras.getPreallocated(last).getBegin(), span.getEnd()));
    } else {
      extras.addPreallocated(span);
    }
  }

  private static FileSpan shortestGap(List<FileSpan> spans) {
    return IntStream.range(1, spans.size())
        .mapToObj(
            i -> span(/* begin= */ spans.get(i - 1).getEnd(), /* end= */ spans.get(i).getBegin()))
        .min(Comparator.comparingLong(gap -> gap.getEnd() - gap.getBegin()))
        .orElseThrow();
  }

  private static long unwritten(
      NamespaceRows namespace, Inode.Builder inode, List<FileSpan> spans) {
    long bytes = 0;
    for (FileSpan span : spans) {
      bytes += span.getEnd() - span.getBegin();
      int last = ChunkLayout.chunkIndex(span.getEnd() - 1);
      for (int next = ChunkLayout.chunkIndex(span.getBegin()); next <= last; ) {
        int count = Math.min(ROWS_PER_SCAN, last - next + 1);
        List<NamespaceRows.IndexedChunk> some =
            namespace.chunkRows(new InodeId(inode.getId()), next, count);
        for (NamespaceRows.IndexedChunk row : some) {
          bytes -= backed(List.of(span), row.index(), row.chunk());
        }
        next = (some.size() < count ? last : some.get(count - 1).index()) + 1;
      }
    }
    return bytes;
  }

  private static List<FileSpan> within(List<FileSpan> spans, long begin, long end) {
    return spans.stream()
        .map(span -> span(Math.max(begin, span.getBegin()), Math.min(end, span.getEnd())))
        .filter(span -> span.getBegin() < span.getEnd())
        .toList();
  }

  private static FileSpan span(long begin, long end) {
    return FileSpan.newBuilder().setBegin(begin).setEnd(end).build();
  }
}
