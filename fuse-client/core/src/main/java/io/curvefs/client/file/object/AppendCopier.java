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
 * Uploads a second copy of each appended block that would span two chunks. A slice belongs to one
 * chunk, so the part in the next chunk needs a slice of its own; see {@link AppendPlacement}.
 *
 * <p>The copy contains the whole block, so it stays usable wherever the chunk boundary falls in
 * that block, and other appenders cannot starve this one. For example, if another host appends 100
 * bytes before the commit is retried, the boundary moves by 100 bytes within the same copy. If
 * other appenders pass the boundary first, the copy stays unreferenced until {@code curvefs gc}
 * deletes it.
 */
record AppendCopier(ObjectIoContext store, InodeId inode) {
  /** A commit may be rejected once for each of its blocks, and this many times more. */
  private static final int EXTRA_ATTEMPTS_MAX = 8;

  /** Thrown if a copy could not be made. The commit was not applied, and may be retried later. */
  static final class CopyFailedException extends Exception {
    @Serial private static final long serialVersionUID = 1;

    CopyFailedException(Throwable cause) {
      super(cause.getMessage(), cause);
    }
  }

  /**
   * Uploads the copies that a rejected commit needs at the file's current length, and adds them to
   * its request.
   *
   * @param attempt how often the commit has been rejected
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
