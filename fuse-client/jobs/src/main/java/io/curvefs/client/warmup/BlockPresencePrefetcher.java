package io.curvefs.client.warmup;

import io.curvefs.cache.PersistentCacheTier;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.WarmupCacheAccess;
import java.io.IOException;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;

/**
 * Queries memcached for the presence of blocks, in batches and shortly before each result is
 * needed. Not thread-safe. The caller should request blocks in the announced order; otherwise some
 * are queried twice.
 */
final class BlockPresencePrefetcher {
  /** Number of blocks per query, which also bounds how stale a result can be when it is used. */
  static final int BATCH_MAX = 256;

  /** Whether the tier has a block. */
  enum BlockPresence {
    THERE,
    ABSENT,
    /** The tier did not respond or was not queried. */
    UNKNOWN
  }

  private final WarmupCacheAccess tiers;

  /** Upcoming blocks that have not been queried yet. */
  private final Deque<SliceBlockId> expected = new ArrayDeque<>();

  /** Results of the last batch. */
  private final Map<SliceBlockId, BlockPresence> known = new HashMap<>();

  BlockPresencePrefetcher(WarmupCacheAccess tiers) {
    this.tiers = tiers;
  }

  void invalidate() {
    known.clear();
  }

  /** Sets the blocks that are likely to come next, in order. */
  void expect(List<SliceBlockId> blocks) {
    expected.clear();
    expected.addAll(blocks);
  }

  /** Announces the blocks that come now, whether or not they were expected. */
  void next(List<SliceBlockId> blocks) {
    if (blocks.isEmpty()
        || known.containsKey(blocks.get(0))
        || blocks.get(0).equals(expected.peekFirst())) {
      return;
    }
    for (int i = blocks.size() - 1; i >= 0; i--) {
      expected.addFirst(blocks.get(i));
    }
  }

  BlockPresence presenceOf(SliceBlockId block) {
    BlockPresence answer = known.get(block);
    if (answer == null) {
      queryBatch(block);
      answer = known.getOrDefault(block, BlockPresence.UNKNOWN);
    }
    return answer;
  }

  private void queryBatch(SliceBlockId first) {
    List<SliceBlockId> batch = new ArrayList<>();
    if (!first.equals(expected.peekFirst())) {
      batch.add(first);
    }
    while (batch.size() < BATCH_MAX && !expected.isEmpty()) {
      batch.add(expected.removeFirst());
    }
    known.clear();
    try {
      Set<SliceBlockId> there = tiers.present(PersistentCacheTier.MEMCACHED, batch);
      batch.forEach(
          block ->
              known.put(block, there.contains(block) ? BlockPresence.THERE : BlockPresence.ABSENT));
    } catch (IOException e) { // the block transfer will report the server's error
      batch.forEach(block -> known.put(block, BlockPresence.UNKNOWN));
    }
  }
}
