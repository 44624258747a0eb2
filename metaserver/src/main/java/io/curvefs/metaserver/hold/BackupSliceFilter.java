package io.curvefs.metaserver.hold;

import io.curvefs.id.RaftGroupId;
import io.curvefs.id.SliceId;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView.Row;
import io.curvefs.proto.BackupReferences;
import io.curvefs.proto.BlockExtent;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.Extent;
import io.curvefs.proto.GroupIndex;
import io.curvefs.space.BlockSpans;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/**
 * Tests whether a backup may refer to a slice, without false negatives. Each writer's slice ids
 * ascend, so the highest referenced one separates the backup's slices from those written later.
 * Also collects the volume blocks of the backup. Not thread-safe.
 */
public final class BackupSliceFilter {
  /** About 100 KiB in the coordinator's log. */
  private static final int SPANS_MAX = 1 << 14;

  private static final int SPANS_COLLECTED_MAX = 1 << 19;

  private List<BlockSpans.Span> blocks = new ArrayList<>();
  private final int nextSession;
  private final Map<Long, Long> highestByWriter = new TreeMap<>();
  private final Map<Integer, Long> appliedByGroup = new TreeMap<>();

  /** Creates a filter that includes only the slices of sessions that have ended. */
  public BackupSliceFilter(int nextSession, List<Integer> liveSessions) {
    this.nextSession = nextSession;
    for (int session : liveSessions) {
      highestByWriter.put(writerOf(session), writerOf(session));
    }
  }

  public BackupSliceFilter(BackupReferences stored) {
    this.nextSession = stored.getNextSession();
    for (long slice : stored.getHighestSlicesList()) {
      highestByWriter.put(new SliceId(slice).writer(), slice);
    }
    for (GroupIndex applied : stored.getAppliedList()) {
      appliedByGroup.put(applied.getGroup(), applied.getIndex());
    }
  }

  private static long writerOf(int session) {
    return (long) session << Integer.SIZE;
  }

  /** Adds a chunk row of the backup, or the row with a group's applied index. */
  public void observe(int group, Row row) {
    if (Arrays.equals(row.key(), RowKeys.appliedIndex())) {
      appliedByGroup.put(group, ByteBuffer.wrap(row.value()).getLong());
    } else {
      Chunk chunk = row.parse(Chunk.parser());
      chunk.getExtentsList().forEach(this::add);
      chunk.getBlocksList().forEach(this::add);
    }
  }

  private void add(BlockExtent extent) {
    blocks.add(new BlockSpans.Span(extent.getAddress(), extent.getAddress() + extent.getCount()));
    if (blocks.size() == SPANS_COLLECTED_MAX) {
      blocks = new ArrayList<>(BlockSpans.of(blocks).coarsened(SPANS_COLLECTED_MAX / 4).spans());
    }
  }

  private void add(Extent extent) {
    if (extent.getSlice() != 0 && !extent.hasImported()) {
      SliceId slice = new SliceId(extent.getSlice());
      if (!mayInclude(slice)) {
        highestByWriter.put(slice.writer(), slice.value());
      }
    }
  }

  public boolean mayInclude(SliceId slice) {
    Long highest = highestByWriter.get(slice.writer());
    return highest == null ? slice.writer() < writerOf(nextSession) : slice.value() <= highest;
  }

  /** Whether the backup is known to include the effects of a log entry. */
  public boolean includesEntry(RaftGroupId group, long logIndex) {
    return logIndex <= appliedByGroup.getOrDefault(group.value(), 0L);
  }

  public BackupReferences toReferences() {
    BackupReferences.Builder stored =
        BackupReferences.newBuilder()
            .setNextSession(nextSession)
            .addAllBlockBounds(BlockSpans.of(blocks).coarsened(SPANS_MAX).toDeltas())
            .addAllHighestSlices(highestByWriter.values());
    appliedByGroup.forEach(
        (group, index) ->
            stored.addApplied(GroupIndex.newBuilder().setGroup(group).setIndex(index)));
    return stored.build();
  }
}
