package io.curvefs.metaserver.supply;

import io.curvefs.id.InodeId;
import io.curvefs.metaserver.session.SessionOpenInodeTracker;
import io.curvefs.metaserver.space.VolumePool;
import io.curvefs.metaserver.state.HolderRows;
import io.curvefs.metaserver.state.NamespaceRows;
import io.curvefs.metaserver.state.SpaceTotals;
import io.curvefs.metaserver.state.TrashRowReader;
import io.curvefs.metaserver.state.VolumeFileSearch;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.proto.PreparedTransaction;
import io.curvefs.space.VolumeNumber;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Reports whether a Raft group will soon free blocks of a pool. A pool is full only when no group
 * has reclaimable blocks of any kind.
 */
public final class ReclaimableSpaceChecker {
  /** Limits the scan, because it runs while the volumes are full. */
  private static final int FILES_MAX = 1000;

  private static final int PREPARED_MAX = 1000;
  private static final int EXTENTS_MAX = 20_000;

  private final RowView rows;
  private final SessionOpenInodeTracker opens;
  private final VolumePool pool;

  private final SpaceTotals held;

  private final VolumeFileSearch blocks;

  /**
   * Has its own search budget, so that the cost of other queries cannot cause a false positive for
   * the trash.
   */
  private final VolumeFileSearch blocksInTrash;

  /**
   * Creates a view of one pool.
   *
   * @param rows a snapshot, because a block moves from table to table while it is being freed
   * @param current the replica's rows, for their totals. Those may be newer than the snapshot,
   *     which misses no block, because they count the last stages of being freed
   */
  public ReclaimableSpaceChecker(
      RowView rows, RowView current, SessionOpenInodeTracker opens, VolumePool pool) {
    this.rows = rows;
    this.opens = opens;
    this.pool = pool;
    Map<SpaceTotals.HeldVolume, SpaceTotals> totals = SpaceTotals.byVolume(current);
    totals
        .keySet()
        .removeIf(
            volume ->
                volume.fileSystem() != pool.fileSystem()
                    || !volume.poolSet().equals(pool.poolSet())
                    || !pool.volumes().includes(volume.number()));
    this.held = totals.values().stream().reduce(SpaceTotals.NONE, SpaceTotals::plus);
    Set<VolumeNumber> volumes =
        totals.keySet().stream().map(SpaceTotals.HeldVolume::number).collect(Collectors.toSet());
    NamespaceRows files = new NamespaceRows(rows, pool.fileSystem());
    this.blocks = new VolumeFileSearch(files, volumes::contains, EXTENTS_MAX);
    this.blocksInTrash = new VolumeFileSearch(files, volumes::contains, EXTENTS_MAX);
  }

  /**
   * Whether the rows show at least this many free blocks. The allocator learns of freed blocks
   * slightly later, and a block group that is being released can be reassigned.
   */
  public boolean hasFree(int blocks) {
    return held.free() >= blocks;
  }

  /** Returns the number of blocks that this group has lent, minus those that it has borrowed. */
  long loanBalance() {
    return held.lent() - held.borrowed();
  }

  /** Whether blocks of deleted data will be freed soon. */
  public boolean hasPendingFrees() {
    return held.hasExpiringQuarantine()
        || mayHaveBlocks(RowKeys.garbage(pool.fileSystem()))
        || mayHaveBlocks(RowKeys.pendingTruncations(pool.fileSystem()))
        || isRemovalPrepared()
        || hasClosedOrphan();
  }

  /**
   * Whether any of these files has blocks in the pool. Also true if there are too many files to
   * check.
   */
  private boolean mayHaveBlocks(byte[] files) {
    List<RowView.Row> some = rows.scan(files, null, FILES_MAX);
    return some.size() == FILES_MAX
        || some.stream()
            .anyMatch(file -> blocks.mayHaveBlocks(new InodeId(RowKeys.inodeOf(file.key()))));
  }

  /**
   * Whether a prepared transaction may remove the last link of a file in this group. The client may
   * already have received the response from the other Raft group.
   */
  private boolean isRemovalPrepared() {
    return rows.scan(RowKeys.prepared(), null, PREPARED_MAX).stream()
        .map(row -> row.parse(PreparedTransaction.parser()))
        .filter(part -> part.getFileSystem() == pool.fileSystem())
        .flatMap(part -> part.getEffectsList().stream())
        .filter(effect -> effect.getChangeLinks().getDelta() < 0)
        .anyMatch(effect -> blocks.mayHaveBlocks(new InodeId(effect.getChangeLinks().getInode())));
  }

  /** Whether clients have reserved blocks. Clients return the blocks that they do not need. */
  public boolean isReserved() {
    return held.reserved() > 0;
  }

  /**
   * Whether files in this Raft group's trash have blocks in the pool. They stay in the trash until
   * {@link io.curvefs.metaserver.space.FreeBlockAllocator#requestTrashPurge} is called.
   */
  boolean isInTrash() {
    TrashRowReader trash = new TrashRowReader(rows, pool.fileSystem());
    if (trash.bytes(pool.poolSet()) == 0) {
      return false;
    }
    List<TrashRowReader.TrashedInode> oldest = trash.byAge(null, FILES_MAX);
    return oldest.size() == FILES_MAX
        || oldest.stream().anyMatch(aged -> blocksInTrash.mayHaveBlocks(aged.inode()));
  }

  /**
   * Whether an orphan with blocks in the pool is not known to be open. Shortly after a leader
   * change it may turn out to be open; the writer then retries.
   */
  private boolean hasClosedOrphan() {
    return orphans()
        .filter(
            inode -> !opens.isOpen(new SessionOpenInodeTracker.FileKey(pool.fileSystem(), inode)))
        .filter(inode -> !HolderRows.hasAbsentHolder(rows, pool.fileSystem(), inode))
        .anyMatch(blocks::mayHaveBlocks);
  }

  /** Whether orphans have blocks in the pool. Those are freed once no client has the file open. */
  public boolean isHeldOpen() {
    return orphans().anyMatch(blocks::mayHaveBlocks);
  }

  private Stream<InodeId> orphans() {
    return rows.scan(RowKeys.orphans(pool.fileSystem()), null, FILES_MAX).stream()
        .map(orphan -> new InodeId(RowKeys.inodeOf(orphan.key())));
  }
}
