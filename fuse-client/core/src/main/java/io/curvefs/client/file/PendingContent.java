package io.curvefs.client.file;

import io.curvefs.cache.SliceBlockId;
import io.curvefs.client.meta.Attributes;
import io.curvefs.proto.ChunkExtents;
import io.curvefs.proto.Extent;
import io.curvefs.proto.JournalMark;
import io.curvefs.proto.PendingManifest;
import io.curvefs.slice.ChunkLayout;
import io.curvefs.slice.PendingWrites;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;

/**
 * The extents of a file that are still in another mount's write-back journal. Immutable.
 *
 * <p>Invariant: laid over the committed extents of any version from {@link #dataVersion} on at
 * which the mark is {@linkplain PendingWrites#uncontested uncontested}, they give the bytes that
 * the mark's last commit will produce. In between, only some of these extents were committed.
 */
public final class PendingContent {
  private final long inode;
  private final JournalMark mark;
  private final long dataVersion;
  private final Map<Integer, List<Extent>> chunks = new HashMap<>();
  private final Set<SliceBlockId> blocks = new HashSet<>();

  PendingContent(PendingManifest manifest) {
    this.inode = manifest.getInode();
    this.mark = manifest.getMark();
    this.dataVersion = manifest.getDataVersion();
    for (ChunkExtents chunk : manifest.getChunksList()) {
      chunks.put(chunk.getIndex(), chunk.getExtentsList());
      for (Extent extent : chunk.getExtentsList()) { // none spans two blocks
        int index = extent.getSliceOffset() / ChunkLayout.BLOCK_BYTES;
        blocks.add(
            new SliceBlockId(
                extent.getSlice(), index, ChunkLayout.blockLength(extent.getSliceLength(), index)));
      }
    }
  }

  public long dataVersion() {
    return dataVersion;
  }

  /** Whether the file has this content's mark, and no later change. */
  public boolean completes(Attributes file) {
    return mark.equals(PendingWrites.uncontested(file.pending(), file.dataVersion()));
  }

  /** Returns the extents of a chunk, oldest first. */
  public List<Extent> extents(int chunk) {
    return chunks.getOrDefault(chunk, List.of());
  }

  /**
   * Returns a block of the file with the origin that keeps a miss from the bucket, if it needs one.
   */
  public SliceBlockId locate(SliceBlockId id) {
    return blocks.contains(id)
        ? new SliceBlockId(
            id.slice(), id.index(), id.length(), new SliceBlockId.InRemoteJournal(inode))
        : id;
  }
}
