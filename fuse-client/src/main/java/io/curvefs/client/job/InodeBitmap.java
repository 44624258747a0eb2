package io.curvefs.client.job;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import java.util.HashMap;
import java.util.Map;

/**
 * A set of inode ids, as a sparse bitmap: inodes that are created together have consecutive ids.
 * Thread-safe.
 *
 * <p>A warmup can use a bounded set. An import needs an exact one, because it deletes what the set
 * lacks.
 */
public final class InodeBitmap {
  private final Map<Long, Long> words = new HashMap<>();
  private final int wordsMax;

  private InodeBitmap(int wordsMax) {
    this.wordsMax = wordsMax;
  }

  /** Creates a set that keeps every id. */
  public static InodeBitmap exact() {
    return new InodeBitmap(Integer.MAX_VALUE);
  }

  /** Creates a set that drops ids beyond about 9 MiB, or six million consecutive ids. */
  public static InodeBitmap bounded() {
    return new InodeBitmap(100_000);
  }

  /** Returns whether the id was absent. */
  @CanIgnoreReturnValue
  public synchronized boolean add(long inode) {
    long word = words.getOrDefault(inode / Long.SIZE, 0L);
    if (word != 0 || words.size() < wordsMax) {
      words.put(inode / Long.SIZE, word | bit(inode));
    }
    return (word & bit(inode)) == 0;
  }

  public synchronized boolean contains(long inode) {
    return (words.getOrDefault(inode / Long.SIZE, 0L) & bit(inode)) != 0;
  }

  private static long bit(long inode) {
    return 1L << (inode % Long.SIZE);
  }
}
