package io.curvefs.id;

/** The limits of the ranges of inode numbers that are revalidated together. */
public final class InodeRanges {
  /** The numbers in a range differ only in their last byte. */
  public static final int SIZE = 1 << Byte.SIZE;

  public static final int PER_REQUEST_MAX = 256;

  private InodeRanges() {}
}
