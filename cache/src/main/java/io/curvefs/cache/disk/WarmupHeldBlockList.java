package io.curvefs.cache.disk;

import io.curvefs.cache.FileContentVersionId;
import io.curvefs.cache.HeldSpace;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * The blocks that a warmup job holds, with one element per hold. A job that runs ahead of a reader
 * evicts blocks once they are read, so removed entries are purged whenever they may make up half of
 * the list. Guarded by the index.
 */
final class WarmupHeldBlockList {
  private static final int PURGE_SIZE_MIN = 1024;

  final List<DiskIndexEntry> entries = new ArrayList<>();
  boolean hasPurged;
  private int purgeAtSize = PURGE_SIZE_MIN;

  /** The number of holds on each whole-file copy, which has one for each block but counts once. */
  private final Map<DiskIndexEntry, Integer> copies = new HashMap<>();

  private long bytes;
  private long files;

  void add(DiskIndexEntry entry) {
    if (entries.size() >= purgeAtSize) {
      entries.stream().filter(held -> held.removed).forEach(held -> count(held, -1));
      hasPurged |= entries.removeIf(held -> held.removed);
      purgeAtSize = Math.max(PURGE_SIZE_MIN, 2 * entries.size());
    }
    entries.add(entry);
    count(entry, 1);
  }

  /** Removes one hold on the entry; returns false if there is none. */
  boolean remove(DiskIndexEntry entry) {
    boolean found = entries.remove(entry);
    if (found) {
      count(entry, -1);
    }
    return found;
  }

  /** Returns the space of the entries, including removed ones that have not been purged. */
  HeldSpace space() {
    return new HeldSpace(bytes, files);
  }

  private void count(DiskIndexEntry entry, int change) {
    if (entry.id() instanceof FileContentVersionId) {
      int holds = copies.merge(entry, change, Integer::sum);
      if (holds == 0) {
        copies.remove(entry);
      } else if (holds != change) {
        return; // neither the first hold nor the last
      }
    }
    bytes += change * DiskCacheIndex.chargedBytes(entry.id());
    files += (long) change * DiskCacheIndex.weight(entry.id());
  }
}
