package io.curvefs.space.allocator;

/**
 * A segment tree of maxima over an array of values. Finds the first or last index with at least a
 * given value, and updates a value, in logarithmic time. Not thread-safe.
 */
final class MaxSegmentTree {
  static final int NONE = -1;

  /**
   * The root is node 1, and the children of node i are 2i and 2i+1. Index i is the leaf {@code
   * leaves + i}.
   */
  private final int[] maxima;

  private final int leaves;

  /** Creates a tree with all values 0. */
  MaxSegmentTree(int size) {
    leaves = Integer.highestOneBit(Math.max(1, 2 * size - 1));
    maxima = new int[2 * leaves];
  }

  void set(int index, int value) {
    int node = leaves + index;
    maxima[node] = value;
    for (node >>= 1; node > 0; node >>= 1) {
      int max = Math.max(maxima[2 * node], maxima[2 * node + 1]);
      if (maxima[node] == max) {
        return;
      }
      maxima[node] = max;
    }
  }

  int max() {
    return maxima[1];
  }

  /**
   * Returns the first index with at least the given value, or {@link #NONE}.
   *
   * @param value 1 or more
   */
  int first(int value) {
    if (max() < value) {
      return NONE;
    }
    int node = 1;
    while (node < leaves) {
      node = maxima[2 * node] >= value ? 2 * node : 2 * node + 1;
    }
    return node - leaves;
  }

  /**
   * Returns the last index with at least the given value, or {@link #NONE}.
   *
   * @param value 1 or more
   */
  int last(int value) {
    if (max() < value) {
      return NONE;
    }
    int node = 1;
    while (node < leaves) {
      node = maxima[2 * node + 1] >= value ? 2 * node + 1 : 2 * node;
    }
    return node - leaves;
  }
}
