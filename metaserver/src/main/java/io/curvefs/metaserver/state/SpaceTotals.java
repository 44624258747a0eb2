package io.curvefs.metaserver.state;

import io.curvefs.metaserver.state.VolumeSpaceRows.HeldBlockGroupRow;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.store.TableSum;
import io.curvefs.space.VolumeNumber;
import java.util.Map;
import java.util.function.Predicate;

/**
 * The number of some block groups that a Raft group holds, and the sums of their {@linkplain
 * HeldBlockGroupRow block counters}.
 *
 * @param reserved the blocks reserved by sessions
 * @param withheld the quarantined blocks that only a write intent keeps
 */
public record SpaceTotals(
    long blockGroups,
    long usable,
    long lent,
    long borrowed,
    long files,
    long reserved,
    long quarantined,
    long withheld) {
  public static final SpaceTotals NONE = new SpaceTotals(0, 0, 0, 0, 0, 0, 0, 0);

  /** A volume of which block groups are held. */
  public record HeldVolume(int fileSystem, String poolSet, VolumeNumber number) {}

  private static final TableSum<HeldVolume, SpaceTotals> BY_VOLUME =
      new TableSum<>() {
        @Override
        public byte[] prefix() {
          return RowKeys.heldBlockGroups();
        }

        @Override
        public void add(Map<HeldVolume, SpaceTotals> totals, RowView.Row row, int sign) {
          HeldBlockGroupRow held = VolumeSpaceRows.held(row);
          HeldVolume volume =
              new HeldVolume(
                  RowKeys.fileSystemOf(row.key()), held.group().getPoolSet(), held.volume());
          totals.put(volume, totals.getOrDefault(volume, NONE).plus(of(held), sign));
          totals.remove(volume, NONE);
        }
      };

  /** See {@link RowView#totals} for the cost. The caller owns the map. */
  public static Map<HeldVolume, SpaceTotals> byVolume(RowView rows) {
    return rows.totals(BY_VOLUME);
  }

  public static SpaceTotals of(RowView rows, Predicate<HeldVolume> volumes) {
    return byVolume(rows).entrySet().stream()
        .filter(volume -> volumes.test(volume.getKey()))
        .map(Map.Entry::getValue)
        .reduce(NONE, SpaceTotals::plus);
  }

  public static SpaceTotals of(RowView rows, int fileSystem) {
    return of(rows, volume -> volume.fileSystem() == fileSystem);
  }

  public static SpaceTotals of(HeldBlockGroupRow held) {
    return new SpaceTotals(
        1,
        held.usableBlocks(),
        held.lent(),
        held.borrowed(),
        held.fileBlocks(),
        held.sessionBlocks(),
        held.group().getQuarantined(),
        held.group().getWithheld());
  }

  public SpaceTotals plus(SpaceTotals other) {
    return plus(other, 1);
  }

  private SpaceTotals plus(SpaceTotals other, int sign) {
    return new SpaceTotals(
        blockGroups + sign * other.blockGroups,
        usable + sign * other.usable,
        lent + sign * other.lent,
        borrowed + sign * other.borrowed,
        files + sign * other.files,
        reserved + sign * other.reserved,
        quarantined + sign * other.quarantined,
        withheld + sign * other.withheld);
  }

  public long free() {
    return usable - files - reserved - quarantined;
  }

  /** Returns the size of the block groups that the coordinator has assigned. */
  public long assigned() {
    return usable + lent - borrowed;
  }

  /** Whether blocks will leave the quarantine in time. */
  public boolean hasExpiringQuarantine() {
    return quarantined > withheld;
  }
}
