package io.curvefs.client.file.object;

import io.curvefs.cache.ReadMode;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.client.file.FileIo;
import io.curvefs.id.InodeId;
import io.curvefs.proto.InlineBlock;
import io.curvefs.proto.SliceCopy;
import io.curvefs.slice.AppendPlacement;
import java.io.IOException;
import java.io.Serial;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletionException;

/**
 * Uploads copies of the appended blocks that would span two chunks; see {@link AppendPlacement}. A
 * copy serves wherever the boundary falls in its block, so other appenders cannot starve this one.
 * If they pass the boundary first, the copy stays unreferenced until {@code curvefs gc}.
 */
record AppendCopier(ObjectIoContext store, InodeId inode) {
  /** The most rejections of one commit beyond one for each of its blocks. */
  private static final int EXTRA_ATTEMPTS_MAX = 8;

  /** The commit has not been applied, and may be tried again later. */
  static final class CopyFailedException extends Exception {
    @Serial private static final long serialVersionUID = 1;

    CopyFailedException(Throwable cause) {
      super(cause.getMessage(), cause);
    }
  }

  /**
   * Adds to a rejected commit the copies that it needs at the file's current length.
   *
   * @param attempt how often it has been rejected
   */
  void addCopies(PendingCommit commit, int attempt) throws CopyFailedException {
    try {
      if (attempt > commit.blocks().size() + EXTRA_ATTEMPTS_MAX) {
        throw FileIo.keepsChanging(inode);
      }
      long length = store.namespace().freshAttributes(inode).length();
      Set<Long> slices = AppendPlacement.at(length, commit.request()).uncopied();
      for (PendingBlock block : commit.blocks()) {
        if (slices.contains(block.id().slice())) {
          SliceBlockId copy =
              new SliceBlockId(store.sliceIds().next().value(), 0, block.id().length());
          store.scheduler().join(store.upload(copy, List.of(read(block))));
          commit
              .request()
              .addCopies(SliceCopy.newBuilder().setSlice(block.id().slice()).setCopy(copy.slice()));
        }
      }
    } catch (IOException | CompletionException e) {
      throw new CopyFailedException(e);
    }
  }

  private ByteBuffer read(PendingBlock block) throws IOException {
    ByteBuffer data = ByteBuffer.allocate(block.id().length());
    InlineBlock inline = block.inline();
    if (inline != null) {
      inline.getData().copyTo(data);
    } else {
      store
          .cache()
          .read(ReadMode.RANGE, ExtentBlocks.at(inode, block.extents().get(0), 0), 0, data);
    }
    return data.clear();
  }
}
