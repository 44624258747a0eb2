package io.curvefs.client.file.cached;

import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.readahead.FileRange;
import io.curvefs.proto.BlockExtent;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.IndexedChunk;
import io.curvefs.proto.Inode;
import io.curvefs.slice.ChunkLayout;
import io.curvefs.slice.PendingWrites;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/**
 * One version of a file on volumes, divided into cache blocks of 4 MiB. A range that is all holes
 * has no block.
 *
 * @param history see {@link #historyOf}
 * @param dataVersion never denotes other committed content of this inode within one history
 */
public record VolumeFileVersion(long inode, long history, long dataVersion, long length) {
  /** The unit of a {@link BlockExtent}. */
  private static final int UNITS_PER_BLOCK = ChunkLayout.BLOCK_BYTES / 4096;

  private static final int BLOCKS_PER_CHUNK = ChunkLayout.CHUNK_BYTES / ChunkLayout.BLOCK_BYTES;

  /** The history between a restore and the first session, which every restore has. */
  public static final long UNKNOWN_HISTORY = PendingWrites.NOT_MOUNTED_YET;

  /** The history after a restore or rebuild by release 0.8 or earlier, which recorded no time. */
  private static final long UNDATED_HISTORY = 1;

  public static VolumeFileVersion of(Inode file, long history) {
    return new VolumeFileVersion(file.getId(), history, file.getDataVersion(), file.getLength());
  }

  /**
   * Returns a number that changes with each restore or rebuild, or 0 if there was none. A restore
   * brings back earlier data versions while the volumes keep the later overwrites, so a block that
   * was cached before it may differ from the volumes.
   */
  public static long historyOf(FileSystem fileSystem) {
    return fileSystem.getHasEarlierHistory()
        ? Math.max(UNDATED_HISTORY, fileSystem.getRestoredMillis())
        : 0;
  }

  /** False from 8 PiB, where the index of a block would overflow. */
  public boolean isCacheable() {
    return length < offsetOf(Integer.MAX_VALUE);
  }

  /** Returns the blocks of a chunk of this version, in order. A chunk in a bucket has none. */
  public List<SliceBlockId> blocksOf(IndexedChunk chunk) {
    if (!isCacheable()) {
      return List.of();
    }
    Map<Integer, List<BlockExtent>> byBlock = new TreeMap<>();
    int chunkStart = chunk.getIndex() * BLOCKS_PER_CHUNK;
    for (BlockExtent extent : chunk.getChunk().getBlocksList()) {
      int first = chunkStart + extent.getChunkBlock() / UNITS_PER_BLOCK;
      int last = chunkStart + (extent.getChunkBlock() + extent.getCount() - 1) / UNITS_PER_BLOCK;
      for (int index = first; index <= last && offsetOf(index) < length; index++) {
        byBlock.computeIfAbsent(index, absent -> new ArrayList<>()).add(extent);
      }
    }
    List<SliceBlockId> blocks = new ArrayList<>();
    byBlock.forEach((index, extents) -> blocks.add(block(index, extents)));
    return blocks;
  }

  /** Returns a block that starts before the end of the file. */
  public SliceBlockId block(int index, List<BlockExtent> extents) {
    return SliceBlockId.of(
        new SliceBlockId.OnVolumes(inode, history, dataVersion, List.copyOf(extents)),
        index,
        (int) rangeOf(index).length());
  }

  /** Returns the file range of a block that starts before the end of the file. */
  public FileRange rangeOf(int index) {
    return new FileRange(
        offsetOf(index), Math.min(ChunkLayout.BLOCK_BYTES, length - offsetOf(index)));
  }

  public static long offsetOf(int index) {
    return (long) index * ChunkLayout.BLOCK_BYTES;
  }

  public static int indexAt(long offset) {
    return Math.toIntExact(offset / ChunkLayout.BLOCK_BYTES);
  }
}
