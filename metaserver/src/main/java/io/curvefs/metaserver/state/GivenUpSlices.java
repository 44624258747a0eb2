package io.curvefs.metaserver.state;

import io.curvefs.id.InodeId;
import io.curvefs.id.SliceId;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.store.SplitKeys;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.ChunkExtents;
import io.curvefs.proto.Effect;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FenceSlices;
import io.curvefs.proto.FencedSlices;
import io.curvefs.proto.Garbage;
import io.curvefs.proto.Inode;
import io.curvefs.proto.Mutation;
import io.curvefs.proto.QueueLeakedObjects;
import io.curvefs.proto.SliceRange;
import io.curvefs.slice.ReferencedObjectSet;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.stream.IntStream;

/**
 * The slices that {@code curvefs gc} has given up in one group, as ranges of ids for each writer.
 * Not thread-safe; it caches rows, so use it for one request.
 *
 * <p>Invariant: once a slice is fenced, a chunk gains a reference to one of its objects only by
 * becoming shared. A fence is never lifted, because a suspended host can return at any time.
 */
public final class GivenUpSlices {
  /** Beyond this many ranges of one writer, the narrowest gaps between them are fenced too. */
  static final int RANGES_MAX = 64;

  private final NamespaceRows namespace;
  private final Map<Long, List<SliceRange>> byWriter = new HashMap<>();

  public GivenUpSlices(NamespaceRows namespace) {
    this.namespace = namespace;
  }

  /** Whether an effect would give a file an object of a fenced slice, other than by cloning. */
  public boolean areCommittedBy(Effect effect) {
    if (effect.hasCommitExtents() && !effect.getCommitExtents().getShared()) {
      long inode = effect.getCommitExtents().getInode();
      for (ChunkExtents chunk : effect.getCommitExtents().getChunksList()) {
        if (areAdded(inode, chunk.getIndex(), chunk.getExtentsList())) {
          return true;
        }
      }
      return false;
    }
    if (effect.hasReplaceExtents()) {
      return areAdded(
          effect.getReplaceExtents().getInode(),
          effect.getReplaceExtents().getIndex(),
          effect.getReplaceExtents().getAfterList());
    }
    return effect.hasInsertEntries()
        && effect.getInsertEntries().getEntriesList().stream()
            .flatMap(entry -> entry.getChunksList().stream())
            .filter(chunk -> !chunk.getChunk().getShared())
            .flatMap(chunk -> chunk.getChunk().getExtentsList().stream())
            .anyMatch(this::isFenced);
  }

  /** A retried commit and a compaction may name objects that the chunk already has. */
  private boolean areAdded(long inode, int index, List<Extent> extents) {
    List<Extent> fenced = new ArrayList<>(extents);
    fenced.removeIf(extent -> !isFenced(extent));
    if (fenced.isEmpty()) {
      return false;
    }
    ReferencedObjectSet added = ReferencedObjectSet.of(fenced);
    Inode file = namespace.inode(new InodeId(inode));
    Chunk chunk = file == null ? null : namespace.chunk(file, index);
    if (chunk != null) {
      added.removeAll(ReferencedObjectSet.of(chunk.getExtentsList()));
    }
    return !added.isEmpty();
  }

  private boolean isFenced(Extent extent) {
    return extent.getSlice() != 0 && !extent.hasImported() && isFenced(extent.getSlice());
  }

  private boolean isFenced(long slice) {
    for (SliceRange range : rangesOf(new SliceId(slice).writer())) {
      if (range.getFirst() <= slice && slice <= range.getLast()) {
        return true;
      }
    }
    return false;
  }

  private List<SliceRange> rangesOf(long writer) {
    return byWriter.computeIfAbsent(
        writer,
        absent -> {
          byte[] key = RowKeys.fencedSlices(namespace.fileSystem(), writer);
          return Objects.requireNonNullElse(
                  namespace.view().get(key, FencedSlices.parser()),
                  FencedSlices.getDefaultInstance())
              .getRangesList();
        });
  }

  static void check(RowView rows, Mutation mutation) throws StalePlanException {
    GivenUpSlices slices = new GivenUpSlices(new NamespaceRows(rows, mutation.getFileSystem()));
    for (Effect effect : mutation.getEffectsList()) {
      if (slices.areCommittedBy(effect)) {
        throw StalePlanException.conflict("gc has given up the data");
      }
    }
  }

  static void fence(WriteSet rows, FenceSlices fence) throws StalePlanException {
    int fileSystem = fence.getFileSystem();
    if (!NamespaceRows.isFileSystemHere(rows, fileSystem)) {
      throw StalePlanException.conflict("the file system is not here");
    }
    GivenUpSlices before = new GivenUpSlices(new NamespaceRows(rows, fileSystem));
    Map<Long, List<SliceRange>> changed = new TreeMap<>();
    for (long slice : fence.getSlicesList()) {
      if (!before.isFenced(slice)) {
        changed
            .computeIfAbsent(
                new SliceId(slice).writer(), writer -> new ArrayList<>(before.rangesOf(writer)))
            .add(SliceRange.newBuilder().setFirst(slice).setLast(slice).build());
      }
    }
    changed.forEach(
        (writer, ranges) -> rows.put(RowKeys.fencedSlices(fileSystem, writer), joined(ranges)));
  }

  /** Sorts ranges that are disjoint or equal, and joins all that no wide gap separates. */
  private static FencedSlices.Builder joined(List<SliceRange> ranges) {
    ranges.sort(Comparator.comparingLong(SliceRange::getFirst));
    long widestClosed =
        IntStream.range(1, ranges.size())
            .mapToObj(i -> ranges.get(i).getFirst() - ranges.get(i - 1).getLast())
            .sorted(Comparator.reverseOrder())
            .skip(RANGES_MAX - 1)
            .findFirst()
            .orElse(1L);
    FencedSlices.Builder row = FencedSlices.newBuilder();
    SliceRange.Builder open = ranges.get(0).toBuilder();
    for (SliceRange next : ranges) {
      if (next.getFirst() - open.getLast() > Math.max(1, widestClosed)) {
        row.addRanges(open.build());
        open = next.toBuilder();
      }
      open.setLast(next.getLast());
    }
    return row.addRanges(open);
  }

  /**
   * Makes fenced objects shared garbage, so that the collector deletes only those that no clone,
   * snapshot or backup needs. The row has the last inode id of one of the group's partitions, so
   * that a split keeps it.
   */
  static void queue(WriteSet rows, QueueLeakedObjects leaked, long logIndex)
      throws StalePlanException {
    int fileSystem = leaked.getFileSystem();
    GivenUpSlices slices = new GivenUpSlices(new NamespaceRows(rows, fileSystem));
    List<RowView.Row> partitions = rows.scan(RowKeys.partitions(fileSystem), null, 1);
    if (partitions.isEmpty()
        || !leaked.getSlicesList().stream().allMatch(slice -> slices.isFenced(slice.getId()))) {
      throw StalePlanException.conflict("the objects are not fenced");
    }
    long nextPartition = SplitKeys.partitionOf(partitions.get(0).key()) + 1L;
    rows.put(
        RowKeys.garbage(fileSystem, (nextPartition << InodeId.PARTITION_SHIFT) - 1, logIndex),
        Garbage.newBuilder().addAllSlices(leaked.getSlicesList()).setShared(true));
  }
}
