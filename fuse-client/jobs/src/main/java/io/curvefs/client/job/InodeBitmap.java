package io.curvefs.client.job;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import java.util.HashMap;
import java.util.Map;
import java.util.function.LongConsumer;
import java.util.function.LongPredicate;

/**
 * A set of inode ids, as a sparse bitmap: inodes that are created together have consecutive ids.
 * Thread-safe.
 *
 * <p>A warmup can use a bounded set. An import needs an exact one, because it deletes what the set
 * lacks.
 */
public final class InodeBitmap {
  static final int WORD_BYTES = 96;

  private final Map<Long, Long> words = new HashMap<>();
  private final LongPredicate mayGrow;

  private InodeBitmap(LongPredicate mayGrow) {
    this.mayGrow = mayGrow;
  }

  /**
   * Creates a set that keeps every id.
   *
   * @param growth receives the bytes of heap that the set adds
   */
  public static InodeBitmap exact(LongConsumer growth) {
    return new InodeBitmap(
        bytes -> {
          growth.accept(bytes);
          return true;
        });
  }

  /** Creates a set that drops the ids for which an allowance has no room. */
  public static InodeBitmap bounded(MemoryAllowance memory) {
    return new InodeBitmap(memory::tryAdd);
  }

  /** Returns whether the id was absent. */
  @CanIgnoreReturnValue
  public synchronized boolean add(long inode) {
    long word = words.getOrDefault(inode / Long.SIZE, 0L);
    if (word != 0 || mayGrow.test(WORD_BYTES)) {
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
