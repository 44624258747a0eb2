package io.curvefs.cli.volume.defrag;

import io.curvefs.space.VolumeLayout;

/**
 * Fragmentation totals for a file system.
 *
 * @param files regular files, each counted once regardless of hard links
 * @param fragmentedFiles files with a non-contiguous chunk
 * @param extents the contiguous runs of all files
 * @param bytes the size of their blocks
 * @param bytesToMove the size of the non-contiguous chunks
 */
public record FragmentationTotals(
    long files, long fragmentedFiles, long extents, long bytes, long bytesToMove) {
  static final FragmentationTotals NONE = new FragmentationTotals(0, 0, 0, 0, 0);

  private static final double GIB = 1 << 30;

  FragmentationTotals plus(FileFragmentation file) {
    return new FragmentationTotals(
        files + 1,
        fragmentedFiles + (file.fragmented().isEmpty() ? 0 : 1),
        extents + file.pieces(),
        bytes + file.blocks() * VolumeLayout.BLOCK_BYTES,
        bytesToMove + file.blocksToMove() * VolumeLayout.BLOCK_BYTES);
  }

  public double extentsPerGib() {
    return bytes == 0 ? 0 : extents / (bytes / GIB);
  }
}
