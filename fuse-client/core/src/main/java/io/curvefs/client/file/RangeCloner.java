package io.curvefs.client.file;

import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.bulk.InlineBlockDrain;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.ChunkExtents;
import io.curvefs.proto.CommitExtents;
import io.curvefs.proto.Extent;
import io.curvefs.proto.IndexedChunk;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.ShareChunks;
import io.curvefs.slice.ChunkLayout;
import io.curvefs.slice.InlineBlocks;
import io.curvefs.slice.ReferencedObjectSet;
import io.curvefs.slice.VisibleExtents;
import java.io.IOException;
import java.util.List;
import java.util.Set;
import java.util.function.Predicate;

/**
 * Makes a file reference a range of another file's objects. It marks the source's chunks as shared,
 * commits their extents to the copy, and then rereads the source. The objects are known not to have
 * been deleted in between only if the source still references them. Uses only metadata.
 * Thread-safe.
 */
public final class RangeCloner {
  /** The limit for one call: 1 GiB. */
  public static final int CHUNKS_MAX = 16;

  /** How often a clone waits for the source's inline blocks before the data is copied instead. */
  private static final int DRAIN_ROUNDS_MAX = 10;

  private final NamespaceClient namespace;
  private final MetaClient meta;

  /** The file that receives a range. */
  public interface Destination {
    InodeId inode();

    /** Charges the quotas before the file is extended to {@code end}. */
    void chargeGrowth(long end) throws ErrorCodeException;

    /** Receives the file's attributes after each change of its data. */
    default void changed(Attributes after) {}
  }

  public RangeCloner(NamespaceClient namespace, MetaClient meta) {
    this.namespace = namespace;
    this.meta = meta;
  }

  /**
   * Clones the source's data from an offset onward into a file that ends at or before that offset.
   * Neither file may have uncommitted data, and the caller must have waited for their pending
   * marks.
   *
   * @param mayShare tests the source's inode and chunks
   * @return the number of bytes cloned; 0 at the end of the source
   * @throws ErrorCodeException EOPNOTSUPP if nothing was cloned, because the source changed
   *     meanwhile or cannot be shared
   */
  public long copy(
      InodeId original, Destination copy, long offset, long bytesMax, Predicate<ReadReply> mayShare)
      throws IOException {
    Attributes before = namespace.lastKnown(copy.inode());
    require(before.length() <= offset);

    int first = ChunkLayout.chunkIndex(offset);
    long limit = Math.min(offset + bytesMax, ((long) first + CHUNKS_MAX) * ChunkLayout.CHUNK_BYTES);
    ReadReply chunks = meta.reads().chunks(original, first, CHUNKS_MAX);
    require(mayShare.test(chunks)); // before marking anything
    chunks = share(original, first, chunks);
    require(mayShare.test(chunks));
    long end = Math.min(limit, chunks.getInodes(0).getLength());
    if (end <= offset) {
      return 0;
    }
    copy.chargeGrowth(end);
    CommitExtents.Builder commit =
        commit(chunks, offset, end)
            .setInode(copy.inode().value())
            .setGeneration(before.generation());
    copy.changed(namespace.content().commit(commit));

    ReferencedObjectSet unreferenced = new ReferencedObjectSet();
    commit
        .getChunksList()
        .forEach(chunk -> unreferenced.addAll(ReferencedObjectSet.of(chunk.getExtentsList())));
    try {
      for (IndexedChunk kept : meta.reads().chunks(original, first, CHUNKS_MAX).getChunksList()) {
        unreferenced.removeAll(ReferencedObjectSet.of(kept.getChunk().getExtentsList()));
      }
    } finally {
      if (!unreferenced.isEmpty()) {
        copy.changed(
            namespace.setAttributes(
                SetAttributes.newBuilder()
                    .setInode(copy.inode().value())
                    .setLength(before.length())
                    .setDespitePending(true)));
      }
    }
    require(unreferenced.isEmpty());
    return end - offset;
  }

  private static void require(boolean isPossible) throws ErrorCodeException {
    if (!isPossible) {
      throw new ErrorCodeException(ErrorCode.EOPNOTSUPP);
    }
  }

  /** Marks chunks as shared, and returns them as they are afterwards. */
  private ReadReply share(InodeId original, int first, ReadReply read) throws ErrorCodeException {
    ReadReply chunks = read;
    Set<Long> smallSlices = InlineBlockDrain.candidates(chunks.getChunksList());
    if (!smallSlices.isEmpty()) {
      requireUploaded(original, chunks);
    }
    List<Integer> own = unshared(chunks);
    if (own.isEmpty()) {
      return chunks;
    }
    namespace
        .content()
        .share(
            ShareChunks.newBuilder()
                .setInode(original.value())
                .addAllIndexes(own)
                .setDespitePending(true));
    chunks = meta.reads().chunks(original, first, CHUNKS_MAX);
    require(unshared(chunks).isEmpty());
    if (!smallSlices.containsAll(InlineBlockDrain.candidates(chunks.getChunksList()))) {
      requireUploaded(original, chunks);
    }
    return chunks;
  }

  /**
   * An inline block can be read only through its own inode, so it must not be shared. Copying a
   * file that fits in a commit is faster than waiting for its upload.
   */
  private void requireUploaded(InodeId original, ReadReply chunks) throws ErrorCodeException {
    InlineBlockDrain drain = namespace.batches().drains(List.of(original)).get(0);
    if (chunks.getInodes(0).getLength() <= InlineBlocks.COMMIT_BYTES_MAX) {
      require(drain.isComplete());
      return;
    }
    for (int round = 1; !drain.awaitRound(); round++) {
      require(round < DRAIN_ROUNDS_MAX);
    }
  }

  private static List<Integer> unshared(ReadReply chunks) {
    return chunks.getChunksList().stream()
        .filter(chunk -> !chunk.getChunk().getShared())
        .map(IndexedChunk::getIndex)
        .toList();
  }

  /** Returns the commit that gives a copy the visible extents in a range of its source. */
  public static CommitExtents.Builder commit(ReadReply chunks, long begin, long end) {
    CommitExtents.Builder commit = CommitExtents.newBuilder().setLength(end).setShared(true);
    for (IndexedChunk chunk : chunks.getChunksList()) {
      long base = (long) chunk.getIndex() * ChunkLayout.CHUNK_BYTES;
      if (base < end) {
        List<Extent> pieces =
            VisibleExtents.of(chunk.getChunk().getExtentsList())
                .extentsIn(
                    (int) Math.max(0, begin - base),
                    (int) Math.min(ChunkLayout.CHUNK_BYTES, end - base));
        commit.addChunks(
            ChunkExtents.newBuilder().setIndex(chunk.getIndex()).addAllExtents(pieces));
      }
    }
    return commit;
  }
}
