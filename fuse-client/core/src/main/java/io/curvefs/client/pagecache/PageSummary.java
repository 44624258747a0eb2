package io.curvefs.client.pagecache;

import io.curvefs.client.file.DirtyRanges.DirtyRange;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.zip.CRC32;
import java.util.zip.CRC32C;

/**
 * Summarizes a page, so that the bytes that a program changes in it can be found later without
 * keeping a copy. The summary lists the page's runs of data, which are separated by zeros, as two
 * longs for each run: its bounds and its checksum. It takes about 1 % of the memory of a copy.
 *
 * <p>Data that is written into the zeros is located to the byte, whereas a change within a run
 * marks the whole run as changed. For example, if a page has data in bytes 0 to 999 and a program
 * writes bytes 2000 to 2099, only those 100 bytes count as changed.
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

  /**
   * Returns the ranges that have changed since a summary was made, in order. If any byte of a run
   * has changed, the whole run is returned.
   */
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

  /**
   * Returns a 64-bit checksum. It combines CRC32C and CRC32, which use different polynomials and
   * are both computed in hardware.
   */
  private static long checksum(ByteBuffer page, int from, int to) {
    CRC32C high = new CRC32C();
    high.update(page.slice(from, to - from));
    CRC32 low = new CRC32();
    low.update(page.slice(from, to - from));
    return high.getValue() << Integer.SIZE | low.getValue();
  }
}
