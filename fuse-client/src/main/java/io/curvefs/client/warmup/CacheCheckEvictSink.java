package io.curvefs.client.warmup;

import io.curvefs.cache.BlockId;
import io.curvefs.cache.CacheTier;
import io.curvefs.cache.WarmupTiers;
import io.curvefs.client.file.object.FileBlockLister.FilePart;
import java.io.IOException;
import java.util.EnumMap;
import java.util.EnumSet;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;

/**
 * Counts how much of each file the cache tiers hold, or evicts the files from them. One thread adds
 * files; other threads may read the counts.
 */
final class CacheCheckEvictSink implements BlockListFetcher.FileSink {
  private final WarmupTiers tiers;
  private final List<CacheTier> wanted;

  /** Whether the counted blocks are evicted. */
  private final boolean evicts;

  private final WarmupResults outcomes;
  private final CancellationToken cancellation;
  private final Map<CacheTier, TierCount> counts = new EnumMap<>(CacheTier.class);

  /** Creates an instance, ignoring tiers that the mount does not have. */
  CacheCheckEvictSink(
      WarmupTiers tiers,
      List<CacheTier> wanted,
      boolean evicts,
      WarmupResults outcomes,
      CancellationToken cancellation) {
    this.tiers = tiers;
    this.wanted = wanted.stream().filter(tiers::exists).toList();
    this.evicts = evicts;
    this.outcomes = outcomes;
    this.cancellation = cancellation;
    this.wanted.forEach(tier -> counts.put(tier, new TierCount(tier, 0, 0)));
  }

  synchronized List<TierCount> counts() {
    return List.copyOf(counts.values());
  }

  private synchronized void count(CacheTier tier, long files, long bytes, String problem) {
    counts.computeIfPresent(
        tier,
        (t, c) ->
            new TierCount(
                t,
                c.files() + files,
                c.bytes() + bytes,
                problem.isEmpty() ? c.problem() : problem));
  }

  @Override
  public BlockListFetcher.FileBlockHandler begin(BlockListFetcher.TargetFile target)
      throws InterruptedException {
    cancellation.throwIfCancelled();
    return new FileInspection(target);
  }

  private final class FileInspection implements BlockListFetcher.FileBlockHandler {
    private final BlockListFetcher.TargetFile target;
    private final Map<CacheTier, Long> bytes = new EnumMap<>(CacheTier.class);
    private final Set<CacheTier> incomplete = EnumSet.noneOf(CacheTier.class);
    private long all;

    /** Errors of tiers that did not respond. */
    private final Map<CacheTier, String> failures = new EnumMap<>(CacheTier.class);

    FileInspection(BlockListFetcher.TargetFile target) {
      this.target = target;
    }

    @Override
    public void part(FilePart part) throws InterruptedException {
      List<BlockId> blocks = part.blocks();
      cancellation.throwIfCancelled();
      all += blocks.stream().mapToLong(BlockId::length).sum();
      if (evicts) {
        blocks.forEach(tiers::evictFromMemory);
      }
      for (CacheTier tier : wanted) {
        try {
          Set<BlockId> there = evicts ? evicted(tier, blocks) : tiers.present(tier, blocks);
          bytes.merge(tier, there.stream().mapToLong(BlockId::length).sum(), Long::sum);
          if (there.size() < new HashSet<>(blocks).size()) {
            incomplete.add(tier);
          }
        } catch (IOException e) {
          failures.put(tier, WarmupFailureReasons.of(e));
        }
      }
    }

    private Set<BlockId> evicted(CacheTier tier, List<BlockId> blocks) throws IOException {
      Set<BlockId> gone = new HashSet<>();
      for (BlockId block : blocks) {
        if (tiers.evict(block, tier)) {
          gone.add(block);
        }
      }
      return gone;
    }

    @Override
    public void restart() {
      bytes.clear();
      incomplete.clear();
      all = 0;
    }

    @Override
    public void end() {
      for (CacheTier tier : wanted) {
        long there = bytes.getOrDefault(tier, 0L);
        String failure = failures.getOrDefault(tier, "");
        boolean counts = evicts ? there > 0 : !incomplete.contains(tier) && failure.isEmpty();
        count(tier, counts ? 1 : 0, there, failure);
      }
      boolean isDone = evicts ? failures.isEmpty() : failures.size() < wanted.size();
      if (isDone || wanted.isEmpty()) {
        outcomes.cached();
        outcomes.addDone(all, 0);
      } else {
        failed(failures.values().iterator().next());
      }
    }

    @Override
    public void failed(String reason) {
      outcomes.failed(WarmupEntry.of(WarmupEntry.Kind.FILE, target.path(), reason));
    }

    @Override
    public void skipped(String reason) {
      outcomes.skipped(target.path(), reason);
    }
  }
}
