package io.curvefs.client.file.volume;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.error.ErrorCodeException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.function.LongSupplier;

/**
 * Blocks of one Raft group that were reserved but will not be committed. A write to them may still
 * be in flight, so they are quarantined before being returned. Thread-safe.
 */
final class ReservedBlockQuarantine {
  private final VolumeMetadataClient meta;
  private final int group;
  private final LongSupplier nanoTime;

  @GuardedBy("this")
  private final List<QuarantinedBlocks> quarantined = new ArrayList<>();

  private record QuarantinedBlocks(ReservedRanges taken, long until) {}

  ReservedBlockQuarantine(VolumeMetadataClient meta, int group, LongSupplier nanoTime) {
    this.meta = meta;
    this.group = group;
    this.nanoTime = nanoTime;
  }

  synchronized void add(ReservedRanges taken, Duration quarantine) {
    quarantined.add(new QuarantinedBlocks(taken, nanoTime.getAsLong() + quarantine.toNanos()));
  }

  /** Returns the blocks whose quarantine has expired to the metaserver. */
  void releaseExpired() {
    List<ReservedRanges> due = new ArrayList<>();
    synchronized (this) {
      long now = nanoTime.getAsLong();
      quarantined.removeIf(one -> meta.hasEnded(one.taken.session()));
      quarantined.removeIf(
          one -> now - one.until > 0 && meta.isCurrent(one.taken.session()) && due.add(one.taken));
    }
    for (ReservedRanges taken : due) {
      try {
        meta.releaseBlocks(group, taken.session(), taken.number(), taken.ranges());
      } catch (ErrorCodeException e) {
        // VolumeMetadataClient.resolveInDoubtRequests retries the request.
      }
    }
  }
}
