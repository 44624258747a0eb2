package io.curvefs.metaserver.state;

import io.curvefs.id.InodeId;
import io.curvefs.metaserver.state.NamespaceRows.IndexedChunk;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.BlockExtent;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FileSpan;
import io.curvefs.proto.Garbage;
import io.curvefs.proto.Inode;
import io.curvefs.proto.PendingTruncation;
import io.curvefs.slice.ChunkLayout;
import io.curvefs.slice.ReferencedObjectSet;
import io.curvefs.slice.VisibleExtents;
import io.curvefs.space.BlockRange;
import io.curvefs.space.VolumeLayout;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Updates the chunk rows of files. Objects removed from a row become garbage, and removed blocks
 * are quarantined, in the same entry, so nothing leaks and nothing is deleted while in use.
 * Invariant: an inode's allocated bytes equal the sum over its rows.
 */
final class ChunkTable {
  /** One past the highest possible chunk index. */
  static final int END = ChunkLayout.chunkCount(ChunkLayout.FILE_BYTES_MAX);

  private static final int ROWS_PER_SCAN = 128;
  private static final byte[] EMPTY_VALUE = new byte[0];

  private final WriteSet rows;
  private final int fileSystem;
  private final InodeRowUpdater inodes;
  private final VolumeSpaceTable space;
  private final long logIndex;
  private final NamespaceRows namespace;

  /** Objects removed from the rows and not yet collected. */
  private ReferencedObjectSet objects = new ReferencedObjectSet();

  /** Whether other files may refer to some of the objects. */
  private boolean areShared;

  private final List<BlockRange> blocks = new ArrayList<>();

  ChunkTable(
      WriteSet rows,
      int fileSystem,
      InodeRowUpdater inodes,
      VolumeSpaceTable space,
      long logIndex) {
    this.rows = rows;
    this.fileSystem = fileSystem;
    this.inodes = inodes;
    this.space = space;
    this.logIndex = logIndex;
    this.namespace = new NamespaceRows(rows, fileSystem);
  }

  /**
   * Returns the file's current chunk. If the row belongs to a pending truncation, frees it first.
   */
  Chunk chunk(Inode.Builder inode, int index) throws StalePlanException {
    Chunk chunk = namespace.chunkRow(new InodeId(inode.getId()), index);
    if (chunk == null) {
      return Chunk.getDefaultInstance();
    }
    if (PendingTruncations.isTruncated(inode.getPendingTruncationsList(), index, chunk)) {
      remove(inode, index, chunk);
      return Chunk.getDefaultInstance();
    }
    return chunk;
  }

  /** Replaces the extents of a chunk. The row gets the written ranges of {@code before}. */
  void putExtents(Inode.Builder inode, int index, Chunk before, List<Extent> extents)
      throws StalePlanException {
    putExtents(
        inode,
        index,
        before,
        Chunk.newBuilder().addAllExtents(extents).setShared(before.getShared()));
  }

  /** Replaces the extents of a chunk with extents of which some are shared with another file. */
  void putShared(Inode.Builder inode, int index, Chunk before, List<Extent> extents)
      throws StalePlanException {
    SharedSliceIndex.recordSharing(rows, fileSystem, logIndex);
    putExtents(inode, index, before, Chunk.newBuilder().addAllExtents(extents).setShared(true));
  }

  private void putExtents(Inode.Builder inode, int index, Chunk before, Chunk.Builder after)
      throws StalePlanException {
    objects.addAll(ReferencedObjectSet.of(before.getExtentsList()));
    objects.removeAll(ReferencedObjectSet.of(after.getExtentsList()));
    put(inode, index, before, after.addAllWrites(before.getWritesList()));
  }

  /**
   * Replaces the blocks of a chunk.
   *
   * @param dropped the blocks removed from the chunk
   */
  void putBlocks(
      Inode.Builder inode,
      int index,
      Chunk before,
      List<BlockExtent> extents,
      List<BlockRange> dropped)
      throws StalePlanException {
    blocks.addAll(dropped);
    put(inode, index, before, before.toBuilder().clearBlocks().addAllBlocks(extents));
  }

  /** Returns a chunk that says that this entry has added blocks to it. */
  Chunk stamped(Chunk chunk) {
    return chunk.toBuilder().setAddedAt(logIndex).build();
  }

  /** Returns the file's current chunks, or null if its rows have too many extents. */
  @Nullable List<IndexedChunk> all(Inode.Builder inode, int extentsMax) {
    List<IndexedChunk> all = new ArrayList<>();
    int extents = 0;
    List<IndexedChunk> some = rowsOf(inode, 0, END);
    while (!some.isEmpty()) {
      for (IndexedChunk row : some) {
        extents += row.chunk().getExtentsCount();
        if (extents > extentsMax) {
          return null;
        }
        if (!PendingTruncations.isTruncated(
            inode.getPendingTruncationsList(), row.index(), row.chunk())) {
          all.add(row);
        }
      }
      some = rowsOf(inode, some.get(some.size() - 1).index() + 1, END);
    }
    return all;
  }

  /**
   * Gives a chunk of objects to another file. It becomes shared, because a snapshot in progress may
   * clone it and would mark only its former file. The group gains no reference, so a concurrent
   * check for clones stays valid.
   */
  void move(Inode.Builder from, Inode.Builder to, IndexedChunk row) throws StalePlanException {
    put(from, row.index(), row.chunk(), Chunk.newBuilder());
    put(
        to,
        row.index(),
        Chunk.getDefaultInstance(),
        Chunk.newBuilder().addAllExtents(row.chunk().getExtentsList()).setShared(true));
  }

  private void remove(Inode.Builder inode, int index, Chunk before) throws StalePlanException {
    objects.addAll(ReferencedObjectSet.of(before.getExtentsList()));
    before.getBlocksList().forEach(extent -> blocks.add(BlockRangeProtoConverter.of(extent)));
    put(inode, index, before, Chunk.newBuilder());
  }

  private void put(Inode.Builder inode, int index, Chunk before, Chunk.Builder after)
      throws StalePlanException {
    byte[] key = RowKeys.chunk(fileSystem, inode.getId(), index);
    if (after.getExtentsCount() + after.getBlocksCount() == 0) {
      rows.delete(key);
    } else {
      // Stamp the row so that a pending truncation does not free it.
      after.setNumber(inode.getPendingTruncationsCount() == 0 ? 0 : logIndex);
      rows.put(key, after);
    }
    if (before.getShared() || after.getShared()) {
      areShared = true;
      SharedSliceIndex.update(rows, fileSystem, inode.getId(), before, after);
    }
    List<FileSpan> preallocated = inode.getExtras().getPreallocatedList();
    if (!preallocated.isEmpty()) {
      long written =
          PreallocatedRanges.backed(preallocated, index, after.build())
              - PreallocatedRanges.backed(preallocated, index, before);
      inode.getExtrasBuilder().setUnwritten(inode.getExtras().getUnwritten() - written);
    }
    inodes.setAllocated(inode, inode.getAllocated() - allocated(before) + allocated(after.build()));
  }

  static long allocated(Chunk chunk) {
    return VisibleExtents.of(chunk.getExtentsList()).allocated()
        + BlockExtentFunctions.blocks(chunk.getBlocksList()) * VolumeLayout.BLOCK_BYTES;
  }

  /**
   * Removes whole chunks from a file. Chunks beyond the limit of one entry are hidden, and freed
   * later by {@link #freeTruncated}.
   *
   * @param extentsMax the entry stops after the chunk that reaches this many extents; 0 for no
   *     limit
   */
  void truncateChunks(Inode.Builder inode, int first, int end, int extentsMax)
      throws StalePlanException {
    boolean hadTruncations = inode.getPendingTruncationsCount() > 0;
    PendingTruncation truncation =
        PendingTruncation.newBuilder().setFirst(first).setEnd(end).setNumber(logIndex).build();
    List<PendingTruncation> all =
        PendingTruncations.with(inode.getPendingTruncationsList(), truncation);
    inode.clearPendingTruncations().addAllPendingTruncations(all);
    free(inode, all.size() - 1, extentsMax == 0 ? Long.MAX_VALUE : extentsMax);
    if (inode.getPendingTruncationsCount() > PendingTruncations.MAX) {
      throw StalePlanException.conflict("too much of the file is still to be freed");
    }
    updateTruncationIndex(inode, hadTruncations);
  }

  /** Frees a batch of a file's truncated chunks. */
  void freeTruncated(Inode.Builder inode, int extentsMax) throws StalePlanException {
    if (inode.getPendingTruncationsCount() > 0) {
      free(inode, 0, extentsMax);
      updateTruncationIndex(inode, true);
    }
  }

  /** Continues one pending truncation, and removes it once its last chunk is freed. */
  private void free(Inode.Builder inode, int which, long extentsMax) throws StalePlanException {
    PendingTruncation truncation = inode.getPendingTruncations(which);
    int next = truncation.getFirst();
    long extents = 0;
    List<IndexedChunk> some = rowsOf(inode, next, truncation.getEnd());
    while (!some.isEmpty()) {
      for (IndexedChunk row : some) {
        if (extents >= extentsMax) {
          inode.setPendingTruncations(which, truncation.toBuilder().setFirst(next));
          return;
        }
        if (PendingTruncations.isTruncated(List.of(truncation), row.index(), row.chunk())) {
          remove(inode, row.index(), row.chunk());
        }
        extents += row.chunk().getExtentsCount() + row.chunk().getBlocksCount();
        next = row.index() + 1;
      }
      some = rowsOf(inode, next, truncation.getEnd());
    }
    inode.removePendingTruncations(which);
  }

  private List<IndexedChunk> rowsOf(Inode.Builder inode, int first, int end) {
    return namespace.chunkRows(new InodeId(inode.getId()), first, ROWS_PER_SCAN).stream()
        .filter(row -> row.index() < end)
        .toList();
  }

  /** Updates the index of files with pending truncations, which a background task finishes. */
  private void updateTruncationIndex(Inode.Builder inode, boolean hadTruncations) {
    boolean hasTruncations = inode.getPendingTruncationsCount() > 0;
    if (hasTruncations && !hadTruncations) {
      rows.put(RowKeys.pendingTruncation(fileSystem, inode.getId()), EMPTY_VALUE);
    } else if (hadTruncations && !hasTruncations) {
      rows.delete(RowKeys.pendingTruncation(fileSystem, inode.getId()));
    }
  }

  /**
   * Records the objects removed from the file since the last call as garbage, and quarantines the
   * removed blocks.
   */
  void collect(long inode) throws StalePlanException {
    if (!objects.isEmpty()) {
      Garbage garbage =
          Garbage.newBuilder().addAllSlices(objects.toSlices()).setShared(areShared).build();
      rows.put(RowKeys.garbage(fileSystem, inode, logIndex), garbage.toByteArray());
      objects = new ReferencedObjectSet();
    }
    if (!blocks.isEmpty()) {
      space.requireFileSystem();
      space.quarantine(blocks);
      blocks.clear();
    }
  }
}
