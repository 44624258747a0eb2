package io.curvefs.client.file.object;

import io.curvefs.cache.FileContentVersionId;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.client.file.cached.VolumeFileVersion;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FileChunks;
import io.curvefs.proto.IndexedChunk;
import io.curvefs.proto.Inode;
import io.curvefs.proto.ReadReply;
import io.curvefs.slice.ChunkLayout;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;

/**
 * Lists the blocks of committed files, for callers that transfer whole files. The files are not
 * held open, so the blocks may be deleted before they are fetched. Thread-safe.
 */
public final class FileBlockLister {
  /** The chunks per file in the first response, which covers files of up to 256 MiB. */
  private static final int FIRST_CHUNKS = 4;

  /** The chunks of a large file fetched per request (4 GiB). */
  private static final int CHUNKS_PER_REQUEST = 64;

  private final NamespaceClient namespace;
  private final MetaClient meta;
  private final boolean readOnly;

  /**
   * Creates a lister.
   *
   * @param readOnly whether the mount is read-only
   */
  public FileBlockLister(NamespaceClient namespace, MetaClient meta, boolean readOnly) {
    this.namespace = namespace;
    this.meta = meta;
    this.readOnly = readOnly;
  }

  /** Selects the chunks to list. */
  @FunctionalInterface
  public interface ChunkFilter {
    boolean wants(InodeId inode, int chunk);
  }

  /**
   * A consistent snapshot of the blocks in part of a file.
   *
   * @param length the file's length in bytes
   * @param dataVersion the file's data version; parts of different versions must not be combined
   * @param offset the file offset where this part starts
   * @param blocks the distinct blocks needed to read these chunks
   * @param plain whether passthrough can serve the part: the concatenated blocks are exactly its
   *     content, and this mount cannot write to the file
   * @param nextChunk the first chunk after this part
   */
  public record FilePart(
      InodeId inode,
      long length,
      long dataVersion,
      long offset,
      List<SliceBlockId> blocks,
      boolean plain,
      int nextChunk) {
    public FilePart {
      blocks = List.copyOf(blocks);
    }

    /** Returns the identity under which a disk cache stores the whole file. */
    public FileContentVersionId file() {
      return new FileContentVersionId(inode.value(), dataVersion, length);
    }

    /** Whether the file ends with this part. */
    public boolean isLast() {
      return nextChunk >= ChunkLayout.chunkCount(length);
    }
  }

  /**
   * Returns the first part of each file that still exists and has no pending marks, usually with
   * one request per Raft group.
   */
  public List<FilePart> firstParts(Collection<InodeId> inodes, ChunkFilter filter)
      throws ErrorCodeException {
    List<FilePart> parts = new ArrayList<>();
    for (FileChunks file : namespace.files(inodes, FIRST_CHUNKS)) {
      if (file.getInode().getPendingCount() == 0) {
        parts.add(part(file.getInode(), file.getChunksList(), 0, file.getChunksKnown(), filter));
      }
    }
    return parts;
  }

  /**
   * Returns the part that starts at a chunk.
   *
   * @throws ErrorCodeException ENOENT if the file no longer exists
   */
  public FilePart partFrom(InodeId inode, int chunk, ChunkFilter filter) throws ErrorCodeException {
    ReadReply reply = meta.reads().chunks(inode, chunk, CHUNKS_PER_REQUEST);
    int endChunk = chunk + CHUNKS_PER_REQUEST;
    return part(reply.getInodes(0), reply.getChunksList(), chunk, endChunk, filter);
  }

  private FilePart part(
      Inode inode, List<IndexedChunk> chunks, int first, int endChunk, ChunkFilter filter) {
    InodeId id = new InodeId(inode.getId());
    long offset = (long) first * ChunkLayout.CHUNK_BYTES;
    long at = offset;
    List<SliceBlockId> blocks = new ArrayList<>();
    for (IndexedChunk chunk : chunks) {
      if (!filter.wants(id, chunk.getIndex())) {
        continue;
      }
      if (chunk.getChunk().getBlocksCount() > 0) {
        long history = VolumeFileVersion.historyOf(meta.fileSystem());
        blocks.addAll(VolumeFileVersion.of(inode, history).blocksOf(chunk));
      } else {
        List<Extent> extents = chunk.getChunk().getExtentsList();
        long left = inode.getLength() - at;
        List<SliceBlockId> whole =
            at == (long) chunk.getIndex() * ChunkLayout.CHUNK_BYTES && left > 0
                ? ExtentBlocks.wholeOnly(id, extents, (int) Math.min(ChunkLayout.CHUNK_BYTES, left))
                : List.of();
        if (whole.isEmpty()) {
          Set<SliceBlockId> distinct = new LinkedHashSet<>();
          ExtentBlocks.within(
              id, extents, 0, ChunkLayout.CHUNK_BYTES, (piece, block) -> distinct.add(block));
          blocks.addAll(distinct);
        } else {
          blocks.addAll(whole);
          at += whole.stream().mapToLong(SliceBlockId::length).sum();
        }
      }
    }
    boolean plain =
        (readOnly || inode.getExtras().hasSnapshot())
            && at > offset
            && at == Math.min(inode.getLength(), (long) endChunk * ChunkLayout.CHUNK_BYTES);
    return new FilePart(
        id, inode.getLength(), inode.getDataVersion(), offset, blocks, plain, endChunk);
  }
}
