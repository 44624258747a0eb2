package io.curvefs.cache.disk;

import java.io.IOException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentSkipListMap;

/**
 * Merges the entries of all subdirectories by mtime. Each thread merges one period at a time. Files
 * are spread evenly over the subdirectories, so the largest one provides the periods' boundaries.
 */
final class ParallelAgeMerge {
  static final Comparator<DatedEntry> NEWEST_FIRST =
      (one, other) -> Long.compare(other.modifiedMillis, one.modifiedMillis);

  /** Entries of the largest subdirectory in one period, so that a small cache has few periods. */
  private static final int PERIOD_ENTRIES_MIN = 16;

  record DatedEntry(DiskIndexEntry entry, long modifiedMillis) {}

  private ParallelAgeMerge() {}

  /**
   * Returns all entries, newest first, in batches for the index.
   *
   * @param shards each sorted newest first; at least one
   */
  static List<List<DiskIndexEntry>> batches(List<List<DatedEntry>> shards, int threadsMax)
      throws IOException {
    List<DatedEntry> largest = Collections.max(shards, Comparator.comparingInt(List::size));
    int step = Math.max(PERIOD_ENTRIES_MIN, largest.size() / CacheDirectoryScanner.SHARDS + 1);
    Map<Integer, List<DiskIndexEntry>> periods = new ConcurrentSkipListMap<>();
    ParallelShardPass.run(
        threadsMax,
        period -> {
          int first = period * step;
          if (first >= largest.size()) {
            return 0;
          }
          List<DatedEntry> merged = new ArrayList<>();
          for (List<DatedEntry> shard : shards) {
            int from = first == 0 ? 0 : countNewer(shard, largest.get(first));
            int to =
                first + step >= largest.size()
                    ? shard.size()
                    : countNewer(shard, largest.get(first + step));
            merged.addAll(shard.subList(from, to));
          }
          merged.sort(NEWEST_FIRST);
          periods.put(period, merged.stream().map(DatedEntry::entry).toList());
          return merged.size();
        });
    List<List<DiskIndexEntry>> batches = new ArrayList<>();
    periods.values().forEach(entries -> DiskCacheIndex.inBatches(entries, batches::add));
    return batches;
  }

  private static int countNewer(List<DatedEntry> shard, DatedEntry boundary) {
    // The comparator never reports a match, so the result encodes the insertion point.
    return -1
        - Collections.binarySearch(
            shard, boundary, (one, other) -> one.modifiedMillis > other.modifiedMillis ? -1 : 1);
  }
}
