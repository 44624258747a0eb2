package io.curvefs.client.warmup;

import io.curvefs.cache.BlockId;
import io.curvefs.cache.CacheTier;
import io.curvefs.cache.LastingTiers;
import io.curvefs.cache.WholeFile;
import io.curvefs.client.data.BlockLists.FilePart;

/**
 * Sums the held or pinned data of files in the disk cache, counting each file once. Not
 * thread-safe.
 */
final class HeldFiles implements Parts.Sink {
  private final LastingTiers tiers;
  private final Share share;
  private final Stop stop;
  private final InodeSet counted = new InodeSet();
  private Need held = Need.NOTHING;

  HeldFiles(LastingTiers tiers, Share share, Stop stop) {
    this.tiers = tiers;
    this.share = share;
    this.stop = stop;
  }

  /** Returns the total so far. */
  Need held() {
    return held;
  }

  @Override
  public Parts.FileWork begin(Parts.Target target) {
    return new OneFile(target, counted.add(target.inode()));
  }

  private final class OneFile implements Parts.FileWork {
    private final Parts.Target target;
    private final boolean isNew;
    private long bytes;
    private boolean whole;

    OneFile(Parts.Target target, boolean isNew) {
      this.target = target;
      this.isNew = isNew;
    }

    @Override
    public void part(FilePart part) throws InterruptedException {
      stop.check();
      if (isNew) {
        whole |= part.length() >= WholeFile.BYTES_MIN && tiers.holdsWhole(part.file());
        bytes +=
            tiers.held(CacheTier.DISK, part.blocks()).stream().mapToLong(BlockId::length).sum();
      }
    }

    @Override
    public void again() {
      bytes = 0;
      whole = false;
    }

    @Override
    public void end() {
      long all = whole ? share.bytesOf(target.inode(), target.length()) : bytes;
      held = held.plus(all, tiers.blocksOf(CacheTier.DISK, target.length(), all));
    }

    @Override
    public void failed(String reason) {}

    @Override
    public void skipped(String reason) {}
  }
}
