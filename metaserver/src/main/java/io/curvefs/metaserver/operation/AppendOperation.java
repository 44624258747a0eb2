package io.curvefs.metaserver.operation;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.state.InodeRowUpdater;
import io.curvefs.proto.BlockOrigin;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.CommitExtents;
import io.curvefs.proto.Extent;
import io.curvefs.proto.Inode;
import io.curvefs.proto.SliceCopy;
import io.curvefs.slice.AppendPlacement;
import io.curvefs.slice.ChunkLayout;
import io.curvefs.slice.WriteOrder;
import java.util.HashSet;
import java.util.List;
import java.util.Set;

/**
 * Commits data at the end of its file, wherever the sender has assumed that to be. This completes
 * write(2) with O_APPEND.
 *
 * <p>Invariant: <b>an append starts at the length that the file has when its entry is applied.</b>
 * The entry is an ordinary commit on condition of the data version that was planned on, so replicas
 * of every release apply it.
 */
final class AppendOperation {
  private AppendOperation() {}

  /**
   * Plans a commit that {@link CommitObjectDataOperation} has checked.
   *
   * @throws ErrorCodeException SPANS_CHUNKS if a slice needs a copy; CHANGED if a retry might
   *     append twice, or for journaled data that a truncation has made obsolete
   */
  static MutationPlan plan(
      CommitExtents.Builder append, Inode file, MutationPlanningContext context)
      throws ErrorCodeException {
    requireWholeBlocks(append);
    InodeId id = new InodeId(file.getId());
    // A journal's watermark detects its duplicates, and has to be raised with the commit.
    if (append.getStagedList().stream().allMatch(staged -> staged.getFirst() == 0)) {
      if (isApplied(append, file, context)) {
        return MutationPlan.builder().reply(id, null).build();
      }
      if (append.getRepeated() && append.getKnownVersion() != file.getDataVersion()) {
        throw new ErrorCodeException(ErrorCode.CHANGED); // compaction may have replaced its slices
      }
    }
    List<BlockOrigin> origins =
        append.getChunksList().stream().flatMap(chunk -> chunk.getOriginsList().stream()).toList();
    if (origins.stream().anyMatch(origin -> WriteOrder.isTruncatedAfter(file, origin))) {
      throw new ErrorCodeException(ErrorCode.CHANGED);
    }
    AppendPlacement placed = AppendPlacement.at(file.getLength(), append);
    OperationChecks.requireValidLength(placed.end());
    if (!placed.uncopied().isEmpty()) {
      throw new ErrorCodeException(ErrorCode.SPANS_CHUNKS);
    }
    if (AppendPlacement.hasMoved(append, placed.end())) {
      append.setMtime(InodeRowUpdater.later(file.getMtime(), append.getMtime()));
    }
    append
        .clearAppend()
        .clearCopies()
        .clearChunks()
        .addAllChunks(placed.chunks())
        .setLength(placed.end())
        .setKnownVersion(file.getDataVersion());
    return CommitObjectDataOperation.unlessChanged(file, append);
  }

  /** A slice of several blocks could have earlier ones in another chunk. */
  private static void requireWholeBlocks(CommitExtents.Builder append) throws ErrorCodeException {
    Set<Long> slices = new HashSet<>();
    boolean isValid =
        !append.getShared()
            && append.getChunksCount() > 0
            && append.getChunks(0).getExtentsCount() > 0;
    for (Extent extent : AppendPlacement.extents(append)) {
      slices.add(extent.getSlice());
      isValid &=
          extent.getSlice() > 0
              && !extent.hasImported()
              && extent.getSliceLength() <= ChunkLayout.BLOCK_BYTES;
    }
    for (SliceCopy copy : append.getCopiesList()) {
      isValid &= copy.getCopy() > 0 && slices.add(copy.getCopy());
    }
    if (!isValid) {
      throw new ErrorCodeException(
          ErrorCode.BAD_REQUEST, "an append must consist of new slices of one block each");
    }
  }

  /**
   * Whether the end of the file has the append already. A retry after a timeout is a new request,
   * which the first attempt may precede or follow.
   */
  private static boolean isApplied(
      CommitExtents.Builder append, Inode file, MutationPlanningContext context) {
    List<Extent> extents = AppendPlacement.extents(append);
    long slice = extents.get(extents.size() - 1).getSlice();
    int last = ChunkLayout.chunkIndex(Math.max(0, file.getLength() - 1));
    for (int index = last; index >= Math.max(0, last - 1); index--) {
      Chunk chunk = context.chunk(file, index);
      if (chunk != null
          && chunk.getExtentsList().stream().anyMatch(extent -> extent.getSlice() == slice)) {
        return true;
      }
    }
    return false;
  }
}
