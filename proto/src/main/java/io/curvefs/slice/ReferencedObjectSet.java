package io.curvefs.slice;

import io.curvefs.proto.Extent;
import io.curvefs.proto.Slice;
import java.util.ArrayList;
import java.util.List;
import java.util.TreeMap;

/**
 * The set of objects that extents reference. A slice is contained in one chunk, so its blocks fit
 * in a 16-bit mask. Not thread-safe.
 */
public final class ReferencedObjectSet {
  /** Blocks of a slice that is as long as a chunk. */
  private static final int BLOCKS_MAX = ChunkLayout.CHUNK_BYTES / ChunkLayout.BLOCK_BYTES;

  /** Sorted by slice id, so that equal sets always serialize identically. */
  private final TreeMap<Long, SliceBlockMask> slices = new TreeMap<>();

  /**
   * A subset of one slice's blocks.
   *
   * @param length the slice's length in bytes, which determines the key of its last block
   */
  private record SliceBlockMask(int length, int mask) {}

  public static ReferencedObjectSet of(Iterable<Extent> extents) {
    ReferencedObjectSet set = new ReferencedObjectSet();
    extents.forEach((Extent extent) -> set.add(extent));
    return set;
  }

  /**
   * Adds the blocks that the extent references. A hole references none, and neither does an
   * imported extent: its object is not the file system's, and must never be collected.
   */
  public void add(Extent extent) {
    if (extent.getSlice() != 0 && !extent.hasImported()) {
      int first = extent.getSliceOffset() / ChunkLayout.BLOCK_BYTES;
      int last = (extent.getSliceOffset() + extent.getLength() - 1) / ChunkLayout.BLOCK_BYTES;
      add(extent.getSlice(), extent.getSliceLength(), (2 << last) - (1 << first));
    }
  }

  /** Adds the blocks of a slice as returned by {@link #toSlices}. */
  public void add(Slice slice) {
    add(slice.getId(), slice.getLength(), slice.getBlocks());
  }

  private void add(long slice, int length, int mask) {
    slices.merge(
        slice,
        new SliceBlockMask(length, mask),
        (a, b) -> new SliceBlockMask(Math.max(a.length, b.length), a.mask | b.mask));
  }

  public void addAll(ReferencedObjectSet more) {
    more.slices.forEach((slice, blocks) -> add(slice, blocks.length, blocks.mask));
  }

  public void removeAll(ReferencedObjectSet fewer) {
    // iterates over the smaller set, because callers repeat this with one large set on either side
    for (Long slice :
        List.copyOf((slices.size() < fewer.slices.size() ? slices : fewer.slices).keySet())) {
      SliceBlockMask blocks = fewer.slices.get(slice);
      if (blocks != null) {
        slices.computeIfPresent(
            slice,
            (id, mine) -> {
              int left = mine.mask & ~blocks.mask;
              return left == 0 ? null : new SliceBlockMask(mine.length, left);
            });
      }
    }
  }

  public boolean contains(long slice, int block) {
    SliceBlockMask blocks = slices.get(slice);
    return blocks != null && (blocks.mask & 1 << block) != 0;
  }

  /** Returns the number of objects. */
  public int size() {
    return slices.values().stream().mapToInt(blocks -> Integer.bitCount(blocks.mask)).sum();
  }

  public boolean isEmpty() {
    return slices.isEmpty();
  }

  public List<Slice> toSlices() {
    List<Slice> all = new ArrayList<>();
    slices.forEach(
        (slice, blocks) ->
            all.add(
                Slice.newBuilder()
                    .setId(slice)
                    .setLength(blocks.length)
                    .setBlocks(blocks.mask)
                    .build()));
    return all;
  }

  @FunctionalInterface
  public interface BlockConsumer {
    /** Receives one block, with its length in bytes. */
    void accept(long slice, int block, int length);
  }

  public void forEach(BlockConsumer consumer) {
    slices.forEach(
        (slice, blocks) -> {
          for (int block = 0; block < BLOCKS_MAX; block++) {
            if ((blocks.mask & 1 << block) != 0) {
              consumer.accept(slice, block, ChunkLayout.blockLength(blocks.length, block));
            }
          }
        });
  }

  @Override
  public boolean equals(Object other) {
    return other instanceof ReferencedObjectSet that && slices.equals(that.slices);
  }

  @Override
  public int hashCode() {
    return slices.hashCode();
  }

  @Override
  public String toString() {
    return slices.toString();
  }
}
