package io.curvefs.admin.volume;

import com.google.protobuf.ByteString;
import io.curvefs.proto.BlockGroupUsage;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;

/** Renders a block group as a line of cells, shaded by the fraction of used blocks. Immutable. */
public final class BlockGroupUsageBar {
  static final int CELLS = 64;

  /** The legend printed above the maps. */
  public static final String LEGEND = "  · free   ░ ▒ ▓ in part   █ full";

  private static final String SHADES = "░▒▓";

  private final int blocks;

  /**
   * The free blocks per cell. A block group with fewer blocks than {@link #CELLS} has one cell per
   * block.
   */
  private final int[] free;

  private BlockGroupUsageBar(int blocks, int[] free) {
    this.blocks = blocks;
    this.free = free;
  }

  static BlockGroupUsageBar of(BlockGroupUsage usage) {
    int blocks = usage.getBlocks();
    int[] free = new int[Math.min(CELLS, blocks)];
    for (int cell = 0; cell < free.length; cell++) {
      free[cell] = countFree(usage.getBitmap(), first(cell, blocks), first(cell + 1, blocks));
    }
    return new BlockGroupUsageBar(blocks, free);
  }

  private static int first(int cell, int blocks) {
    return (int) ((long) cell * blocks / Math.min(CELLS, blocks));
  }

  private static int countFree(ByteString bitmap, int first, int end) {
    int clear = 0;
    for (int block = first; block < end; block++) {
      if (block >>> 3 >= bitmap.size() || (bitmap.byteAt(block >>> 3) >>> (block & 7) & 1) == 0) {
        clear++;
      }
    }
    return clear;
  }

  /**
   * Combines the free blocks of two maps of one block group. A block is free in both only if it was
   * returned between the two queries, and the sizes differ only if the volume has grown.
   */
  BlockGroupUsageBar merge(BlockGroupUsageBar other) {
    if (blocks != other.blocks) {
      return blocks < other.blocks ? other : this;
    }
    int[] sum = new int[free.length];
    Arrays.setAll(sum, cell -> Math.min(blocksOf(cell), free[cell] + other.free[cell]));
    return new BlockGroupUsageBar(blocks, sum);
  }

  public int blocks() {
    return blocks;
  }

  public int free() {
    return Arrays.stream(free).sum();
  }

  private int blocksOf(int cell) {
    return first(cell + 1, blocks) - first(cell, blocks);
  }

  public String line() {
    StringBuilder line = new StringBuilder();
    for (int cell = 0; cell < free.length; cell++) {
      line.append(shade(blocksOf(cell) - free[cell], blocksOf(cell)));
    }
    return line.toString();
  }

  private static char shade(int used, int blocks) {
    if (used == 0) {
      return '·';
    }
    return used == blocks ? '█' : SHADES.charAt(used * SHADES.length() / blocks);
  }

  /** Returns the percentage of used blocks in each cell, for JSON output. */
  public List<Integer> percents() {
    List<Integer> percents = new ArrayList<>();
    for (int cell = 0; cell < free.length; cell++) {
      percents.add(100 * (blocksOf(cell) - free[cell]) / blocksOf(cell));
    }
    return percents;
  }
}
