package io.curvefs.client.warmup;

import io.curvefs.cache.FileContentVersionId;
import io.curvefs.cache.PersistentCacheTier;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.WarmupCacheAccess;
import io.curvefs.client.control.warmup.WarmupShare;
import io.curvefs.client.file.object.FileBlockLister.FilePart;
import io.curvefs.client.job.InodeBitmap;
import io.curvefs.client.warmup.BlockListFetcher.FileBlockHandler;
import io.curvefs.client.warmup.BlockListFetcher.TargetFile;

/**
 * Sums the held or pinned data of files in the disk cache, counting each file once. Not
 * thread-safe.
 */
final class HeldSpaceCounter implements BlockListFetcher.FileSink {
  private final WarmupCacheAccess tiers;
  private final WarmupShare share;
  private final CancellationToken cancellation;
  private final InodeBitmap counted;
  private WarmupSpaceEstimate held = WarmupSpaceEstimate.NOTHING;

  HeldSpaceCounter(
      WarmupCacheAccess tiers,
      WarmupShare share,
      InodeBitmap counted,
      CancellationToken cancellation) {
    this.counted = counted;
    this.tiers = tiers;
    this.share = share;
    this.cancellation = cancellation;
  }

  WarmupSpaceEstimate held() {
    return held;
  }

  @Override
  public FileBlockHandler begin(TargetFile target) {
    return new HeldFileTally(target, counted.add(target.inode().value()));
  }

  private final class HeldFileTally implements FileBlockHandler {
    private final TargetFile target;
    private final boolean isNew;
    private long bytes;
    private boolean whole;

    HeldFileTally(TargetFile target, boolean isNew) {
      this.target = target;
      this.isNew = isNew;
    }

    @Override
    public void part(FilePart part) throws InterruptedException {
      cancellation.throwIfCancelled();
      if (isNew) {
        whole |= part.length() >= FileContentVersionId.BYTES_MIN && tiers.holdsWhole(part.file());
        bytes +=
            tiers.held(PersistentCacheTier.DISK, part.blocks()).stream()
                .mapToLong(SliceBlockId::length)
                .sum();
      }
    }

    @Override
    public void restart() {
      bytes = 0;
      whole = false;
    }

    @Override
    public void end() {
      long all = whole ? share.bytesOf(target.inode(), target.length()) : bytes;
      held = held.plus(all, tiers.blocksOf(PersistentCacheTier.DISK, target.length(), all));
    }

    @Override
    public void failed(String reason) {}

    @Override
    public void skipped(String reason) {}
  }
}
