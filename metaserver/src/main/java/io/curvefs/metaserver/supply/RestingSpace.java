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
 * Whether blocks of a raft group come free soon that help who needs some of a pool. It is full only
 * when there are none of any kind, in no group.
 */
public final class RestingSpace {
  /** Of those that are looked at: this is asked while the volumes are full. */
  private static final int FILES_MAX = 1000;

  private static final int PREPARED_MAX = 1000;
  private static final int EXTENTS_MAX = 20_000;

  private final View rows;
  private final OpenTable opens;
  private final Pool pool;

  /** Block groups of the pool. */
  private final List<SpaceRows.Held> held;

  private final BlockSearch blocks;

  /** What other questions have cost must not make it look as if the trash could help. */
  private final BlockSearch blocksInTrash;

  /**
   * @param rows of one moment: on its way to be free a block goes from table to table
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
   * Whether so many are free in the rows. Who deals them out hears of it a moment later, and those
   * of a block group that is going back can be had again.
   */
  public boolean hasFree(int blocks) {
    return held.stream()
            .mapToLong(one -> (long) one.group().getBlocks() - one.group().getUsed())
            .sum()
        >= blocks;
  }

  /** Whether some of deleted data do. */
  public boolean isThere() {
    return held.stream().anyMatch(one -> one.group().getQuarantined() > 0)
        || mayHaveSome(Keys.garbage(pool.fileSystem()))
        || mayHaveSome(Keys.cutFiles(pool.fileSystem()))
        || isRemovalPrepared()
        || isOrphanEnding();
  }

  /** Whether some of these files have blocks of the pool; or there are too many to know. */
  private boolean mayHaveSome(byte[] files) {
    List<View.Row> some = rows.scan(files, null, FILES_MAX);
    return some.size() == FILES_MAX
        || some.stream().anyMatch(file -> blocks.mayFind(new InodeId(Keys.inodeOf(file.key()))));
  }

  /**
   * Whether a file here may have lost its last name in another raft group: whoever removed it has
   * been answered already.
   */
  private boolean isRemovalPrepared() {
    return rows.scan(Keys.prepared(), null, PREPARED_MAX).stream()
        .map(row -> View.parse(row.value(), PreparedTransaction.parser()))
        .filter(part -> part.getFileSystem() == pool.fileSystem())
        .flatMap(part -> part.getEffectsList().stream())
        .filter(effect -> effect.getChangeLinks().getDelta() < 0)
        .anyMatch(effect -> blocks.mayFind(new InodeId(effect.getChangeLinks().getInode())));
  }

  /** Whether clients have reserved some: they give back what they do not need. */
  public boolean isReserved() {
    return held.stream().anyMatch(one -> one.ofSessions() > 0);
  }

  /**
   * Whether files in the trash of this raft group have some. They stay there until {@link
   * io.curvefs.metaserver.space.FreeSpace#wantOfTrash}.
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
   * Whether some file without a name is held open by nobody, as far as is known: soon after the
   * leader has changed it may turn out to be, and who writes asks again.
   */
  private boolean isOrphanEnding() {
    return orphans()
        .filter(inode -> !opens.isOpen(new OpenTable.File(pool.fileSystem(), inode)))
        .anyMatch(blocks::mayFind);
  }

  /** Whether there are files without a name: their blocks come free when nobody has them open. */
  public boolean isHeldOpen() {
    return orphans().anyMatch(blocks::mayFind);
  }

  private Stream<InodeId> orphans() {
    return rows.scan(Keys.orphans(pool.fileSystem()), null, FILES_MAX).stream()
        .map(orphan -> new InodeId(Keys.inodeOf(orphan.key())));
  }
}
