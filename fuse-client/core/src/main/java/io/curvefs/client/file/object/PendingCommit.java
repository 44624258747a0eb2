package io.curvefs.client.file.object;

import io.curvefs.id.InodeId;
import io.curvefs.proto.ChunkExtents;
import io.curvefs.proto.CommitExtents;
import io.curvefs.proto.InlineBlock;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.Timestamp;
import java.util.List;
import java.util.TreeMap;

/**
 * One attempt to commit blocks, which are all {@linkplain PendingBlock#mayPrecede of one kind}.
 *
 * @param attributes the attribute changes that are sent with the commit
 */
record PendingCommit(
    List<PendingBlock> blocks,
    CommitExtents.Builder request,
    SetAttributes attributes,
    CommitBases bases) {

  /**
   * Builds the first attempt.
   *
   * @param blocks must not be empty
   * @param changed the file's ctime, which applications have seen and which must not change
   */
  static PendingCommit of(
      InodeId inode, List<PendingBlock> blocks, SetAttributes attributes, Timestamp changed) {
    PendingBlock last = blocks.get(blocks.size() - 1);
    boolean isLate =
        !last.isWriteThrough() && attributes.equals(SetAttributes.getDefaultInstance());
    CommitExtents.Builder request =
        CommitExtents.newBuilder()
            .setInode(inode.value())
            .setLength(0)
            .setMtime(last.mtime())
            .setChanged(isLate ? last.changed() : changed)
            .addAllStaged(JournalPosition.ranges(blocks));
    TreeMap<Integer, ChunkExtents.Builder> byChunk = new TreeMap<>();
    for (PendingBlock block : blocks) {
      if (block.survivingExtents().isEmpty()) {
        continue;
      }
      ChunkExtents.Builder chunk =
          byChunk
              .computeIfAbsent(block.chunk(), index -> ChunkExtents.newBuilder().setIndex(index))
              .addAllExtents(block.survivingExtents());
      if (!block.isWriteThrough()) {
        chunk.addOrigins(block.journalOrigin());
      }
      request.setLength(Math.max(request.getLength(), block.fileEnd()));
      InlineBlock inline = block.inline();
      if (inline != null) {
        request.addInlineBlocks(inline);
      }
    }
    byChunk.values().forEach(request::addChunks);
    request.setAppend(last.isAppend() && !byChunk.isEmpty());
    return new PendingCommit(blocks, request, attributes, CommitBases.of(blocks));
  }

  /**
   * Returns a retry of this commit. The metaserver applies it at most once, and never over newer
   * data.
   */
  PendingCommit repeated(SetAttributes newest) {
    return new PendingCommit(blocks, request.setRepeated(true), newest, bases);
  }

  boolean isWriteThrough() {
    return blocks.get(0).isWriteThrough();
  }

  /** Returns whether its blocks were dropped since it was built. */
  boolean isDropped() {
    return !blocks.get(0).isPending();
  }

  /** Returns its inline blocks, except those that were dropped. */
  List<PendingBlock> inlineBlocks() {
    return blocks.stream().filter(block -> block.inline() != null && block.isPending()).toList();
  }

  /** Returns whether the uploads that replace its declined inline data are still incomplete. */
  boolean awaitsUploads() {
    return blocks.stream().anyMatch(block -> block.isPending() && !block.is(BlockState.READY));
  }
}
