package io.curvefs.client.warmup;

import io.curvefs.cache.PersistentCacheTier;
import io.curvefs.cache.WarmupCacheAccess;
import io.curvefs.client.control.warmup.WarmupJobRequest;
import io.curvefs.client.job.InodeBitmap;
import io.curvefs.client.meta.Attributes;
import java.io.IOException;
import java.util.StringJoiner;

/**
 * Sums the space that a job's files need, counting hard-linked files once, and compares it with the
 * capacity of the tiers. Not thread-safe.
 *
 * <p>The sum is an estimate. It omits the tiers' overhead, and the pending data of concurrent jobs,
 * which may be warming the same files. A file that the set of counted files has no room for counts
 * once per hard link.
 */
final class WarmupCapacityCheck {
  private final WarmupJobRequest request;
  private final WarmupCacheAccess tiers;
  private final InodeBitmap counted;
  private long files;

  /** Only this host's share, because the disks are local. */
  private WarmupSpaceEstimate onDisk = WarmupSpaceEstimate.NOTHING;

  /** All shares, because hosts that split the work use the same servers. */
  private WarmupSpaceEstimate inMemcached = WarmupSpaceEstimate.NOTHING;

  /** Determines how much of the job's data is already held or pinned on disk. */
  @FunctionalInterface
  interface HeldSpaceProbe {
    WarmupSpaceEstimate held() throws IOException, InterruptedException;
  }

  WarmupCapacityCheck(WarmupJobRequest request, WarmupCacheAccess tiers, InodeBitmap counted) {
    this.counted = counted;
    this.request = request;
    this.tiers = tiers;
  }

  /**
   * Adds a file.
   *
   * @param stored its size in bytes, excluding holes
   * @param shared the part of those bytes in this host's share; negative if no chunk of the file is
   *     in it
   */
  void add(Attributes file, long stored, long shared) {
    if (!counted.add(file.id().value())) {
      return;
    }
    inMemcached =
        inMemcached.plus(
            stored, tiers.blocksOf(PersistentCacheTier.MEMCACHED, file.length(), stored));
    if (shared >= 0) {
      files++;
      onDisk = onDisk.plus(shared, tiers.blocksOf(PersistentCacheTier.DISK, file.length(), shared));
    }
  }

  /**
   * Returns why the job would not fit, or an empty string if there is no known problem.
   *
   * @param uid the job's user
   * @param probe called only if its result could change the decision
   */
  String rejectionMessage(WarmupHoldLimiter holds, int uid, HeldSpaceProbe probe)
      throws IOException, InterruptedException {
    StringJoiner why = new StringJoiner("; ");
    for (PersistentCacheTier tier : request.storage().tiers()) {
      TierCapacity room = TierCapacity.of(tier, tiers);
      TierCapacity afterJobs = room;
      if (tier == PersistentCacheTier.DISK) {
        afterJobs = room.without(holds.held());
        room = room.without(holds.revocableFor(uid, room));
      }
      WarmupSpaceEstimate need =
          tier == PersistentCacheTier.DISK ? onDisk.times(residentFraction()) : inMemcached;
      if (tier == PersistentCacheTier.DISK && !room.fits(need) && room.blocksHeld() > 0) {
        // held data needs no additional space
        need = onDisk.minus(probe.held()).times(residentFraction());
      }
      if (!room.fits(need)) {
        why.add(
            afterJobs.fits(need) ? room.heldByJobsMessage(need) : afterJobs.rejectionMessage(need));
      }
    }
    return why.toString();
  }

  /** Returns why the job's optional tier cannot take the files, or else an empty string. */
  String optionalShortage() {
    PersistentCacheTier tier = request.optionalTier();
    if (tier == null || !tiers.exists(tier)) {
      return "";
    }
    TierCapacity room = TierCapacity.of(tier, tiers);
    return room.fits(inMemcached) ? "" : room.shortage(inMemcached);
  }

  /**
   * Returns the average fraction of the files that is cached at once, which is less than 1 with a
   * window.
   */
  private double residentFraction() {
    double ofBytes = (double) request.windowBytes() / onDisk.bytes();
    double ofFiles = (double) OrderedPrefetchWindow.FILES_MAX / files;
    return request.windowBytes() == 0 ? 1 : Math.min(1, Math.min(ofBytes, ofFiles));
  }
}
