package io.curvefs.client.warmup;

import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.WarmupCacheAccess;
import io.curvefs.client.file.object.FileBlockLister.FilePart;
import io.curvefs.client.warmup.BlockListFetcher.FileBlockHandler;
import io.curvefs.client.warmup.BlockListFetcher.TargetFile;
import io.curvefs.client.warmup.BlockPresencePrefetcher.BlockPresence;
import io.curvefs.id.InodeId;
import java.util.List;
import java.util.function.Predicate;

/**
 * Checks that memcached, which cannot pin anything, still holds the files that a job has counted as
 * cached. Those that it does not hold are counted as failed instead. For one thread.
 */
final class WarmupVerifier implements BlockListFetcher.FileSink {
  static final String EVICTED =
      "evicted from memcached before the job ended: check the servers with 'curvefs cachecluster"
          + " list'";
  static final String UNVERIFIED = "not verified: a memcached server does not respond";

  private final BlockPresencePrefetcher memcached;
  private final Predicate<InodeId> uncached;
  private final WarmupResults outcomes;
  private final CancellationToken stop;
  private boolean foundLoss;

  /**
   * @param uncached files that the job has counted as failed or skipped already
   */
  WarmupVerifier(
      WarmupCacheAccess tiers,
      Predicate<InodeId> uncached,
      WarmupResults outcomes,
      CancellationToken stop) {
    this.memcached = new BlockPresencePrefetcher(tiers);
    this.uncached = uncached;
    this.outcomes = outcomes;
    this.stop = stop;
  }

  boolean foundLoss() {
    return foundLoss;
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

  private final class FileVerification implements FileBlockHandler {
    private final TargetFile target;
    private long bytes;
    private String problem = "";

    FileVerification(TargetFile target) {
      this.target = target;
    }

    @Override
    public void part(FilePart part) throws InterruptedException {
      stop.throwIfCancelled();
      memcached.next(part.blocks());
      for (SliceBlockId block : part.blocks()) {
        bytes += block.length();
        BlockPresence presence = memcached.presenceOf(block);
        if (presence != BlockPresence.THERE) {
          problem = presence == BlockPresence.ABSENT ? EVICTED : UNVERIFIED;
        }
      }
    }

    @Override
    public void restart() {
      bytes = 0;
      problem = "";
    }

    @Override
    public void end() {
      if (!problem.isEmpty()) {
        failed(problem);
      }
    }

    @Override
    public void failed(String reason) {
      if (!uncached.test(target.inode())) {
        foundLoss = true;
        outcomes.lost(target.failure(reason), bytes);
      }
    }

    @Override
    public void skipped(String reason) {
      // Removed or rewritten since it was warmed, which is no loss of the cache.
    }
  }
}
