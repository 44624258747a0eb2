package io.curvefs.client.warmup;

import io.curvefs.id.InodeId;
import java.util.HashMap;
import java.util.Map;

/**
 * A sparse bitmap of visited inodes. Compact because the files of a dataset are usually created
 * together and have consecutive ids. Not thread-safe.
 */
final class InodeSet {
  /** About 9 MiB, enough for six million files that were created together. */
  static final int WORDS_MAX = 100_000;

  private final Map<Long, Long> words = new HashMap<>();

  /**
   * Adds an inode.
   *
   * @return whether it is new; always true for an inode that does not fit in the set
   */
  boolean add(InodeId inode) {
    long wordIndex = inode.value() / Long.SIZE;
    long bit = 1L << (inode.value() % Long.SIZE);
    long word = words.getOrDefault(wordIndex, 0L);
    if ((word & bit) != 0) {
      return false;
    }
    if (word != 0 || words.size() < WORDS_MAX) {
      words.put(wordIndex, word | bit);
    }
    return true;
  }

  boolean contains(InodeId inode) {
    long word = words.getOrDefault(inode.value() / Long.SIZE, 0L);
    return (word & 1L << (inode.value() % Long.SIZE)) != 0;
  }
}
