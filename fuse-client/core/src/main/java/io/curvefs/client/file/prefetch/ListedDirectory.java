package io.curvefs.client.file.prefetch;

import java.util.Arrays;

/**
 * The inodes of a directory in listing order, indexed by inode. Not thread-safe, except for {@link
 * #positionOf}.
 */
final class ListedDirectory {
  private static final int SIZE_MIN = 64;

  /** Inodes by position; 0 for an entry that is not a regular file. */
  private volatile long[] inodes = new long[SIZE_MIN];

  private int size;

  /**
   * A hash table from inode to position plus one; 0 marks a free slot. Twice the size of {@link
   * #inodes}.
   */
  private volatile int[] table = new int[2 * SIZE_MIN];

  int size() {
    return size;
  }

  /**
   * Returns the inode at a position below {@link #size}, or 0 if that entry is not a regular file.
   */
  long at(int position) {
    return inodes[position];
  }

  /**
   * Returns the position of the inode, or -1. During a concurrent change, the result may be wrong.
   */
  int positionOf(long inode) {
    int[] slots = table;
    long[] listed = inodes; // grows before the table, so it has every position in these slots
    for (int slot = slotOf(inode, slots); ; slot = next(slot, slots)) {
      int position = slots[slot] - 1;
      if (position < 0 || listed[position] == inode) {
        return position;
      }
    }
  }

  boolean hasAt(int position, long[] listed) {
    return position + listed.length <= size
        && Arrays.equals(inodes, position, position + listed.length, listed, 0, listed.length);
  }

  void append(long[] listed) {
    if (size + listed.length > inodes.length) {
      int capacity = Math.max(2 * inodes.length, Integer.highestOneBit(size + listed.length) * 2);
      inodes = Arrays.copyOf(inodes, capacity);
      table = new int[2 * capacity];
      for (int position = 0; position < size; position++) {
        index(position);
      }
    }
    for (long inode : listed) {
      inodes[size] = inode;
      index(size++);
    }
  }

  /** Removes all entries from a position onward. */
  void truncate(int position) {
    size = position;
    Arrays.fill(table, 0);
    for (int i = 0; i < size; i++) {
      index(i);
    }
  }

  private void index(int position) {
    long inode = inodes[position];
    if (inode == 0) {
      return;
    }
    int slot = slotOf(inode, table);
    while (table[slot] != 0) {
      slot = next(slot, table);
    }
    table[slot] = position + 1;
  }

  private static int slotOf(long inode, int[] table) {
    long mixed = inode * 0x9E3779B97F4A7C15L; // spreads adjacent inode numbers
    return (int) (mixed >>> 32) & (table.length - 1);
  }

  private static int next(int slot, int[] table) {
    return (slot + 1) & (table.length - 1);
  }
}
