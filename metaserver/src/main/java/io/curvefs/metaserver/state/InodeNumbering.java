package io.curvefs.metaserver.state;

import io.curvefs.id.InodeId;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.Effect;
import io.curvefs.proto.Partition;
import io.curvefs.proto.PreparedTransaction;

/**
 * Chooses where a partition's inode numbers continue: above its {@link InodeId#baseOf base}, and
 * further on after a restore, rebuild or load. Kernels, caches and journals may then still hold the
 * numbers of a lost history, whose counters are unknown.
 *
 * <p>The first new number skips all that the partition can have assigned since its state was saved.
 * It then advances to a position that only the clock determines, modulo {@link #PERIOD}. Histories
 * that know nothing of each other, such as two restores of one backup, are therefore as far apart
 * as the earlier one can have counted.
 *
 * <p>Both steps assume correct clocks and at most {@link #PER_SECOND} new inodes per second on
 * average. Two histories that begin over 36 hours apart may meet by chance, with a probability of
 * their number of inodes in the partition divided by {@link #PERIOD}. Each step takes at most an
 * eighth of the remaining numbers.
 *
 * <p>The positions of the partitions are spread over the period as their bases are over 2^32. That
 * makes equal low halves unlikely, but cannot exclude them: a skip is wider than the gap between
 * two bases, and a number that is never reused matters more.
 */
public final class InodeNumbering {
  private static final long PER_SECOND = 1 << 14;
  private static final long PERIOD = 1L << 31;
  private static final long PARTITION_SIZE = 1L << InodeId.PARTITION_SHIFT;

  /** Covers the difference between the clocks of two metaservers. */
  private static final int SKEW_SECONDS = 60;

  private InodeNumbering() {}

  /**
   * Records in all partitions of a group that their later history is lost. The numbers are skipped
   * only at the next allocation, because each server restores the same rows at another time.
   *
   * @param savedSeconds when the rows were current, or earlier; see {@code WallClock.idSeconds}
   */
  public static void markRolledBack(WriteSet rows, int savedSeconds) {
    rows.forEachRow(
        RowKeys.prepared(), row -> countPrepared(rows, row.parse(PreparedTransaction.parser())));
    rows.forEachRow(
        RowKeys.partitions(),
        row -> {
          Partition partition = row.parse(Partition.parser());
          if (!isRolledBack(partition)) {
            rows.put(
                row.key(),
                partition.toBuilder()
                    .setRolledBackInode(partition.getNextInode())
                    .setRolledBackSeconds(savedSeconds));
          }
        });
  }

  /** Keeps the commit of a prepared inode from looking like the first allocation. */
  private static void countPrepared(WriteSet rows, PreparedTransaction prepared) {
    for (Effect effect : prepared.getEffectsList()) {
      if (effect.hasInsertInode()) {
        InodeId id = new InodeId(effect.getInsertInode().getInode().getId());
        byte[] key = RowKeys.partition(prepared.getFileSystem(), id.partition());
        Partition partition = rows.get(key, Partition.parser());
        if (partition != null && partition.getNextInode() <= id.value()) {
          rows.put(key, partition.toBuilder().setNextInode(id.value() + 1));
        }
      }
    }
  }

  private static boolean isRolledBack(Partition partition) {
    return partition.getRolledBackInode() == partition.getNextInode();
  }

  /**
   * Returns the number of a partition's next inode.
   *
   * @param hasEarlierHistory see {@code FileSystem.has_earlier_history}
   * @param now see {@code WallClock.idSeconds}
   */
  public static long next(Partition partition, boolean hasEarlierHistory, int now) {
    long stored = partition.getNextInode();
    int index = (int) (stored >>> InodeId.PARTITION_SHIFT);
    long base = InodeId.baseOf(index);
    long next = Math.max(stored, base + 1); // a lost history may have moved to the base too
    long stepMax = Math.max(1, Math.floorMod(-next, PARTITION_SIZE) / 8);
    boolean isUnused = stored % PARTITION_SIZE == 1 || stored == InodeId.ROOT.value() + 1;
    if (isUnused && hasEarlierHistory) {
      next += stepMax;
    } else if (isRolledBack(partition)) {
      long lostSeconds = Math.max(0L, now - partition.getRolledBackSeconds()) + SKEW_SECONDS;
      next += Math.min(stepMax, lostSeconds * PER_SECOND);
    } else {
      // After a skip that ended below the base, the numbers there may be those of a lost history.
      return hasEarlierHistory ? stored : next;
    }
    long period = Math.min(PERIOD, Long.highestOneBit(stepMax));
    long spread = (base % PARTITION_SIZE * period) >>> Integer.SIZE;
    return next + Math.floorMod(now * PER_SECOND + spread - next, period);
  }
}
