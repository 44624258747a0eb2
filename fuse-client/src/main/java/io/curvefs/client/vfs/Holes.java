package io.curvefs.client.vfs;

import io.curvefs.client.meta.NamespaceClient;
import io.curvefs.error.RefusedException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.BlockExtent;
import io.curvefs.proto.Extent;
import io.curvefs.proto.IndexedChunk;
import io.curvefs.proto.ReadReply;
import io.curvefs.slice.Layout;
import io.curvefs.slice.Overlay;
import io.curvefs.space.VolumeLayout;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;

/** Where a file has bytes and where it has holes, as far as they are committed. For one thread. */
final class Holes {
  /**
   * Holes are whole blocks, as on local file systems, though a bucket knows them to the byte. GNU
   * tar relies on it: other readers get wrong bytes from an archive of pieces that are not.
   */
  private static final long BLOCK_BYTES = VolumeLayout.BLOCK_BYTES;

  private static final int CHUNKS_MIN = 16;

  /** Metaservers answer for no more. */
  private static final int CHUNKS_MAX = 1024;

  private final NamespaceClient namespace;
  private final InodeId inode;

  /** Where bytes begin, to where they end, of the chunks that were asked for last. */
  private final NavigableMap<Long, Long> data = new TreeMap<>();

  private long knownEnd;
  private int chunks = CHUNKS_MIN;
  private long length;

  /**
   * @param from where is looked first; later only further on
   */
  Holes(NamespaceClient namespace, InodeId inode, long from) throws RefusedException {
    this.namespace = namespace;
    this.inode = inode;
    ask(from);
  }

  long length() {
    return length;
  }

  /** The first byte from an offset on that is no hole; {@code end}, if none is before that. */
  long nextData(long offset, long end) throws RefusedException {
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
   * The first byte from an offset on that is a hole, or behind the file; {@code end}, if none is
   * before that.
   */
  long nextHole(long offset, long end) throws RefusedException {
    long at = offset;
    while (at < Math.min(end, length) && endOfData(at) > at) {
      at = Math.min(endOfData(at), length);
    }
    return Math.min(at, end);
  }

  private long endOfData(long at) throws RefusedException {
    if (at >= knownEnd) {
      ask(at);
    }
    Map.Entry<Long, Long> piece = data.floorEntry(at);
    return piece == null ? at : piece.getValue();
  }

  private void ask(long at) throws RefusedException {
    int first = Layout.chunkIndex(at);
    ReadReply reply = namespace.meta().chunks(inode, first, chunks);
    length = reply.getInodes(0).getLength();
    knownEnd = ((long) first + chunks) * Layout.CHUNK_BYTES;
    chunks = Math.min(4 * chunks, CHUNKS_MAX);
    data.clear();
    for (IndexedChunk chunk : reply.getChunksList()) {
      long base = (long) chunk.getIndex() * Layout.CHUNK_BYTES;
      for (Extent piece : Overlay.of(chunk.getChunk().getExtentsList()).flattened()) {
        add(base + piece.getChunkOffset(), piece.getLength());
      }
      for (BlockExtent blocks : chunk.getChunk().getBlocksList()) {
        add(
            base + (long) blocks.getChunkBlock() * VolumeLayout.BLOCK_BYTES,
            (long) blocks.getCount() * VolumeLayout.BLOCK_BYTES);
      }
    }
  }

  /** Pieces come in order: of those that share a block, the last reaches furthest. */
  private void add(long begin, long bytes) {
    data.put(begin & -BLOCK_BYTES, (begin + bytes + BLOCK_BYTES - 1) & -BLOCK_BYTES);
  }
}
