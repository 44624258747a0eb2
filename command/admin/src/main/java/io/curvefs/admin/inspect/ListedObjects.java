package io.curvefs.admin.inspect;

import io.curvefs.objectstore.DataObjectKey;
import io.curvefs.slice.ChunkLayout;
import java.util.Arrays;
import java.util.stream.IntStream;

/**
 * A batch of one file system's objects in key order, each with a mark. Uses about 30 bytes per
 * object. Not thread-safe.
 *
 * @param <M> the mark enum, with fewer than 128 constants
 */
public final class ListedObjects<M extends Enum<M>> {
  private static final int FIRST_CAPACITY = 1024;
  private static final int BLOCK_BITS = 4;

  private final String fsUuid;
  private final M[] kinds;
  private long[] slices = new long[FIRST_CAPACITY];

  /** The length from the key, with the block index in the low bits. */
  private int[] shapes = new int[FIRST_CAPACITY];

  private int[] bytes = new int[FIRST_CAPACITY];
  private byte[] marks = new byte[FIRST_CAPACITY];

  /**
   * An open-addressing hash table, at most half full. Holds an object's position plus one, or 0 if
   * empty.
   */
  private int[] table = new int[2 * FIRST_CAPACITY];

  private int size;

  public ListedObjects(String fsUuid, Class<M> kind) {
    this.fsUuid = fsUuid;
    this.kinds = kind.getEnumConstants();
  }

  /** Returns whether a slice can contain such a block. */
  static boolean isPossible(DataObjectKey block) {
    return block.sliceId() != 0
        && block.blockIndex() < 1 << BLOCK_BITS
        && block.blockLength() <= ChunkLayout.BLOCK_BYTES;
  }

  /**
   * Adds an object.
   *
   * @param block must satisfy {@link #isPossible}
   * @param found its length in the bucket
   */
  public void add(DataObjectKey block, long found, M mark) {
    if (find(block) >= 0) {
      return; // a duplicate entry would never be marked
    }
    if (size == slices.length) {
      grow();
    }
    slices[size] = block.sliceId();
    shapes[size] = block.blockLength() << BLOCK_BITS | block.blockIndex();
    bytes[size] = (int) Math.min(found, Integer.MAX_VALUE);
    mark(size, mark);
    insert(size++);
  }

  private void grow() {
    slices = Arrays.copyOf(slices, 2 * size);
    shapes = Arrays.copyOf(shapes, 2 * size);
    bytes = Arrays.copyOf(bytes, 2 * size);
    marks = Arrays.copyOf(marks, 2 * size);
    table = new int[4 * size];
    for (int at = 0; at < size; at++) {
      insert(at);
    }
  }

  private void insert(int at) {
    table[slot(slices[at], shapes[at])] = at + 1;
  }

  /** Returns the object's slot, or the free slot where it would be inserted. */
  private int slot(long slice, int shape) {
    long hash = (slice * 0xC2B2_AE3D_27D4_EB4FL + shape) * 0xC2B2_AE3D_27D4_EB4FL;
    int slot = (int) (hash >>> Integer.SIZE) & (table.length - 1);
    while (table[slot] != 0
        && (slices[table[slot] - 1] != slice || shapes[table[slot] - 1] != shape)) {
      slot = (slot + 1) & (table.length - 1);
    }
    return slot;
  }

  /** Returns an object's position; negative if it is not in this batch. */
  public int find(long slice, int block, int length) {
    return table[slot(slice, length << BLOCK_BITS | block)] - 1;
  }

  public int find(DataObjectKey block) {
    return isPossible(block) ? find(block.sliceId(), block.blockIndex(), block.blockLength()) : -1;
  }

  public int size() {
    return size;
  }

  public long slice(int at) {
    return slices[at];
  }

  public DataObjectKey block(int at) {
    return new DataObjectKey(
        fsUuid, slices[at], shapes[at] & ((1 << BLOCK_BITS) - 1), shapes[at] >>> BLOCK_BITS);
  }

  /** Returns the object's length in the bucket. */
  public int bytes(int at) {
    return bytes[at];
  }

  public M mark(int at) {
    return kinds[marks[at]];
  }

  @SuppressWarnings("EnumOrdinal") // the ordinal is never persisted
  public void mark(int at, M mark) {
    marks[at] = (byte) mark.ordinal();
  }

  /** Returns the positions of the objects with the given mark, in order. */
  public int[] marked(M mark) {
    return IntStream.range(0, size).filter(at -> mark(at) == mark).toArray();
  }
}
