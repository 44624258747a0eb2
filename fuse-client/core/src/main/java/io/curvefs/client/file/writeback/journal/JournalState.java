package io.curvefs.client.file.writeback.journal;

import io.curvefs.cache.SliceBlockId;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Extent;
import io.curvefs.proto.JournalTimes;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * The state built by applying journal records in order: the blocks that are not yet committed.
 * Performs no I/O. Not thread-safe.
 */
final class JournalState {
  /** A block and the location of its data in the journal. */
  record StoredBlock(StagedBlock block, long segment, long contentAt, int contentChecksum) {
    StoredBlock with(StagedBlock changed) {
      return new StoredBlock(changed, segment, contentAt, contentChecksum);
    }
  }

  /** The live blocks of one segment. Later segments have higher sequence numbers. */
  private record SegmentUse(int blocks, long lastSequence) {
    SegmentUse plus(SegmentUse other) {
      return new SegmentUse(blocks + other.blocks, Math.max(lastSequence, other.lastSequence));
    }

    @Nullable SegmentUse minusOne() {
      return blocks == 1 ? null : new SegmentUse(blocks - 1, lastSequence);
    }
  }

  private final NavigableMap<Long, StoredBlock> live = new TreeMap<>();
  private final Map<InodeId, NavigableMap<Long, StoredBlock>> byInode = new HashMap<>();
  private final Map<SliceBlockId, Long> byId = new HashMap<>();
  private final Map<Long, SegmentUse> liveBySegment = new HashMap<>();
  private final Map<Long, Integer> liveByWriter = new HashMap<>();
  private long bytes;
  private long extents;

  void add(StoredBlock stored) {
    put(stored);
    extents += stored.block().extents().size();
    bytes += stored.block().id().length();
    liveByWriter.merge(stored.block().writerId(), 1, Integer::sum);
    liveBySegment.merge(
        stored.segment(), new SegmentUse(1, stored.block().sequence()), SegmentUse::plus);
  }

  private void put(StoredBlock stored) {
    StagedBlock block = stored.block();
    live.put(block.sequence(), stored);
    byInode.computeIfAbsent(block.inode(), i -> new TreeMap<>()).put(block.sequence(), stored);
    byId.put(block.id(), block.sequence());
  }

  /** Removes the inode's blocks up to this sequence number, which are no longer needed. */
  void done(InodeId inode, long upTo) {
    NavigableMap<Long, StoredBlock> blocks = byInode.get(inode);
    if (blocks == null) {
      return;
    }
    NavigableMap<Long, StoredBlock> finished = blocks.headMap(upTo, true);
    for (StoredBlock stored : finished.values()) {
      live.remove(stored.block().sequence());
      byId.remove(stored.block().id());
      bytes -= stored.block().id().length();
      extents -= stored.block().extents().size();
      liveByWriter.computeIfPresent(
          stored.block().writerId(), (writer, count) -> count == 1 ? null : count - 1);
      liveBySegment.computeIfPresent(stored.segment(), (segment, use) -> use.minusOne());
    }
    finished.clear();
    if (blocks.isEmpty()) {
      byInode.remove(inode);
    }
  }

  /** Applies the record to the inode's blocks up to its sequence number. */
  void applyMtime(JournalTimes times) {
    NavigableMap<Long, StoredBlock> blocks = byInode.get(new InodeId(times.getInode()));
    if (blocks != null) {
      for (StoredBlock stored : List.copyOf(blocks.headMap(times.getUpTo(), true).values())) {
        put(stored.with(stored.block().with(times)));
      }
    }
  }

  /** Changes a block's id. The number of extents must stay the same. */
  void rename(long sequence, SliceBlockId id, List<Extent> extents) {
    StoredBlock stored = live.get(sequence);
    if (stored != null) {
      byId.remove(stored.block().id());
      put(stored.with(stored.block().withId(id, extents)));
    }
  }

  @Nullable StoredBlock find(SliceBlockId id) {
    Long sequence = byId.get(id);
    return sequence == null ? null : live.get(sequence);
  }

  /** All blocks, oldest first. */
  List<StagedBlock> blocks() {
    return live.values().stream().map(StoredBlock::block).toList();
  }

  @Nullable StagedBlock oldest() {
    return live.isEmpty() ? null : live.firstEntry().getValue().block();
  }

  /**
   * Returns the segments that contain the inode's blocks. It takes one step for each segment, not
   * for each block.
   */
  List<Long> segmentsOf(InodeId inode) {
    NavigableMap<Long, StoredBlock> blocks = byInode.get(inode);
    List<Long> segments = new ArrayList<>();
    Map.Entry<Long, StoredBlock> next = blocks == null ? null : blocks.firstEntry();
    while (blocks != null && next != null) {
      long segment = next.getValue().segment();
      segments.add(segment);
      next = blocks.higherEntry(Objects.requireNonNull(liveBySegment.get(segment)).lastSequence);
    }
    return segments;
  }

  /** Returns the writer ids of all blocks. */
  Set<Long> writers() {
    return liveByWriter.keySet();
  }

  boolean hasBlock(long sequence) {
    return live.containsKey(sequence);
  }

  boolean hasBlocksIn(long segment) {
    return liveBySegment.containsKey(segment);
  }

  int count() {
    return live.size();
  }

  /** Returns the number of extents in all blocks. */
  long extents() {
    return extents;
  }

  int files() {
    return byInode.size();
  }

  /** Returns the data size of all blocks. */
  long bytes() {
    return bytes;
  }
}
