package io.curvefs.client.file.volume;

import io.curvefs.client.file.cached.VolumeFileVersion;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.RaftGroupId;
import io.curvefs.proto.FileSystem;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.time.SchedulerLock;
import io.curvefs.slice.FormatVersion;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps the reuse records for the metaservers. After a restore or rebuild, it lets them compare
 * their files with the records, and writes the fork before this process uses any new block.
 * Thread-safe.
 */
final class ReuseRecorder {
  private static final Logger log = LoggerFactory.getLogger(ReuseRecorder.class);

  private final MetaClient meta;
  private final VolumeDevices devices;

  /** The leader lets a session repeat a write at once, so its writes must not overlap. */
  private final Map<RaftGroupId, SchedulerLock> locks = new ConcurrentHashMap<>();

  /** The last state in which each group had finished with its restore. */
  private final Map<RaftGroupId, Settled> settled = new ConcurrentHashMap<>();

  /** The last history in which some group had not. */
  private volatile long witnessed = -1;

  private record Settled(long history, Set<Integer> volumes) {
    boolean isWithin(@Nullable Settled other) {
      return other != null && other.history == history && other.volumes.containsAll(volumes);
    }
  }

  ReuseRecorder(MetaClient meta, VolumeDevices devices) {
    this.meta = meta;
    this.devices = devices;
  }

  private boolean hasRecords() {
    return meta.routing().getFormatVersion() > FormatVersion.PREVIOUS;
  }

  /** Writes what a group's leader has queued. A failure leaves it for the next call. */
  void record(int group) {
    try {
      if (hasRecords()) {
        var unused = run(new RaftGroupId(group), true);
      }
    } catch (IOException e) {
      log.debug("group {}: the reuse records are written later: {}", group, e.getMessage());
    }
  }

  /** Takes one step towards the end of a restore in each group. Costs nothing after that end. */
  void followRestore(boolean mayWrite) {
    var unused = follow(meta.groups(), mayWrite);
  }

  /**
   * Waits until the volumes know of the latest restore. Until then, new data would go unnoticed
   * into the blocks of later backups, also into those of other groups. A restore that ended before
   * this process started needs only the one group.
   */
  void awaitFork(RaftGroupId group) throws ErrorCodeException {
    Deadline deadline = Deadline.in(meta.scheduler(), meta.reads().operationTimeout());
    while (!follow(List.of(group), true)
        || (witnessed == history() && !follow(meta.groups(), true))) {
      if (deadline.hasPassed() || Thread.currentThread().isInterrupted()) {
        throw new ErrorCodeException(
            ErrorCode.BUSY, "the restore is not yet recorded on the volumes");
      }
      meta.scheduler().pause(ReuseExchange.PAUSE);
    }
  }

  private long history() {
    return VolumeFileVersion.historyOf(meta.fileSystem());
  }

  /** Returns whether all these groups have finished with the restore. */
  private boolean follow(List<RaftGroupId> groups, boolean mayWrite) {
    if (history() == 0 || !hasRecords()) {
      return true;
    }
    Settled now = new Settled(history(), workingVolumes());
    boolean areSettled = true;
    for (RaftGroupId group : groups) {
      if (!now.isWithin(settled.get(group))) {
        areSettled &= step(group, now, mayWrite);
      }
    }
    return areSettled;
  }

  private boolean step(RaftGroupId group, Settled now, boolean mayWrite) {
    try {
      if (run(group, mayWrite)) {
        settled.put(group, now);
        return true;
      }
      witnessed = now.history;
    } catch (IOException e) {
      log.debug("group {}: the restore is followed later: {}", group, e.getMessage());
    }
    return false;
  }

  Set<Integer> workingVolumes() {
    Set<Integer> working = new TreeSet<>(devices.reachableVolumes());
    working.removeAll(devices.failedVolumes());
    return working;
  }

  private boolean run(RaftGroupId group, boolean mayWrite) throws IOException {
    FileSystem fileSystem = meta.fileSystem();
    Set<Integer> working = workingVolumes();
    ReuseExchange exchange =
        new ReuseExchange(
            request -> meta.space().syncReuse(group, request, mayWrite),
            fileSystem.getVolumeStorage().getVolumesList().stream()
                .filter(volume -> working.contains(volume.getNumber()))
                .toList(),
            devices::useHeaderArea,
            RegisteredVolumeOpener.quarantineOf(fileSystem),
            meta.scheduler());
    SchedulerLock lock =
        locks.computeIfAbsent(group, absent -> new SchedulerLock(meta.scheduler()));
    lock.lock();
    try {
      return exchange.run();
    } finally {
      lock.unlock();
    }
  }
}
