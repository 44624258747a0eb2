package io.curvefs.client.warmup;

import io.curvefs.cache.PersistentCacheTier;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.WarmupCacheAccess;
import io.curvefs.client.control.warmup.WarmupTierUsage;
import io.curvefs.client.file.object.FileBlockLister.FilePart;
import io.curvefs.client.warmup.BlockListFetcher.FileBlockHandler;
import io.curvefs.client.warmup.BlockListFetcher.TargetFile;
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
final class WarmupCheckOrEvictSink implements BlockListFetcher.FileSink {
  private final WarmupCacheAccess tiers;
  private final List<PersistentCacheTier> wanted;

  /** Whether the counted blocks are evicted. */
  private final boolean evicts;

  private final WarmupResults outcomes;
  private final CancellationToken cancellation;
  private final Map<PersistentCacheTier, WarmupTierUsage> counts =
      new EnumMap<>(PersistentCacheTier.class);

  /** Creates an instance, ignoring tiers that the mount does not have. */
  WarmupCheckOrEvictSink(
      WarmupCacheAccess tiers,
      List<PersistentCacheTier> wanted,
      boolean evicts,
      WarmupResults outcomes,
      CancellationToken cancellation) {
    this.tiers = tiers;
    this.wanted = wanted.stream().filter(tiers::exists).toList();
    this.evicts = evicts;
    this.outcomes = outcomes;
    this.cancellation = cancellation;
    this.wanted.forEach(tier -> counts.put(tier, new WarmupTierUsage(tier, 0, 0, "")));
  }

  synchronized List<WarmupTierUsage> counts() {
    return List.copyOf(counts.values());
  }

  private synchronized void count(
      PersistentCacheTier tier, long files, long bytes, String problem) {
    counts.computeIfPresent(
        tier,
        (t, c) ->
            new WarmupTierUsage(
                t,
                c.files() + files,
                c.bytes() + bytes,
                problem.isEmpty() ? c.problem() : problem));
  }

  @Override
  public FileBlockHandler begin(TargetFile target) throws InterruptedException {
    cancellation.throwIfCancelled();
    return new FileInspection(target);
  }

  private final class FileInspection implements FileBlockHandler {
    private final TargetFile target;
    private final Map<PersistentCacheTier, Long> bytes = new EnumMap<>(PersistentCacheTier.class);
    private final Set<PersistentCacheTier> incomplete = EnumSet.noneOf(PersistentCacheTier.class);
    private long all;

    /** Errors of tiers that did not respond. */
    private final Map<PersistentCacheTier, String> failures =
        new EnumMap<>(PersistentCacheTier.class);

    FileInspection(TargetFile target) {
      this.target = target;
    }

    @Override
    public void part(FilePart part) throws InterruptedException {
      List<SliceBlockId> blocks = part.blocks();
      cancellation.throwIfCancelled();
      all += blocks.stream().mapToLong(SliceBlockId::length).sum();
      if (evicts) {
        blocks.forEach(tiers::evictFromMemory);
      }
      for (PersistentCacheTier tier : wanted) {
        try {
          Set<SliceBlockId> there = evicts ? evicted(tier, blocks) : tiers.present(tier, blocks);
          bytes.merge(tier, there.stream().mapToLong(SliceBlockId::length).sum(), Long::sum);
          if (there.size() < new HashSet<>(blocks).size()) {
            incomplete.add(tier);
          }
        } catch (IOException e) {
          failures.put(tier, WarmupFailureReasons.of(e));
        }
      }
    }

    private Set<SliceBlockId> evicted(PersistentCacheTier tier, List<SliceBlockId> blocks)
        throws IOException {
      Set<SliceBlockId> gone = new HashSet<>();
      for (SliceBlockId block : blocks) {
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
      for (PersistentCacheTier tier : wanted) {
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
