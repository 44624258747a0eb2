package io.curvefs.cache.disk;

import java.util.ArrayList;
import java.util.List;

/**
 * The blocks that a warmup job holds, with one element per hold. A job that runs ahead of a reader
 * evicts blocks once they are read, so removed entries are purged whenever they may make up half of
 * the list. Guarded by the index.
 */
final class JobHolds {
  private static final int TIDY_MIN = 1024;

  final List<IndexEntry> entries = new ArrayList<>();
  private int tidyAt = TIDY_MIN;

  void add(IndexEntry entry) {
    if (entries.size() >= tidyAt) {
      entries.removeIf(held -> held.gone);
      tidyAt = Math.max(TIDY_MIN, 2 * entries.size());
    }
    entries.add(entry);
  }
}
