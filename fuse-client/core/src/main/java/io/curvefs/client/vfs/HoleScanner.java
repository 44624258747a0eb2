package io.curvefs.client.vfs;

import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.BlockExtent;
import io.curvefs.proto.Extent;
import io.curvefs.proto.IndexedChunk;
import io.curvefs.proto.ReadReply;
import io.curvefs.slice.ChunkLayout;
import io.curvefs.slice.VisibleExtents;
import io.curvefs.space.VolumeLayout;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;

/** Finds the data ranges and holes in the committed content of a file. Not thread-safe. */
final class HoleScanner {
  /**
   * Holes are reported in whole blocks, as on local file systems, although object storage tracks
   * them to the byte. GNU tar relies on this: other programs extract wrong data from an archive
   * with unaligned sparse regions.
   */
  private static final long BLOCK_BYTES = VolumeLayout.BLOCK_BYTES;

  private static final int CHUNKS_MIN = 16;

  /** The most chunks that a metaserver returns per request. */
  private static final int CHUNKS_MAX = 1024;

  private final MetaClient meta;
  private final InodeId inode;

  /** The data ranges of the most recently fetched chunks, from start offset to end offset. */
  private final NavigableMap<Long, Long> data = new TreeMap<>();

  private long knownEnd;
  private int chunks = CHUNKS_MIN;
  private long length;
  private long dataVersion;

  /**
   * Fetches the first chunks.
   *
   * @param from the first offset to search; later searches may only move forward
   */
  HoleScanner(MetaClient meta, InodeId inode, long from) throws ErrorCodeException {
    this.meta = meta;
    this.inode = inode;
    fetchChunks(from);
  }

  long dataVersion() {
    return dataVersion;
  }

  long length() {
    return length;
  }

  /**
   * Returns the first data offset at or after {@code offset}, or {@code end} if there is none
   * before that.
   */
  long nextData(long offset, long end) throws ErrorCodeException {
    for (long at = offset; at < Math.min(end, length); at = knownEnd) {
      if (endOfData(at) > at) {
        return at;
      }
      Long next = data.higherKey(at);
      if (next != null) {
        return next < length ? Math.min(next, end) : end;
      }
    }
    return end;
  }

  /**
   * Returns the first offset at or after {@code offset} that is in a hole or past the end of the
   * file, or {@code end} if there is none before that.
   */
  long nextHole(long offset, long end) throws ErrorCodeException {
    long at = offset;
    while (at < Math.min(end, length) && endOfData(at) > at) {
      at = Math.min(endOfData(at), length);
    }
    return Math.min(at, end);
  }

  private long endOfData(long at) throws ErrorCodeException {
    if (at >= knownEnd) {
      fetchChunks(at);
    }
    Map.Entry<Long, Long> range = data.floorEntry(at);
    return range == null ? at : range.getValue();
  }

  private void fetchChunks(long at) throws ErrorCodeException {
    int first = ChunkLayout.chunkIndex(at);
    ReadReply reply = meta.reads().chunks(inode, first, chunks);
    length = reply.getInodes(0).getLength();
    dataVersion = reply.getInodes(0).getDataVersion();
    knownEnd = ((long) first + chunks) * ChunkLayout.CHUNK_BYTES;
    chunks = Math.min(4 * chunks, CHUNKS_MAX);
    data.clear();
    for (IndexedChunk chunk : reply.getChunksList()) {
      long base = (long) chunk.getIndex() * ChunkLayout.CHUNK_BYTES;
      for (Extent range : VisibleExtents.of(chunk.getChunk().getExtentsList()).flattened()) {
        add(base + range.getChunkOffset(), range.getLength());
      }
      for (BlockExtent blocks : chunk.getChunk().getBlocksList()) {
        add(
            base + (long) blocks.getChunkBlock() * VolumeLayout.BLOCK_BYTES,
            (long) blocks.getCount() * VolumeLayout.BLOCK_BYTES);
      }
    }
  }

  /**
   * Adds an extent. Extents arrive in order, so of those that share a block, the last extends
   * furthest.
   */
  private void add(long begin, long bytes) {
    data.put(begin & -BLOCK_BYTES, (begin + bytes + BLOCK_BYTES - 1) & -BLOCK_BYTES);
  }
}
