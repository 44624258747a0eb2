package io.curvefs.client.tree;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import java.util.HashMap;
import java.util.Map;

/**
 * A set of inode ids, as a sparse bitmap: inodes that are created together have consecutive ids.
 * Thread-safe.
 */
final class InodeBitmap {
  private final Map<Long, Long> words = new HashMap<>();

  /** Returns whether the id was absent. */
  @CanIgnoreReturnValue
  synchronized boolean add(long inode) {
    boolean isNew = !contains(inode);
    words.merge(inode / Long.SIZE, bit(inode), (word, bit) -> word | bit);
    return isNew;
  }

  synchronized boolean contains(long inode) {
    return (words.getOrDefault(inode / Long.SIZE, 0L) & bit(inode)) != 0;
  }

  private static long bit(long inode) {
    return 1L << (inode % Long.SIZE);
  }
}
