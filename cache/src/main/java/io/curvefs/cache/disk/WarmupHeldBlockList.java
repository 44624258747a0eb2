package io.curvefs.cache.disk;

import java.util.ArrayList;
import java.util.List;

/**
 * The blocks that a warmup job holds, with one element per hold. A job that runs ahead of a reader
 * evicts blocks once they are read, so removed entries are purged whenever they may make up half of
 * the list. Guarded by the index.
 */
final class WarmupHeldBlockList {
  private static final int PURGE_SIZE_MIN = 1024;

  final List<DiskIndexEntry> entries = new ArrayList<>();
  private int purgeAtSize = PURGE_SIZE_MIN;

  void add(DiskIndexEntry entry) {
    if (entries.size() >= purgeAtSize) {
      entries.removeIf(held -> held.removed);
      purgeAtSize = Math.max(PURGE_SIZE_MIN, 2 * entries.size());
    }
    entries.add(entry);
  }
}
