package io.curvefs.client.warmup;

import io.curvefs.cache.CacheTier;
import io.curvefs.cache.LastingTiers;
import io.curvefs.client.meta.Attributes;
import java.io.IOException;
import java.util.StringJoiner;

/**
 * Adds up what the files of a job need, each file once however many names it has, and compares it
 * with the room that tiers have. For one thread.
 */
final class RoomCheck {
  private final JobRequest request;
  private final LastingTiers tiers;
  private final InodeSet counted = new InodeSet();
  private long files;

  /** Of this host's share: the disks are its own. */
  private Need onDisk = Need.NOTHING;

  /** Of all, whosever share it is: hosts that share the work share the servers too. */
  private Need inMemcached = Need.NOTHING;

  /** Who looks what of the job's files is held or pinned on disk. */
  @FunctionalInterface
  interface HeldLook {
    Need held() throws IOException, InterruptedException;
  }

  RoomCheck(JobRequest request, LastingTiers tiers) {
    this.request = request;
    this.tiers = tiers;
  }

  /**
   * Adds a file.
   *
   * @param stored its bytes, without holes
   * @param shared of these, bytes in this host's share; below 0: it has none of the file
   */
  void add(Attributes file, long stored, long shared) {
    if (!counted.add(file.id())) {
      return;
    }
    inMemcached =
        inMemcached.plus(stored, tiers.blocksOf(CacheTier.MEMCACHED, file.length(), stored));
    if (shared >= 0) {
      files++;
      onDisk = onDisk.plus(shared, tiers.blocksOf(CacheTier.DISK, file.length(), shared));
    }
  }

  /**
   * Why the job cannot come to a good end; empty: nothing is known against it.
   *
   * @param look is asked only if that may make the difference
   */
  String refusal(HeldLook look) throws IOException, InterruptedException {
    StringJoiner why = new StringJoiner("; ");
    for (CacheTier tier : request.storage().tiers()) {
      Room room = Room.of(tier, tiers);
      Need need = tier == CacheTier.DISK ? onDisk.times(partAtOnce()) : inMemcached;
      if (tier == CacheTier.DISK && !room.takes(need) && room.blocksHeld() > 0) {
        need = onDisk.minus(look.held()).times(partAtOnce()); // what is held needs no more room
      }
      if (!room.takes(need)) {
        why.add(room.refusal(need));
      }
    }
    return why.toString();
  }

  /** Of the files, the part that is there at the same time: within a window, on average. */
  private double partAtOnce() {
    double ofBytes = (double) request.windowBytes() / onDisk.bytes();
    double ofFiles = (double) OrderedWindow.FILES_MAX / files;
    return request.windowBytes() == 0 ? 1 : Math.min(1, Math.min(ofBytes, ofFiles));
  }
}
