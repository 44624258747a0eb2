package io.curvefs.metaserver.operation;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.Extent;
import io.curvefs.proto.InlineBlock;
import io.curvefs.slice.InlineBlocks;
import java.util.HashSet;
import java.util.List;
import java.util.Set;

/** Validates the inline blocks of a request. */
final class InlineBlockChecks {
  private InlineBlockChecks() {}

  /**
   * Requires each block to be intact, and to be a whole slice of exactly one chunk.
   *
   * @param chunks the request's extents, by chunk
   */
  static void check(List<InlineBlock> blocks, List<List<Extent>> chunks) throws ErrorCodeException {
    require(
        blocks.size() <= InlineBlocks.COMMIT_BLOCKS_MAX
            && InlineBlocks.bytes(blocks) <= InlineBlocks.COMMIT_BYTES_MAX,
        "exceeds the limits of a commit");
    Set<Long> slices = new HashSet<>();
    for (InlineBlock block : blocks) {
      require(block.getSlice() > 0 && slices.add(block.getSlice()), "has an invalid slice id");
      int referringChunks = 0;
      for (List<Extent> extents : chunks) {
        boolean refers = false;
        for (Extent extent : extents) {
          if (extent.getSlice() == block.getSlice()) {
            require(
                extent.getSliceLength() == block.getData().size() && !extent.hasImported(),
                "is not a whole slice");
            refers = true;
          }
        }
        referringChunks += refers ? 1 : 0;
      }
      require(referringChunks == 1, "must belong to exactly one chunk");
      require(InlineBlocks.isIntact(block), "does not match its checksum");
    }
  }

  static void require(boolean holds, String problem) throws ErrorCodeException {
    if (!holds) {
      throw new ErrorCodeException(ErrorCode.BAD_REQUEST, "an inline block " + problem);
    }
  }
}
