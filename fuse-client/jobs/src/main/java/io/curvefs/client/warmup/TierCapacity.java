package io.curvefs.client.warmup;

import io.curvefs.cache.FileContentVersionId;
import io.curvefs.cache.HeldSpace;
import io.curvefs.cache.PersistentCacheTier;
import io.curvefs.cache.TierSpace;
import io.curvefs.cache.WarmupCacheAccess;
import io.curvefs.client.text.ByteSize;
import java.util.stream.Collectors;

/**
 * The capacity of a cache tier.
 *
 * @param blocksMax the maximum number of blocks, regardless of their size
 * @param blocksHeld the number of blocks that cannot be evicted
 */
record TierCapacity(PersistentCacheTier tier, TierSpace room, long blocksMax, long blocksHeld) {
  private static final long DISK_BLOCK_BYTES = 4096;
  private static final int STEP = 1024;

  static TierCapacity of(PersistentCacheTier tier, WarmupCacheAccess tiers) {
    // first, because it waits until the tier has indexed its content
    TierSpace room = tiers.capacity(tier);
    return new TierCapacity(tier, room, tiers.blocksMax(tier), tiers.blocksHeld(tier));
  }

  /** Whether the data fits once everything that is not held has been evicted. */
  boolean fits(WarmupSpaceEstimate need) {
    return charge(need) <= room.bytesObtainable() && need.blocks() <= blocksObtainable();
  }

  /** Returns the capacity after the release of some holds. */
  TierCapacity without(HeldSpace released) {
    HeldSpace held = new HeldSpace(room.bytesHeld(), blocksHeld).minus(released);
    return new TierCapacity(
        tier,
        new TierSpace(room.bytesMax(), room.bytesUsed(), held.bytes(), room.shortDisks()),
        blocksMax,
        held.blocks());
  }

  long blocksObtainable() {
    return Math.max(0, blocksMax - blocksHeld);
  }

  /**
   * Estimates the space that blocks occupy, including metadata and, on disk, rounding to whole disk
   * blocks.
   */
  private long charge(WarmupSpaceEstimate need) {
    long content = need.bytes() + need.bytes() / STEP;
    return switch (tier) {
      // On average a block's last disk block is half full; checksums are a thousandth.
      case DISK ->
          Math.max(
              content + need.blocks() * (DISK_BLOCK_BYTES / 2), need.blocks() * DISK_BLOCK_BYTES);
      case MEMCACHED -> content + need.blocks() * Byte.SIZE;
    };
  }

  /** Explains why data for which {@link #fits} is false does not fit, and how to fix that. */
  String rejectionMessage(WarmupSpaceEstimate need) {
    return shortage(need)
        + (room.bytesMax() == 0
            ? " (or continue with --force)"
            : ", warm less data, or continue with --force");
  }

  /** Explains why the data does not fit, and how to make room. */
  String shortage(WarmupSpaceEstimate need) {
    return room.bytesMax() == 0 && room.shortDisks().isEmpty()
        ? noCapacityMessage()
        : charge(need) > room.bytesObtainable() ? tooSmallFor(charge(need)) : tooFewBlocksFor(need);
  }

  /** Like {@link #rejectionMessage}, for data that will fit once running jobs have ended. */
  String heldByJobsMessage(WarmupSpaceEstimate need) {
    String lack =
        charge(need) > room.bytesObtainable()
            ? "needs %s, the disk cache can take %s"
                .formatted(ByteSize.text(charge(need)), ByteSize.text(room.bytesObtainable()))
            : "needs %s files in the disk cache, which can take %s"
                .formatted(need.blocks(), blocksObtainable());
    return lack
        + " while running warmup jobs protect their files from eviction: wait until they end, cancel one ('curvefs"
        + " warmup list' shows your jobs, and root sees all), warm less data, or continue with"
        + " --force";
  }

  private String noCapacityMessage() {
    return switch (tier) {
      case DISK ->
          "the disk cache has no usable space: see the mount's log for errors of its directories";
      case MEMCACHED ->
          "none of the memcached servers responds: check them with 'curvefs cachecluster list'";
    };
  }

  private String tooSmallFor(long needed) {
    return switch (tier) {
      case DISK ->
          ("needs %s, the disk cache can take %s: %s, evict"
                  + " pinned files ('curvefs warmup unpin' removes all pins, including those of"
                  + " deleted files)")
              .formatted(
                  ByteSize.text(needed), ByteSize.text(room.bytesObtainable()), diskAdvice());
      case MEMCACHED ->
          ("needs %s, the memcached servers can take %s: give them more memory or SSD space"
                  + " or add servers")
              .formatted(ByteSize.text(needed), ByteSize.text(room.bytesObtainable()));
    };
  }

  private String diskAdvice() {
    if (room.shortDisks().isEmpty()) {
      return "mount with a larger cache_size";
    }
    return room.shortDisks().stream()
            .map(
                disk ->
                    "the disk of %s has %s of free space above cache_free"
                        .formatted(disk.directory(), ByteSize.text(disk.spareBytes())))
            .collect(Collectors.joining(", "))
        + "; free some space, mount with a smaller cache_free or another cache_dir";
  }

  private String tooFewBlocksFor(WarmupSpaceEstimate need) {
    return ("needs %s files in the disk cache, which can take %s (with -o passthrough, a file"
            + " of 1 MiB or more counts as at least %s): mount with a larger cache_files, evict"
            + " pinned files")
        .formatted(
            need.blocks(),
            blocksObtainable(),
            FileContentVersionId.blocksOf(FileContentVersionId.BYTES_MIN));
  }
}
