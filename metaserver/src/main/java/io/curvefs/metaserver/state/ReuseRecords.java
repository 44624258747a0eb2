package io.curvefs.metaserver.state;

import io.curvefs.proto.ReleasedBlocks;
import io.curvefs.proto.ReuseRecord;
import io.curvefs.proto.VolumeHistory;
import io.curvefs.space.BlockSpans;
import io.curvefs.space.ReuseSlot;
import io.curvefs.space.VolumeLayout;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Pure functions on the record of one Raft group on one volume.
 *
 * <p>Invariant: before a block of a file is discarded or reallocated, the record covers it with at
 * least the log index at which the file lost it. A state that went back to an index has therefore
 * lost no blocks but those with a higher one. A record that is full covers more blocks, never
 * fewer.
 *
 * <p>Log indexes repeat after a restore, and the restored cluster allocates blocks that later
 * backups use. So each restore adds a <em>fork</em>. A state from before that restore counts only
 * up to the fork, and has lost the blocks that it got afterwards.
 */
public final class ReuseRecords {
  /** How many times more room the ranges get that a restore of a backup may need. */
  private static final int BACKUP_WEIGHT = 4;

  private static final int RANGES_MIN = 4;

  private ReuseRecords() {}

  /** See {@link ReleasedBlocks}. */
  public record Released(long block, long count, long freed, long unusedAt) {}

  /** Returns the substitute for a damaged record, in which every earlier state has lost all. */
  public static ReuseRecord unknownBefore(long logIndex, int history) {
    return with(
        ReuseRecord.newBuilder()
            .addAllForks(Collections.nCopies(history, 0L))
            .setMergedUpTo(logIndex),
        List.of(new Released(0, VolumeLayout.BLOCKS_MAX, logIndex, 0)));
  }

  /** Returns the last log index that a restored state shares with all that has run since. */
  public static long forkOf(ReuseRecord record, VolumeHistory restored) {
    return record.getForksList().stream()
        .skip(restored.getHistory())
        .reduce(restored.getRestoredAt(), Math::min);
  }

  /**
   * Whether a cluster that lacked a restored group has used the volume since the group's backup.
   * The group's own record has no fork from that cluster.
   */
  public static boolean hasRunWithout(
      ReuseSlot slot, VolumeHistory restored, List<Integer> firstForkGroups) {
    return restored.getRestoredAt() != 0
        && firstForkGroups.stream()
            .skip(restored.getFirstHistory())
            .anyMatch(groups -> groups != 0 && groups <= slot.index());
  }

  /**
   * Returns the numbers of the blocks that a restored state may have lost. A server that has run
   * from an old disk has repeated log indexes of the lost history. But no file can have a block
   * that was freed after the last one was added, so the exact ranges count from there.
   */
  public static BlockSpans lostBy(ReuseRecord record, VolumeHistory restored) {
    long fork = forkOf(record, restored);
    long earliest =
        restored.hasLastAddedAt()
            ? Math.max(
                restored.getLastAddedAt(), Math.max(record.getMergedUpTo(), restored.getBegunAt()))
            : fork;
    return BlockSpans.of(
        Stream.of(fork, Math.min(fork, earliest))
            .flatMap(index -> releasedAfter(record, index).spans().stream())
            .toList());
  }

  /** Returns the numbers of the blocks that files may have lost after a log index. */
  static BlockSpans releasedAfter(ReuseRecord record, long logIndex) {
    return spans(
        ranges(record).stream()
            .filter(range -> range.unusedAt < logIndex && logIndex < range.freed)
            .toList());
  }

  /** Starts a new history. Its own backups come after all that was released in the others. */
  public static ReuseRecord forked(ReuseRecord record, VolumeHistory restored, int bytesMax) {
    long fork = restored.getFork();
    List<Released> kept =
        ranges(record).stream()
            .filter(range -> range.unusedAt < fork)
            .map(
                range ->
                    new Released(
                        range.block, range.count, Math.min(range.freed, fork + 1), range.unusedAt))
            .toList();
    ReuseRecord.Builder next =
        OverwriteRecords.forked(record, fork).toBuilder()
            .addForks(fork)
            .addAllForkGroups(
                Collections.nCopies(record.getForksCount() - record.getForkGroupsCount(), 0))
            .addForkGroups(restored.getGroups())
            .setMergedUpTo(Math.min(record.getMergedUpTo(), fork + 1));
    return fitted(next, kept, bytesMax);
  }

  public static ReuseRecord plus(ReuseRecord record, Collection<Released> more, int bytesMax) {
    List<Released> all = ranges(record);
    all.addAll(more);
    return fitted(record.toBuilder(), all, bytesMax);
  }

  private static ReuseRecord fitted(ReuseRecord.Builder next, List<Released> all, int bytesMax) {
    next.setGeneration(next.getGeneration() + 1);
    List<Released> ranges = all;
    ReuseRecord record = with(next, ranges);
    while (record.getSerializedSize() > bytesMax && ranges.size() > RANGES_MIN) {
      Set<Released> before = new HashSet<>(ranges);
      ranges = coarsened(ranges);
      next.setMergedUpTo(
          ranges.stream()
              .filter(range -> !before.contains(range))
              .mapToLong(Released::freed)
              .reduce(next.getMergedUpTo(), Math::max));
      record = with(next, ranges);
    }
    return record;
  }

  /**
   * Merges the older half of the ranges that have the most common {@code unusedAt}. Keeping those
   * values apart means that temporary files never blur the record for the backup before them.
   */
  private static List<Released> coarsened(List<Released> ranges) {
    Map<Long, List<Released>> byBackup = byBackup(ranges);
    List<Released> largest =
        byBackup.values().stream()
            .filter(some -> some.size() >= RANGES_MIN)
            .max(
                Comparator.comparingInt(
                    some -> some.size() * (some.get(0).unusedAt == 0 ? 1 : BACKUP_WEIGHT)))
            .orElse(null);
    if (largest == null) {
      return olderHalfMerged(ranges);
    }
    byBackup.put(largest.get(0).unusedAt, olderHalfMerged(largest));
    return byBackup.values().stream().flatMap(List::stream).toList();
  }

  private static List<Released> olderHalfMerged(List<Released> ranges) {
    List<Released> byAge =
        ranges.stream().sorted(Comparator.comparingLong(Released::freed)).toList();
    List<Released> older = byAge.subList(0, byAge.size() / 2);
    long unusedAt = older.stream().mapToLong(Released::unusedAt).min().orElseThrow();
    NavigableMap<Long, Released> merged = new TreeMap<>();
    for (BlockSpans.Span span : spans(older).coarsened(older.size() / 2).spans()) {
      merged.put(span.from(), new Released(span.from(), span.to() - span.from(), 0, unusedAt));
    }
    for (Released range : older) {
      Released span = Objects.requireNonNull(merged.floorEntry(range.block)).getValue();
      merged.put(span.block, new Released(span.block, span.count, range.freed, unusedAt));
    }
    return Stream.concat(merged.values().stream(), byAge.stream().skip(older.size())).toList();
  }

  private static BlockSpans spans(List<Released> ranges) {
    return BlockSpans.of(
        ranges.stream().map(one -> new BlockSpans.Span(one.block, one.block + one.count)).toList());
  }

  private static Map<Long, List<Released>> byBackup(List<Released> ranges) {
    return ranges.stream()
        .collect(Collectors.groupingBy(Released::unusedAt, TreeMap::new, Collectors.toList()));
  }

  private static List<Released> ranges(ReuseRecord record) {
    List<Released> ranges = new ArrayList<>();
    for (ReleasedBlocks some : record.getReleasedList()) {
      for (int i = 0; i < some.getBlocksCount(); i++) {
        ranges.add(
            new Released(
                some.getBlocks(i), some.getCounts(i), some.getFreed(i), some.getUnusedAt()));
      }
    }
    return ranges;
  }

  private static ReuseRecord with(ReuseRecord.Builder record, List<Released> ranges) {
    record.clearReleased();
    byBackup(ranges)
        .forEach(
            (unusedAt, some) -> {
              ReleasedBlocks.Builder lists = record.addReleasedBuilder().setUnusedAt(unusedAt);
              some.forEach(
                  one -> lists.addBlocks(one.block).addCounts(one.count).addFreed(one.freed));
            });
    return record.build();
  }
}
