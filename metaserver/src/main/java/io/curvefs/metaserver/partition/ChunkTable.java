package io.curvefs.metaserver.partition;

import io.curvefs.id.InodeId;
import io.curvefs.metaserver.store.Keys;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.BlockExtent;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.Cut;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FileSpan;
import io.curvefs.proto.Garbage;
import io.curvefs.proto.Inode;
import io.curvefs.slice.BlockSet;
import io.curvefs.slice.Layout;
import io.curvefs.slice.Overlay;
import io.curvefs.space.BlockRange;
import io.curvefs.space.VolumeLayout;
import java.util.ArrayList;
import java.util.List;

/**
 * The chunk rows of files. What leaves them, becomes garbage or enters quarantine in the same
 * entry, so that nothing is forgotten and nothing is deleted while in use. Invariant: the allocated
 * bytes of an inode are the sum over its rows.
 */
final class ChunkTable {
  /** Behind the last chunk that a file can have. */
  static final int END = Layout.chunkCount(Layout.FILE_BYTES_MAX);

  private static final int ROWS_PER_SCAN = 128;
  private static final byte[] NOTHING = new byte[0];

  private final WriteSet rows;
  private final int fileSystem;
  private final InodeTable inodes;
  private final SpaceTable space;
  private final long logIndex;
  private final Namespace namespace;

  /** What has left the rows, and is not collected yet. */
  private BlockSet objects = new BlockSet();

  /** Whether other files may refer to some of the objects. */
  private boolean areShared;

  private final List<BlockRange> blocks = new ArrayList<>();

  ChunkTable(WriteSet rows, int fileSystem, InodeTable inodes, SpaceTable space, long logIndex) {
    this.rows = rows;
    this.fileSystem = fileSystem;
    this.inodes = inodes;
    this.space = space;
    this.logIndex = logIndex;
    this.namespace = new Namespace(rows, fileSystem);
  }

  /** A chunk as the file has it. What was cut off, and is still there, is freed first. */
  Chunk chunk(Inode.Builder inode, int index) throws ConditionFailedException {
    Chunk chunk = namespace.chunkRow(new InodeId(inode.getId()), index);
    if (chunk == null) {
      return Chunk.getDefaultInstance();
    }
    if (Cuts.isCutOff(inode.getCutsList(), index, chunk)) {
      remove(inode, index, chunk);
      return Chunk.getDefaultInstance();
    }
    return chunk;
  }

  /** Gives a chunk other extents. */
  void putExtents(Inode.Builder inode, int index, Chunk before, List<Extent> extents)
      throws ConditionFailedException {
    putExtents(
        inode,
        index,
        before,
        Chunk.newBuilder().addAllExtents(extents).setShared(before.getShared()));
  }

  /** The same when some are another file's too. */
  void putShared(Inode.Builder inode, int index, Chunk before, List<Extent> extents)
      throws ConditionFailedException {
    SharedSlices.taken(rows, fileSystem, logIndex);
    putExtents(inode, index, before, Chunk.newBuilder().addAllExtents(extents).setShared(true));
  }

  private void putExtents(Inode.Builder inode, int index, Chunk before, Chunk.Builder after)
      throws ConditionFailedException {
    objects.addAll(BlockSet.of(before.getExtentsList()));
    objects.removeAll(BlockSet.of(after.getExtentsList()));
    put(inode, index, before, after);
  }

  /**
   * Gives a chunk other blocks.
   *
   * @param dropped those that it has no more
   */
  void putBlocks(
      Inode.Builder inode,
      int index,
      Chunk before,
      List<BlockExtent> extents,
      List<BlockRange> dropped)
      throws ConditionFailedException {
    blocks.addAll(dropped);
    put(inode, index, before, Chunk.newBuilder().addAllBlocks(extents));
  }

  private void remove(Inode.Builder inode, int index, Chunk before)
      throws ConditionFailedException {
    objects.addAll(BlockSet.of(before.getExtentsList()));
    before.getBlocksList().forEach(extent -> blocks.add(BlockRanges.of(extent)));
    put(inode, index, before, Chunk.newBuilder());
  }

  private void put(Inode.Builder inode, int index, Chunk before, Chunk.Builder after)
      throws ConditionFailedException {
    byte[] key = Keys.chunk(fileSystem, inode.getId(), index);
    if (after.getExtentsCount() + after.getBlocksCount() == 0) {
      rows.delete(key);
    } else {
      // A cut that is not freed yet must not take it for one of its own.
      after.setNumber(inode.getCutsCount() == 0 ? 0 : logIndex);
      rows.put(key, after);
    }
    if (before.getShared() || after.getShared()) {
      areShared = true;
      SharedSlices.follow(rows, fileSystem, inode.getId(), before, after);
    }
    List<FileSpan> promised = inode.getExtras().getPromisedList();
    if (!promised.isEmpty()) {
      long written =
          Promises.backed(promised, index, after.build())
              - Promises.backed(promised, index, before);
      inode.getExtrasBuilder().setUnwritten(inode.getExtras().getUnwritten() - written);
    }
    inodes.setAllocated(inode, inode.getAllocated() - allocated(before) + allocated(after.build()));
  }

  private static long allocated(Chunk chunk) {
    return Overlay.of(chunk.getExtentsList()).allocated()
        + BlockMap.blocks(chunk.getBlocksList()) * VolumeLayout.BLOCK_BYTES;
  }

  /**
   * Takes whole chunks out of a file. What is too much for one entry is not seen any more, and
   * freed by {@link #freeCut}.
   *
   * @param extentsMax with the chunk that reaches so many extents this entry ends; 0: all at once
   */
  void cut(Inode.Builder inode, int first, int end, int extentsMax)
      throws ConditionFailedException {
    boolean hadCuts = inode.getCutsCount() > 0;
    Cut cut = Cut.newBuilder().setFirst(first).setEnd(end).setNumber(logIndex).build();
    List<Cut> all = Cuts.with(inode.getCutsList(), cut);
    inode.clearCuts().addAllCuts(all);
    free(inode, all.size() - 1, extentsMax == 0 ? Long.MAX_VALUE : extentsMax);
    if (inode.getCutsCount() > Cuts.MAX) {
      throw ConditionFailedException.conflict("too much of the file is still to be freed");
    }
    noteCuts(inode, hadCuts);
  }

  /** Frees some of what was cut off a file. */
  void freeCut(Inode.Builder inode, int extentsMax) throws ConditionFailedException {
    if (inode.getCutsCount() > 0) {
      free(inode, 0, extentsMax);
      noteCuts(inode, true);
    }
  }

  /** Goes on with one of the cuts; with its last chunk it is gone. */
  private void free(Inode.Builder inode, int which, long extentsMax)
      throws ConditionFailedException {
    Cut cut = inode.getCuts(which);
    int next = cut.getFirst();
    long extents = 0;
    List<Namespace.IndexedChunk> some = rowsOf(inode, next, cut.getEnd());
    while (!some.isEmpty()) {
      for (Namespace.IndexedChunk row : some) {
        if (extents >= extentsMax) {
          inode.setCuts(which, cut.toBuilder().setFirst(next));
          return;
        }
        if (Cuts.isCutOff(List.of(cut), row.index(), row.chunk())) {
          remove(inode, row.index(), row.chunk());
        }
        extents += row.chunk().getExtentsCount() + row.chunk().getBlocksCount();
        next = row.index() + 1;
      }
      some = rowsOf(inode, next, cut.getEnd());
    }
    inode.removeCuts(which);
  }

  private List<Namespace.IndexedChunk> rowsOf(Inode.Builder inode, int first, int end) {
    return namespace.chunkRows(new InodeId(inode.getId()), first, ROWS_PER_SCAN).stream()
        .filter(row -> row.index() < end)
        .toList();
  }

  /** Somebody has to come back to files with cuts. */
  private void noteCuts(Inode.Builder inode, boolean hadCuts) {
    boolean hasCuts = inode.getCutsCount() > 0;
    if (hasCuts && !hadCuts) {
      rows.put(Keys.cutFile(fileSystem, inode.getId()), NOTHING);
    } else if (hadCuts && !hasCuts) {
      rows.delete(Keys.cutFile(fileSystem, inode.getId()));
    }
  }

  /** What has left a file's rows since the last call becomes garbage, or rests. */
  void collect(long inode) throws ConditionFailedException {
    if (!objects.isEmpty()) {
      Garbage garbage =
          Garbage.newBuilder().addAllSlices(objects.toSlices()).setShared(areShared).build();
      rows.put(Keys.garbage(fileSystem, inode, logIndex), garbage.toByteArray());
      objects = new BlockSet();
    }
    if (!blocks.isEmpty()) {
      space.requireFileSystem();
      space.quarantine(blocks);
      blocks.clear();
    }
  }
}
