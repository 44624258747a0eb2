package io.curvefs.id;

import org.jspecify.annotations.Nullable;

/**
 * An inode number, as reported by stat(2). The upper bits identify the inode's partition, so that a
 * request can be routed without a lookup.
 *
 * @param value 1 or more; unsigned values beyond {@link Long#MAX_VALUE} do not occur
 */
public record InodeId(long value) implements Comparable<InodeId> {
  /** Each partition has 2^36 inode ids. */
  public static final int PARTITION_SHIFT = 36;

  /** The root directory of every file system. */
  public static final InodeId ROOT = new InodeId(1);

  public InodeId {
    if (value <= 0) {
      throw new IllegalArgumentException("not an inode id: " + value);
    }
  }

  /**
   * Mixes all bits. The ids of different partitions increase in parallel, so the default hash of a
   * long would map them to the same few buckets.
   */
  @Override
  public int hashCode() {
    return (int) ((value * 0x9E37_79B9_7F4A_7C15L) >>> 32); // Fibonacci hashing, Knuth 6.4
  }

  /**
   * Written out because a record's generated method is several times slower until the JIT compiler
   * optimizes it.
   */
  @Override
  public boolean equals(@Nullable Object other) {
    return other instanceof InodeId inode && inode.value == value;
  }

  /** Index of the partition within its file system, 0 or more. */
  public int partition() {
    return (int) (value >>> PARTITION_SHIFT);
  }

  /**
   * Returns the number after which a partition's new inodes are numbered. Its low 32 bits are the
   * partition's index in reverse, so that each added partition halves one of the widest gaps.
   *
   * <p>Invariant: among the first 2^k partitions, any two bases are at least 2^(32-k) apart in
   * their low 32 bits. Programs such as cpio keep only those, and take equal ones for hard links.
   * Release 0.9 and earlier numbered a partition from its start, so inodes exist below the base.
   */
  public static long baseOf(int partition) {
    return ((long) partition << PARTITION_SHIFT)
        + Integer.toUnsignedLong(Integer.reverse(partition));
  }

  @Override
  public int compareTo(InodeId other) {
    return Long.compare(value, other.value);
  }

  @Override
  public String toString() {
    return Long.toString(value);
  }
}
