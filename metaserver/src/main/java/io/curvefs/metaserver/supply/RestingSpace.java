package io.curvefs.metaserver.supply;

import io.curvefs.id.InodeId;
import io.curvefs.metaserver.partition.BlockSearch;
import io.curvefs.metaserver.partition.Namespace;
import io.curvefs.metaserver.partition.SpaceRows;
import io.curvefs.metaserver.partition.TrashRows;
import io.curvefs.metaserver.session.OpenTable;
import io.curvefs.metaserver.space.Pool;
import io.curvefs.metaserver.store.Keys;
import io.curvefs.metaserver.store.View;
import io.curvefs.proto.PreparedTransaction;
import io.curvefs.space.VolumeNumber;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Reports whether a Raft group will soon free blocks of a pool. A pool is full only when no group
 * has reclaimable blocks of any kind.
 */
public final class RestingSpace {
  /** Limits the scan, because it runs while the volumes are full. */
  private static final int FILES_MAX = 1000;

  private static final int PREPARED_MAX = 1000;
  private static final int EXTENTS_MAX = 20_000;

  private final View rows;
  private final OpenTable opens;
  private final Pool pool;

  /** Block groups of the pool. */
  private final List<SpaceRows.Held> held;

  private final BlockSearch blocks;

  /**
   * Has its own search budget, so that the cost of other queries cannot cause a false positive for
   * the trash.
   */
  private final BlockSearch blocksInTrash;

  /**
   * Creates a view of one pool.
   *
   * @param rows a snapshot, because a block moves from table to table while it is being freed
   */
  public RestingSpace(View rows, OpenTable opens, Pool pool) {
    this.rows = rows;
    this.opens = opens;
    this.pool = pool;
    this.held =
        new SpaceRows(rows, pool.fileSystem())
            .heldBlockGroups().stream()
                .filter(
                    one ->
                        one.group().getPoolSet().equals(pool.poolSet())
                            && pool.volumes().includes(one.volume()))
                .toList();
    Set<VolumeNumber> volumes =
        held.stream().map(SpaceRows.Held::volume).collect(Collectors.toSet());
    Namespace files = new Namespace(rows, pool.fileSystem());
    this.blocks = new BlockSearch(files, volumes::contains, EXTENTS_MAX);
    this.blocksInTrash = new BlockSearch(files, volumes::contains, EXTENTS_MAX);
  }

  /**
   * Whether the rows show at least this many free blocks. The allocator learns of freed blocks
   * slightly later, and a block group that is being released can be reassigned.
   */
  public boolean hasFree(int blocks) {
    return held.stream()
            .mapToLong(one -> (long) one.group().getBlocks() - one.group().getUsed())
            .sum()
        >= blocks;
  }

  /** Whether blocks of deleted data will be freed soon. */
  public boolean isThere() {
    return held.stream().anyMatch(one -> one.group().getQuarantined() > 0)
        || mayHaveSome(Keys.garbage(pool.fileSystem()))
        || mayHaveSome(Keys.cutFiles(pool.fileSystem()))
        || isRemovalPrepared()
        || isOrphanEnding();
  }

  /**
   * Whether any of these files has blocks in the pool. Also true if there are too many files to
   * check.
   */
  private boolean mayHaveSome(byte[] files) {
    List<View.Row> some = rows.scan(files, null, FILES_MAX);
    return some.size() == FILES_MAX
        || some.stream().anyMatch(file -> blocks.mayFind(new InodeId(Keys.inodeOf(file.key()))));
  }

  /**
   * Whether a prepared transaction may remove the last link of a file in this group. The client may
   * already have received the response from the other Raft group.
   */
  private boolean isRemovalPrepared() {
    return rows.scan(Keys.prepared(), null, PREPARED_MAX).stream()
        .map(row -> View.parse(row.value(), PreparedTransaction.parser()))
        .filter(part -> part.getFileSystem() == pool.fileSystem())
        .flatMap(part -> part.getEffectsList().stream())
        .filter(effect -> effect.getChangeLinks().getDelta() < 0)
        .anyMatch(effect -> blocks.mayFind(new InodeId(effect.getChangeLinks().getInode())));
  }

  /** Whether clients have reserved blocks. Clients return the blocks that they do not need. */
  public boolean isReserved() {
    return held.stream().anyMatch(one -> one.ofSessions() > 0);
  }

  /**
   * Whether files in this Raft group's trash have blocks in the pool. They stay in the trash until
   * {@link io.curvefs.metaserver.space.FreeSpace#wantOfTrash} is called.
   */
  boolean isInTrash() {
    TrashRows trash = new TrashRows(rows, pool.fileSystem());
    if (trash.bytes(pool.poolSet()) == 0) {
      return false;
    }
    List<TrashRows.Aged> oldest = trash.byAge(null, FILES_MAX);
    return oldest.size() == FILES_MAX
        || oldest.stream().anyMatch(aged -> blocksInTrash.mayFind(aged.inode()));
  }

  /**
   * Whether an orphan with blocks in the pool is not known to be open. Shortly after a leader
   * change it may turn out to be open; the writer then retries.
   */
  private boolean isOrphanEnding() {
    return orphans()
        .filter(inode -> !opens.isOpen(new OpenTable.File(pool.fileSystem(), inode)))
        .anyMatch(blocks::mayFind);
  }

  /** Whether orphans have blocks in the pool. Those are freed once no client has the file open. */
  public boolean isHeldOpen() {
    return orphans().anyMatch(blocks::mayFind);
  }

  private Stream<InodeId> orphans() {
    return rows.scan(Keys.orphans(pool.fileSystem()), null, FILES_MAX).stream()
        .map(orphan -> new InodeId(Keys.inodeOf(orphan.key())));
  }
}
