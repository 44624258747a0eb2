package io.curvefs.metaserver.state;

import io.curvefs.id.InodeId;
import io.curvefs.space.VolumeNumber;
import java.util.List;
import java.util.function.Predicate;

/** Determines which files have blocks on given volumes. As thread-safe as the underlying view. */
public final class VolumeFileSearch {
  /** Batch size after the first row, which nearly always decides the result. */
  private static final int ROWS_PER_SCAN = 100;

  private final NamespaceRows files;
  private final Predicate<VolumeNumber> volumes;
  private long extentsLeft;

  /**
   * Creates a search.
   *
   * @param extentsMax the total number of extents to scan across all files, counting one more per
   *     chunk; once it is exceeded, files are assumed to match
   */
  public VolumeFileSearch(NamespaceRows files, Predicate<VolumeNumber> volumes, long extentsMax) {
    this.files = files;
    this.volumes = volumes;
    this.extentsLeft = extentsMax;
  }

  /**
   * Returns whether a file may have blocks on the volumes. Includes removed files and truncated
   * blocks that are not yet freed.
   */
  public boolean mayHaveBlocks(InodeId file) {
    int next = 0;
    int limit = 1;
    boolean mayBeMore;
    do {
      List<NamespaceRows.IndexedChunk> some = files.chunkRows(file, next, limit);
      for (NamespaceRows.IndexedChunk row : some) {
        extentsLeft -= 1 + row.chunk().getBlocksCount();
        if (extentsLeft < 0
            || row.chunk().getBlocksList().stream()
                .anyMatch(extent -> volumes.test(BlockRangeProtoConverter.of(extent).volume()))) {
          return true;
        }
        next = row.index() + 1;
      }
      mayBeMore = some.size() == limit;
      limit = ROWS_PER_SCAN;
    } while (mayBeMore);
    return false;
  }
}
