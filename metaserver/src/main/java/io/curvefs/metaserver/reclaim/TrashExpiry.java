package io.curvefs.metaserver.reclaim;

import io.curvefs.error.RefusedException;
import io.curvefs.id.GroupId;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.group.DataGroup;
import io.curvefs.metaserver.group.Leadership;
import io.curvefs.metaserver.partition.BlockSearch;
import io.curvefs.metaserver.partition.Locks;
import io.curvefs.metaserver.partition.Namespace;
import io.curvefs.metaserver.partition.TrashRows;
import io.curvefs.metaserver.space.Pool;
import io.curvefs.metaserver.store.Keys;
import io.curvefs.proto.Effect;
import io.curvefs.proto.EmptyTrash;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.Mutation;
import io.curvefs.space.VolumeLayout;
import io.curvefs.time.WallClock;
import java.time.Duration;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * Purges trash items whose retention period has ended, and purges the oldest files early when only
 * their blocks can satisfy an allocation. Purged items become orphans, which {@link OrphanReclaim}
 * removes as usual. Single-threaded.
 */
final class TrashExpiry {
  private static final int INODES_PER_STEP = 1000;

  /** Maximum number of batches scanned in one search for blocks. The next search resumes there. */
  private static final int STEPS_MAX = 50;

  /**
   * A purge frees at least this many blocks (1 GiB), and at least 1/{@code SHARE} of the trash.
   * Freed blocks are quarantined before reuse, so small purges would stall a heavy writer
   * repeatedly.
   */
  private static final int BLOCKS_MIN = 8 * VolumeLayout.GROUP_BLOCKS;

  private static final int SHARE = 8;

  /**
   * Pause between purges for space, by the end of which the purged blocks are visibly being freed.
   * (A new leader must assume that all files are open until its sessions have reported.)
   */
  private static final Duration PAUSE = Duration.ofSeconds(10);

  /** A larger difference means that the wall clock was reset. */
  private static final long SET_MILLIS_MIN = TimeUnit.MINUTES.toMillis(1);

  private static final long DOUBT_MILLIS = TimeUnit.DAYS.toMillis(1);

  private final WallClock clock;
  private final LongSupplier nanoTime;
  private final Map<Place, Search> searches = new HashMap<>();

  /** The trusted offset of the wall clock from the monotonic clock. */
  private long believedLead;

  /**
   * The last observed offset. {@code seenSince} is the monotonic time at which it was first
   * observed.
   */
  private long seenLead;

  private long seenSince;

  private record Place(GroupId group, int fileSystem, String poolSet) {}

  /**
   * The latest search for blocks.
   *
   * @param pool the pool named in the allocation request
   * @param last the position reached without finding enough blocks, or null if the search has ended
   */
  private record Search(long nanos, Pool pool, TrashRows.@Nullable Aged last) {}

  /**
   * Creates the task.
   *
   * @param nanoTime the monotonic clock, {@link System#nanoTime} outside of tests
   */
  TrashExpiry(WallClock clock, LongSupplier nanoTime) {
    this.clock = clock;
    this.nanoTime = nanoTime;
    this.seenSince = monotonicMillis();
    this.seenLead = clock.millis() - seenSince;
    this.believedLead = seenLead;
  }

  private long monotonicMillis() {
    return TimeUnit.NANOSECONDS.toMillis(nanoTime.getAsLong());
  }

  /**
   * Returns the trusted wall-clock time. A forward jump is trusted only after a day, so that a
   * wrongly set clock does not empty the trash at once.
   */
  private long believedMillis() {
    long now = monotonicMillis();
    long lead = clock.millis() - now;
    if (Math.abs(lead - seenLead) > SET_MILLIS_MIN) {
      seenSince = now;
      seenLead = lead;
    }
    if (Math.abs(lead - believedLead) <= SET_MILLIS_MIN || now - seenSince > DOUBT_MILLIS) {
      believedLead = lead;
    }
    return Math.min(clock.millis(), now + believedLead);
  }

  /**
   * Purges a batch of expired items of one file system in one group.
   *
   * @return whether more work may remain
   */
  boolean expire(DataGroup group, Leadership leadership, FileSystem fileSystem)
      throws RefusedException {
    long until = believedMillis() - 1000L * fileSystem.getTrashSeconds();
    List<TrashRows.Aged> oldest =
        new TrashRows(group.rows(), fileSystem.getId()).byAge(null, INODES_PER_STEP);
    EmptyTrash.Builder empty = EmptyTrash.newBuilder().setUntil(until);
    oldest.stream()
        .filter(aged -> aged.time() <= until)
        .forEach(aged -> add(empty, group, fileSystem, aged.inode()));
    propose(group, leadership, fileSystem, empty);
    return empty.getInodesCount() == INODES_PER_STEP;
  }

  /**
   * Purges files early if allocations have requested their blocks. Requests for different volumes
   * of a pool set are served in turn, because a purge for one usually helps the others.
   */
  void makeRoom(DataGroup group, Leadership leadership, FileSystem fileSystem)
      throws RefusedException {
    Map<String, List<Map.Entry<Pool, Integer>>> wants =
        leadership.space().takeWantedOfTrash(fileSystem.getId()).entrySet().stream()
            .collect(Collectors.groupingBy(want -> want.getKey().poolSet()));
    for (Map.Entry<String, List<Map.Entry<Pool, Integer>>> some : wants.entrySet()) {
      Place place = new Place(group.id(), fileSystem.getId(), some.getKey());
      Search before = searches.get(place);
      long now = nanoTime.getAsLong();
      if (before == null || before.last != null || now - before.nanos >= PAUSE.toNanos()) {
        Map.Entry<Pool, Integer> want = next(some.getValue(), before);
        Pool pool = want.getKey();
        TrashRows.Aged last = before != null && before.pool.equals(pool) ? before.last : null;
        int wanted = want.getValue();
        searches.put(
            place,
            new Search(now, pool, makeRoom(group, leadership, fileSystem, pool, wanted, last)));
      }
    }
  }

  /** Continues an unfinished search. Otherwise picks another pool's request, the largest first. */
  private static Map.Entry<Pool, Integer> next(
      List<Map.Entry<Pool, Integer>> wants, @Nullable Search before) {
    Comparator<Map.Entry<Pool, Integer>> byTurn =
        Comparator.comparing(
            want -> before != null && want.getKey().equals(before.pool) == (before.last != null));
    return Collections.max(wants, byTurn.thenComparing(Map.Entry.comparingByValue()));
  }

  /**
   * Purges the oldest files that have blocks in the pool.
   *
   * @param after the position at which to resume, or null to start with the oldest
   * @return the position reached, or null if the search has ended
   */
  private TrashRows.@Nullable Aged makeRoom(
      DataGroup group,
      Leadership leadership,
      FileSystem fileSystem,
      Pool pool,
      int wanted,
      TrashRows.@Nullable Aged after)
      throws RefusedException {
    TrashRows trash = new TrashRows(group.rows(), fileSystem.getId());
    Namespace namespace = new Namespace(group.rows(), fileSystem.getId());
    BlockSearch search = new BlockSearch(namespace, pool.volumes()::includes, Long.MAX_VALUE);
    long blocks = Math.max(wanted, BLOCKS_MIN);
    long missing = Math.max(blocks * VolumeLayout.BLOCK_BYTES, trash.bytes(pool.poolSet()) / SHARE);
    TrashRows.Aged last = after;
    for (int steps = 0; steps < STEPS_MAX && missing > 0; steps++) {
      EmptyTrash.Builder empty = EmptyTrash.newBuilder().setUntil(clock.millis());
      List<TrashRows.Aged> some = trash.byAge(last, INODES_PER_STEP);
      for (TrashRows.Aged aged : some) {
        last = aged;
        Inode inode = namespace.inode(aged.inode());
        if (missing > 0
            && inode != null
            && hasBlocksOf(inode, pool)
            && search.mayFind(aged.inode())) {
          add(empty, group, fileSystem, aged.inode());
          missing -= inode.getAllocated();
        }
      }
      propose(group, leadership, fileSystem, empty);
      if (some.size() < INODES_PER_STEP) {
        return null;
      }
    }
    return missing > 0 ? last : null;
  }

  /**
   * Matches only regular files. Directories stay, so that the remaining items can still be found by
   * path.
   */
  private static boolean hasBlocksOf(Inode inode, Pool pool) {
    return inode.getType() == FileType.REGULAR
        && inode.getAllocated() > 0
        && TrashRows.poolSet(inode).equals(pool.poolSet());
  }

  /** Adds an inode unless it is locked by a restore, which would block the whole entry. */
  private static void add(
      EmptyTrash.Builder empty, DataGroup group, FileSystem fileSystem, InodeId inode) {
    if (!Locks.isHeld(group.rows(), Keys.inode(fileSystem.getId(), inode.value()))) {
      empty.addInodes(inode.value());
    }
  }

  private static void propose(
      DataGroup group, Leadership leadership, FileSystem fileSystem, EmptyTrash.Builder empty)
      throws RefusedException {
    if (empty.getInodesCount() > 0) {
      Proposals.propose(
          group,
          leadership,
          LogEntry.newBuilder()
              .setMutation(
                  Mutation.newBuilder()
                      .setFileSystem(fileSystem.getId())
                      .addEffects(Effect.newBuilder().setEmptyTrash(empty))));
    }
  }
}
