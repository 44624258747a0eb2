package io.curvefs.metaserver.state;

import io.curvefs.proto.OverwrittenFiles;
import io.curvefs.proto.ReuseRecord;
import io.curvefs.proto.VolumeHistory;
import io.curvefs.space.BlockSpans;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.stream.Stream;

/**
 * Pure functions on the part of a {@linkplain ReuseRecords reuse record} that lists the files which
 * were overwritten in place.
 *
 * <p>Invariant: before a committed byte changes in place, the record lists its file after each
 * backup that has the file, unless that backup contains the write's intent. The list has inode
 * numbers instead of blocks, so a file takes a few bytes however fragmented it is. A full list
 * covers more files, never fewer, and gives up the precision for the newest backup last.
 */
public final class OverwriteRecords {
  private OverwriteRecords() {}

  /** Returns the inode numbers that are listed after a backup, or after a later one. */
  public static BlockSpans since(ReuseRecord record, long backupIndex) {
    return byBackup(record).tailMap(backupIndex, true).values().stream()
        .reduce(OverwriteRecords::union)
        .orElseGet(() -> BlockSpans.of(List.of()));
  }

  /** Returns the inode numbers of the files whose data may be newer than a restored state. */
  public static BlockSpans lostBy(ReuseRecord record, VolumeHistory restored) {
    return since(
        record, Math.min(restored.getOverwritesFrom(), ReuseRecords.forkOf(record, restored)));
  }

  /** Adds files, and leaves at least half of the record's bytes to the released blocks. */
  public static ReuseRecord plus(
      ReuseRecord record, long backupIndex, Collection<Long> inodes, int bytesMax) {
    if (inodes.isEmpty()) {
      return record;
    }
    NavigableMap<Long, BlockSpans> lists = byBackup(record);
    lists.merge(
        backupIndex,
        BlockSpans.of(inodes.stream().map(inode -> new BlockSpans.Span(inode, inode + 1)).toList()),
        OverwriteRecords::union);
    while (with(ReuseRecord.getDefaultInstance(), lists).getSerializedSize() > bytesMax / 2) {
      coarsen(lists);
    }
    return with(record, lists);
  }

  private static void coarsen(NavigableMap<Long, BlockSpans> lists) {
    Map.Entry<Long, BlockSpans> oldest = lists.firstEntry();
    if (lists.size() > 2) {
      lists.remove(oldest.getKey());
      lists.merge(lists.firstKey(), oldest.getValue(), OverwriteRecords::union);
      return;
    }
    Map.Entry<Long, BlockSpans> list =
        oldest.getValue().spans().size() > 1 ? oldest : lists.lastEntry();
    lists.put(list.getKey(), list.getValue().coarsened(list.getValue().spans().size() * 3 / 4));
  }

  /** Moves the overwrites of an abandoned history to its fork, before all backups of the next. */
  static ReuseRecord forked(ReuseRecord record, long fork) {
    NavigableMap<Long, BlockSpans> lists = new TreeMap<>();
    byBackup(record)
        .forEach(
            (after, files) -> lists.merge(Math.min(after, fork), files, OverwriteRecords::union));
    return with(record, lists);
  }

  private static BlockSpans union(BlockSpans some, BlockSpans more) {
    return BlockSpans.of(Stream.concat(some.spans().stream(), more.spans().stream()).toList());
  }

  private static NavigableMap<Long, BlockSpans> byBackup(ReuseRecord record) {
    NavigableMap<Long, BlockSpans> lists = new TreeMap<>();
    for (OverwrittenFiles files : record.getOverwrittenList()) {
      lists.put(files.getAfter(), BlockSpans.fromDeltas(files.getInodeBoundsList()));
    }
    return lists;
  }

  private static ReuseRecord with(ReuseRecord record, Map<Long, BlockSpans> lists) {
    ReuseRecord.Builder next = record.toBuilder().clearOverwritten();
    lists.forEach(
        (after, files) ->
            next.addOverwrittenBuilder().setAfter(after).addAllInodeBounds(files.toDeltas()));
    return next.build();
  }
}
