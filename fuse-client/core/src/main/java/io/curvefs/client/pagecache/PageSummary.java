package io.curvefs.client.pagecache;

import io.curvefs.client.file.DirtyRanges.DirtyRange;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.zip.CRC32;
import java.util.zip.CRC32C;

/**
 * Summarizes a page as its runs of data, each with a checksum; zeros lie between them. That takes 1
 * % of a copy's memory, and still shows to the byte what was written into the zeros. A summary has
 * two longs for each run: its bounds and its checksum.
 */
final class PageSummary {
  /** The smallest page of any kernel. A larger page has several summaries. */
  static final int PAGE_BYTES = 4096;

  /**
   * Shorter gaps between two changes count as changed. Otherwise the zero bytes within numbers
   * would each cost an extent.
   */
  static final int GAP_BYTES_MIN = 256;

  static final long[] ALL_ZEROS = {};
  private static final ByteBuffer ZEROS = ByteBuffer.allocateDirect(PAGE_BYTES).asReadOnlyBuffer();

  private PageSummary() {}

  /** Summarizes a page, which is taken to be padded with zeros if it is short. */
  static long[] of(ByteBuffer page) {
    List<DirtyRange> runs = new ArrayList<>();
    addRuns(page, 0, page.limit(), runs);
    long[] summary = runs.isEmpty() ? ALL_ZEROS : new long[2 * runs.size()];
    for (int i = 0; i < runs.size(); i++) {
      DirtyRange run = runs.get(i);
      summary[2 * i] = (long) run.from() << Integer.SIZE | run.to();
      summary[2 * i + 1] = checksum(page, run.from(), run.to());
    }
    return summary;
  }

  /** Returns what has changed since a summary, in order. A run of data changes as a whole. */
  static List<DirtyRange> changes(long[] before, ByteBuffer page) {
    List<DirtyRange> changes = new ArrayList<>();
    int at = 0;
    for (int i = 0; i < before.length; i += 2) {
      int from = Math.min((int) (before[i] >>> Integer.SIZE), page.limit());
      int to = Math.min((int) before[i], page.limit());
      addRuns(page, at, from, changes);
      if (from < to && checksum(page, from, to) != before[i + 1]) {
        changes.add(new DirtyRange(from, to));
      }
      at = to;
    }
    addRuns(page, at, page.limit(), changes);
    return changes;
  }

  /** Adds the runs of a range, which begin and end with a byte other than zero. */
  private static void addRuns(ByteBuffer page, int from, int to, List<DirtyRange> runs) {
    int end = from;
    int zeros;
    while ((zeros = page.slice(end, to - end).mismatch(ZEROS.slice(0, to - end))) >= 0) {
      int start = end + zeros;
      int last = start;
      do {
        end = last + 1;
        last = Math.min(to, end + GAP_BYTES_MIN) - 1;
        while (last >= end && page.get(last) == 0) {
          last--;
        }
      } while (last >= end);
      runs.add(new DirtyRange(start, end));
    }
  }

  /** Two different polynomials give 64 bits at the speed of the hardware. */
  private static long checksum(ByteBuffer page, int from, int to) {
    CRC32C high = new CRC32C();
    high.update(page.slice(from, to - from));
    CRC32 low = new CRC32();
    low.update(page.slice(from, to - from));
    return high.getValue() << Integer.SIZE | low.getValue();
  }
}
