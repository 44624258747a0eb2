package io.curvefs.cli.volume.defrag;

import io.curvefs.client.file.volume.FragmentCounter;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileChunks;
import io.curvefs.proto.IndexedChunk;
import io.curvefs.proto.ReadReply;
import io.curvefs.slice.ChunkLayout;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * The layout of a file's blocks on the volumes.
 *
 * @param pieces the number of contiguous runs in the whole file
 * @param fragmented the indexes of the chunks that consist of more than one run
 * @param blocksToMove the blocks in those chunks
 */
record FileFragmentation(long blocks, long pieces, List<Integer> fragmented, long blocksToMove) {
  /** The chunks per file in the first response, which covers files of up to 256 MiB. */
  private static final int FIRST_CHUNKS = 4;

  /** The chunks of a large file fetched per request (4 GiB). */
  private static final int CHUNKS_PER_REQUEST = 64;

  static final FileFragmentation NOTHING = new FileFragmentation(0, 0, List.of(), 0);

  FileFragmentation {
    fragmented = List.copyOf(fragmented);
  }

  /**
   * Fetches the layouts of the files that exist, with one request per Raft group and more for large
   * files.
   */
  static Map<InodeId, FileFragmentation> of(
      NamespaceClient namespace, MetaClient meta, Collection<InodeId> inodes)
      throws ErrorCodeException {
    Map<InodeId, FileFragmentation> layouts = new HashMap<>();
    for (FileChunks file : namespace.files(inodes, FIRST_CHUNKS)) {
      InodeId inode = new InodeId(file.getInode().getId());
      LayoutAccumulator sum = new LayoutAccumulator();
      file.getChunksList().forEach(sum::add);
      long chunks = ChunkLayout.chunkCount(file.getInode().getLength());
      for (int next = file.getChunksKnown(); next < chunks; next += CHUNKS_PER_REQUEST) {
        ReadReply more = meta.reads().chunks(inode, next, CHUNKS_PER_REQUEST);
        more.getChunksList().forEach(sum::add);
      }
      layouts.put(inode, sum.layout());
    }
    return layouts;
  }

  private static final class LayoutAccumulator {
    private final FragmentCounter all = new FragmentCounter();
    private final List<Integer> fragmented = new ArrayList<>();
    private long blocksToMove;

    void add(IndexedChunk chunk) {
      FragmentCounter pieces = new FragmentCounter();
      pieces.add(chunk.getChunk().getBlocksList());
      all.add(chunk.getChunk().getBlocksList());
      if (pieces.count() > 1) {
        fragmented.add(chunk.getIndex());
        blocksToMove += pieces.blocks();
      }
    }

    FileFragmentation layout() {
      return new FileFragmentation(all.blocks(), all.count(), fragmented, blocksToMove);
    }
  }
}
