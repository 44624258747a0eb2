package io.curvefs.client.warmup;

import io.curvefs.cache.PersistentCacheTier;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.WarmupCacheAccess;
import io.curvefs.client.control.warmup.WarmupTierUsage;
import io.curvefs.client.file.object.FileBlockLister.FilePart;
import io.curvefs.client.warmup.BlockListFetcher.FileBlockHandler;
import io.curvefs.client.warmup.BlockListFetcher.TargetFile;
import io.curvefs.id.InodeId;
import java.io.IOException;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.function.Predicate;

/**
 * Counts what the tiers hold at the end of a job. A file that the job has counted as cached fails
 * if a required memcached lacks it; any other loss causes a warning. For one thread.
 */
final class WarmupVerifier implements BlockListFetcher.FileSink {
  static final String EVICTED =
      "evicted from memcached before the job ended: check the servers with 'curvefs cachecluster"
          + " list'";
  static final String UNVERIFIED = "not verified: a memcached server does not respond";

  private static final String LOST_FROM_DISK =
      "they have changed, were evicted (as by another mount with this cache_dir), or a disk has"
          + " failed: run the warmup again";

  private final WarmupCacheAccess tiers;
  private final Map<PersistentCacheTier, TierCount> counts =
      new EnumMap<>(PersistentCacheTier.class);
  private final boolean requiresMemcached;
  private final BlockPresencePrefetcher memcached;
  private final Predicate<InodeId> uncached;
  private final WarmupResults outcomes;
  private final CancellationToken stop;
  private boolean foundLoss;

  private static final class TierCount {
    long files;
    long bytes;

    /** Files that the tier lacks, although they count as cached. */
    long missing;

    String cause = "";
  }

  /**
   * @param uncached files that the job has counted as failed or skipped already
   */
  WarmupVerifier(
      WarmupCacheAccess tiers,
      List<PersistentCacheTier> targets,
      boolean requiresMemcached,
      Predicate<InodeId> uncached,
      WarmupResults outcomes,
      CancellationToken stop) {
    this.tiers = tiers;
    targets.forEach(tier -> counts.put(tier, new TierCount()));
    this.requiresMemcached = requiresMemcached;
    this.memcached = new BlockPresencePrefetcher(tiers);
    this.uncached = uncached;
    this.outcomes = outcomes;
    this.stop = stop;
  }

  /** Whether files have been counted as failed. */
  boolean foundLoss() {
    return foundLoss;
  }

  /** Whether a tier lacks files that still count as cached. */
  boolean isIncomplete(PersistentCacheTier tier) {
    TierCount count = counts.get(tier);
    return count != null && count.missing > 0;
  }

  /** Adds files that have no blocks, which every tier holds. */
  void addEmptyFiles(long files) {
    counts.values().forEach(count -> count.files += files);
  }

  /**
   * Returns what each tier holds.
   *
   * @param optionalProblem why the job did not fill memcached; empty if it did
   */
  List<WarmupTierUsage> usage(String optionalProblem) {
    List<WarmupTierUsage> usage = new ArrayList<>();
    counts.forEach(
        (tier, count) ->
            usage.add(
                new WarmupTierUsage(
                    tier, count.files, count.bytes, warning(tier, count, optionalProblem))));
    return usage;
  }

  private String warning(PersistentCacheTier tier, TierCount count, String optionalProblem) {
    if (tier == PersistentCacheTier.DISK) {
      return count.missing == 0
          ? ""
          : "the disk cache lacks %d of the files: %s".formatted(count.missing, count.cause);
    }
    if (count.missing > 0) {
      return "memcached lacks %d of the files, so other hosts will download them (--storage disk warms only this host): %s"
          .formatted(count.missing, optionalProblem.isEmpty() ? count.cause : optionalProblem);
    }
    List<String> down = tiers.memcachedDown();
    return down.isEmpty() || count.bytes == 0
        ? ""
        : "memcached server %s does not respond, and may lack its share of the files when it returns: run the warmup again then"
            .formatted(down.get(0));
  }

  @Override
  public void expect(List<SliceBlockId> blocks) {
    memcached.expect(blocks);
  }

  @Override
  public FileBlockHandler begin(TargetFile target) throws InterruptedException {
    stop.throwIfCancelled();
    return new FileVerification(target);
  }

  /** Returns an empty string if the tier has the block. */
  private String problemOf(SliceBlockId block, PersistentCacheTier tier) {
    if (tier == PersistentCacheTier.MEMCACHED) {
      return switch (memcached.presenceOf(block)) {
        case THERE -> "";
        case ABSENT -> EVICTED;
        case UNKNOWN -> UNVERIFIED;
      };
    }
    try {
      return tiers.present(tier, List.of(block)).isEmpty() ? LOST_FROM_DISK : "";
    } catch (IOException e) {
      return WarmupFailureReasons.of(e);
    }
  }

  private final class FileVerification implements FileBlockHandler {
    private final TargetFile target;
    private long bytes;
    private final Map<PersistentCacheTier, Long> present = new EnumMap<>(PersistentCacheTier.class);
    private final Map<PersistentCacheTier, String> problems =
        new EnumMap<>(PersistentCacheTier.class);

    FileVerification(TargetFile target) {
      this.target = target;
    }

    @Override
    public void part(FilePart part) throws InterruptedException {
      stop.throwIfCancelled();
      memcached.next(part.blocks());
      for (SliceBlockId block : part.blocks()) {
        bytes += block.length();
        for (PersistentCacheTier tier : counts.keySet()) {
          String problem = problemOf(block, tier);
          if (problem.isEmpty()) {
            present.merge(tier, (long) block.length(), Long::sum);
          } else {
            problems.put(tier, problem);
          }
        }
      }
    }

    @Override
    public void restart() {
      bytes = 0;
      present.clear();
      problems.clear();
    }

    @Override
    public void end() {
      counts.forEach(this::addTo);
    }

    private void addTo(PersistentCacheTier tier, TierCount count) {
      count.bytes += present.getOrDefault(tier, 0L);
      String problem = problems.get(tier);
      if (problem == null) {
        count.files++;
      } else if (!uncached.test(target.inode())) {
        if (requiresMemcached && tier == PersistentCacheTier.MEMCACHED) {
          foundLoss = true;
          outcomes.lost(target.failure(problem), bytes);
        } else {
          count.missing++;
          count.cause = problem;
        }
      }
    }

    @Override
    public void failed(String reason) {
      counts.keySet().forEach(tier -> problems.put(tier, reason));
      end();
    }

    @Override
    public void skipped(String reason) {
      // Removed or rewritten since it was warmed, which is no loss of the cache.
    }
  }
}
