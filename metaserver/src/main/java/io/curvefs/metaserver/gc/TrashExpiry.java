package io.curvefs.metaserver.gc;

import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.group.LeaderState;
import io.curvefs.metaserver.group.MetadataRaftGroup;
import io.curvefs.metaserver.space.VolumePool;
import io.curvefs.metaserver.state.NamespaceRows;
import io.curvefs.metaserver.state.TransactionLocks;
import io.curvefs.metaserver.state.TrashRowReader;
import io.curvefs.metaserver.state.VolumeFileSearch;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.store.UnownedBucketMarker;
import io.curvefs.metaserver.transaction.GroupLeaderClient;
import io.curvefs.proto.Effect;
import io.curvefs.proto.EmptyTrash;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.Mutation;
import io.curvefs.runtime.time.ClockJumpFilter;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.slice.PendingWrites;
import io.curvefs.space.VolumeLayout;
import java.time.Duration;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.LongSupplier;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * Purges trash items whose retention period has ended, and purges the oldest files early when only
 * their blocks can satisfy an allocation. Purged items become orphans, which {@link
 * OrphanReclaimer} removes as usual. Single-threaded.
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

  private final Scheduler scheduler;
  private final GroupLeaderClient groups;
  private final ClockJumpFilter clock;
  private final LongSupplier nanoTime;
  private final Map<SearchKey, SpaceSearch> searches = new HashMap<>();
  private final Map<BarrierKey, UploadBarrier> barriers = new HashMap<>();
  private final QueueScanner queues;

  private record BarrierKey(RaftGroupId group, int fileSystem) {}

  private record SearchKey(RaftGroupId group, int fileSystem, String poolSet) {}

  /**
   * The latest search for blocks.
   *
   * @param pool the pool named in the allocation request
   * @param last the position reached without finding enough blocks, or null if the search has ended
   */
  private record SpaceSearch(
      long nanos, VolumePool pool, TrashRowReader.@Nullable TrashedInode last) {}

  TrashExpiry(
      Scheduler scheduler, GroupLeaderClient groups, ClockJumpFilter clock, LongSupplier nanoTime) {
    this.scheduler = scheduler;
    this.groups = groups;
    this.queues = new QueueScanner(nanoTime, scheduler::threadCpuNanos);
    this.clock = clock;
    this.nanoTime = nanoTime;
  }

  /**
   * Purges a batch of expired items of one file system in one group. The first item that must wait
   * for uploads ends the batch.
   *
   * @return whether more work may remain
   */
  boolean expire(MetadataRaftGroup group, LeaderState leadership, FileSystem fileSystem)
      throws ErrorCodeException {
    UnownedBucketMarker unowned = UnownedBucketMarker.of(fileSystem);
    if (unowned != null && unowned.reason() == UnownedBucketMarker.Reason.LOADING) {
      return false; // the marks that hold its trash may not be loaded yet
    }
    long now = clock.earliestMillis();
    long until = now - 1000L * fileSystem.getTrashSeconds();
    int id = fileSystem.getId();
    boolean more = expire(group, leadership, fileSystem, RowKeys.trashedTimes(id), until, now);
    return expire(group, leadership, fileSystem, RowKeys.trashDeadlines(id), now, now) || more;
  }

  /** Purges the items of an index whose time in that index is {@code until} or earlier. */
  private boolean expire(
      MetadataRaftGroup group,
      LeaderState leadership,
      FileSystem fileSystem,
      byte[] index,
      long until,
      long now)
      throws ErrorCodeException {
    QueueScanner.QueuePage oldest = queues.next(group.id(), group.rows(), index, INODES_PER_STEP);
    EmptyTrash.Builder empty = EmptyTrash.newBuilder();
    int skipped = 0;
    for (RowView.Row row : oldest.rows()) {
      long time = RowKeys.timeOfTrashed(row.key());
      InodeId inode = new InodeId(RowKeys.inodeOfTrashed(row.key()));
      UploadBarrier.Verdict verdict =
          time > until ? UploadBarrier.Verdict.WAIT : check(group, fileSystem, inode, now);
      if (verdict == UploadBarrier.Verdict.WAIT) {
        break;
      }
      if (verdict == UploadBarrier.Verdict.SKIP) {
        skipped++;
        continue;
      }
      add(empty, group, fileSystem, inode);
      empty.setUntil(time); // spares an item that is restored and removed again meanwhile
    }
    propose(group, leadership, fileSystem, empty);
    oldest.skipped(skipped);
    boolean more = empty.getInodesCount() + skipped == INODES_PER_STEP;
    if (more) {
      oldest.resumeAt(INODES_PER_STEP);
    }
    return more;
  }

  /** Decides whether write-back still needs an item. */
  private UploadBarrier.Verdict check(
      MetadataRaftGroup group, FileSystem fileSystem, InodeId id, long now) {
    long limitMillis = PendingWrites.limitMillis(fileSystem, now);
    Inode item = new NamespaceRows(group.rows(), fileSystem.getId()).inode(id);
    if (item == null || item.getTrashed().getIndex() == 0 || limitMillis == 0) {
      return UploadBarrier.Verdict.PURGE;
    }
    UploadBarrier barrier =
        barriers.compute(
            new BarrierKey(group.id(), fileSystem.getId()),
            (key, known) ->
                known != null && known.isValidFor(fileSystem)
                    ? known
                    : new UploadBarrier(scheduler, groups, nanoTime, fileSystem));
    return barrier.check(item, group.rows(), now, limitMillis);
  }

  /**
   * Purges files early if allocations have requested their blocks. Requests for different volumes
   * of a pool set are served in turn, because a purge for one usually helps the others.
   */
  void purgeForSpace(MetadataRaftGroup group, LeaderState leadership, FileSystem fileSystem)
      throws ErrorCodeException {
    Map<String, List<Map.Entry<VolumePool, Integer>>> wants =
        leadership.space().drainTrashPurgeRequests(fileSystem.getId()).entrySet().stream()
            .collect(Collectors.groupingBy(want -> want.getKey().poolSet()));
    for (Map.Entry<String, List<Map.Entry<VolumePool, Integer>>> some : wants.entrySet()) {
      SearchKey searchKey = new SearchKey(group.id(), fileSystem.getId(), some.getKey());
      SpaceSearch before = searches.get(searchKey);
      long now = nanoTime.getAsLong();
      if (before == null || before.last != null || now - before.nanos >= PAUSE.toNanos()) {
        Map.Entry<VolumePool, Integer> want = next(some.getValue(), before);
        VolumePool pool = want.getKey();
        TrashRowReader.TrashedInode last =
            before != null && before.pool.equals(pool) ? before.last : null;
        int wanted = want.getValue();
        searches.put(
            searchKey,
            new SpaceSearch(
                now, pool, purgeForSpace(group, leadership, fileSystem, pool, wanted, last)));
      }
    }
  }

  /** Continues an unfinished search. Otherwise picks another pool's request, the largest first. */
  private static Map.Entry<VolumePool, Integer> next(
      List<Map.Entry<VolumePool, Integer>> wants, @Nullable SpaceSearch before) {
    Comparator<Map.Entry<VolumePool, Integer>> byTurn =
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
  private TrashRowReader.@Nullable TrashedInode purgeForSpace(
      MetadataRaftGroup group,
      LeaderState leadership,
      FileSystem fileSystem,
      VolumePool pool,
      int wanted,
      TrashRowReader.@Nullable TrashedInode after)
      throws ErrorCodeException {
    TrashRowReader trash = new TrashRowReader(group.rows(), fileSystem.getId());
    NamespaceRows namespace = new NamespaceRows(group.rows(), fileSystem.getId());
    VolumeFileSearch search =
        new VolumeFileSearch(namespace, pool.volumes()::includes, Long.MAX_VALUE);
    long blocks = Math.max(wanted, BLOCKS_MIN);
    long missing = Math.max(blocks * VolumeLayout.BLOCK_BYTES, trash.bytes(pool.poolSet()) / SHARE);
    TrashRowReader.TrashedInode last = after;
    for (int steps = 0; steps < STEPS_MAX && missing > 0; steps++) {
      EmptyTrash.Builder empty = EmptyTrash.newBuilder().setUntil(clock.latestMillis());
      List<TrashRowReader.TrashedInode> some = trash.byAge(last, INODES_PER_STEP);
      for (TrashRowReader.TrashedInode aged : some) {
        last = aged;
        Inode inode = namespace.inode(aged.inode());
        if (missing > 0
            && inode != null
            && hasBlocksOf(inode, pool)
            && search.mayHaveBlocks(aged.inode())) {
          // The item may have been stamped while the clock was ahead.
          empty.setUntil(Math.max(empty.getUntil(), inode.getTrashed().getTime()));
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
  private static boolean hasBlocksOf(Inode inode, VolumePool pool) {
    return inode.getType() == FileType.REGULAR
        && inode.getAllocated() > 0
        && TrashRowReader.poolSet(inode).equals(pool.poolSet());
  }

  /** Adds an inode unless it is locked by a restore, which would block the whole entry. */
  private static void add(
      EmptyTrash.Builder empty, MetadataRaftGroup group, FileSystem fileSystem, InodeId inode) {
    if (!TransactionLocks.isHeld(group.rows(), RowKeys.inode(fileSystem.getId(), inode.value()))) {
      empty.addInodes(inode.value());
    }
  }

  private static void propose(
      MetadataRaftGroup group,
      LeaderState leadership,
      FileSystem fileSystem,
      EmptyTrash.Builder empty)
      throws ErrorCodeException {
    BlockingProposer.proposeYielding(
        group,
        leadership,
        empty.getInodesCount(),
        (from, to) ->
            LogEntry.newBuilder()
                .setMutation(
                    Mutation.newBuilder()
                        .setFileSystem(fileSystem.getId())
                        .addEffects(
                            Effect.newBuilder()
                                .setEmptyTrash(
                                    EmptyTrash.newBuilder()
                                        .setUntil(empty.getUntil())
                                        .addAllInodes(empty.getInodesList().subList(from, to))))));
  }
}
