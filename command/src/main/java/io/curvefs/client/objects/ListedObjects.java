package io.curvefs.client.objects;

import io.curvefs.objectstore.BlockKey;
import io.curvefs.slice.Layout;
import java.util.Arrays;
import java.util.stream.IntStream;

/**
 * A run of the objects of one file system, in the order of their keys, each with a mark: about 30
 * bytes for each. Not thread-safe.
 *
 * @param <M> the marks, fewer than 128
 */
final class ListedObjects<M extends Enum<M>> {
  private static final int FIRST_CAPACITY = 1024;
  private static final int BLOCK_BITS = 4;

  private final String fsUuid;
  private final M[] kinds;
  private long[] slices = new long[FIRST_CAPACITY];

  /** The length that the key says, and the index of the block below it. */
  private int[] shapes = new int[FIRST_CAPACITY];

  private int[] bytes = new int[FIRST_CAPACITY];
  private byte[] marks = new byte[FIRST_CAPACITY];

  /** Open addressing, at most half full: the position of an object plus one; 0: none. */
  private int[] table = new int[2 * FIRST_CAPACITY];

  private int size;

  ListedObjects(String fsUuid, Class<M> kind) {
    this.fsUuid = fsUuid;
    this.kinds = kind.getEnumConstants();
  }

  /** Whether a slice can have such a block. */
  static boolean isPossible(BlockKey block) {
    return block.sliceId() != 0
        && block.blockIndex() < 1 << BLOCK_BITS
        && block.blockLength() <= Layout.BLOCK_BYTES;
  }

  /**
   * @param block one that {@link #isPossible}
   * @param found how long it is in the bucket
   */
  void add(BlockKey block, long found, M mark) {
    if (find(block) >= 0) {
      return; // a second entry would never be marked
    }
    if (size == slices.length) {
      grow();
    }
    slices[size] = block.sliceId();
    shapes[size] = block.blockLength() << BLOCK_BITS | block.blockIndex();
    bytes[size] = (int) Math.min(found, Integer.MAX_VALUE);
    mark(size, mark);
    enter(size++);
  }

  private void grow() {
    slices = Arrays.copyOf(slices, 2 * size);
    shapes = Arrays.copyOf(shapes, 2 * size);
    bytes = Arrays.copyOf(bytes, 2 * size);
    marks = Arrays.copyOf(marks, 2 * size);
    table = new int[4 * size];
    for (int at = 0; at < size; at++) {
      enter(at);
    }
  }

  private void enter(int at) {
    table[slot(slices[at], shapes[at])] = at + 1;
  }

  /** That of the object, or the free one that it would get. */
  private int slot(long slice, int shape) {
    long hash = (slice * 0xC2B2_AE3D_27D4_EB4FL + shape) * 0xC2B2_AE3D_27D4_EB4FL;
    int slot = (int) (hash >>> Integer.SIZE) & (table.length - 1);
    while (table[slot] != 0
        && (slices[table[slot] - 1] != slice || shapes[table[slot] - 1] != shape)) {
      slot = (slot + 1) & (table.length - 1);
    }
    return slot;
  }

  /** The position of an object; negative: it is not among these. */
  int find(long slice, int block, int length) {
    return table[slot(slice, length << BLOCK_BITS | block)] - 1;
  }

  int find(BlockKey block) {
    return isPossible(block) ? find(block.sliceId(), block.blockIndex(), block.blockLength()) : -1;
  }

  int size() {
    return size;
  }

  long slice(int at) {
    return slices[at];
  }

  BlockKey block(int at) {
    return new BlockKey(
        fsUuid, slices[at], shapes[at] & ((1 << BLOCK_BITS) - 1), shapes[at] >>> BLOCK_BITS);
  }

  /** How long it is in the bucket. */
  int bytes(int at) {
    return bytes[at];
  }

  M mark(int at) {
    return kinds[marks[at]];
  }

  @SuppressWarnings("EnumOrdinal") // never stored
  void mark(int at, M mark) {
    marks[at] = (byte) mark.ordinal();
  }

  /** The positions of those with a mark, in order. */
  int[] marked(M mark) {
    return IntStream.range(0, size).filter(at -> mark(at) == mark).toArray();
  }
}
