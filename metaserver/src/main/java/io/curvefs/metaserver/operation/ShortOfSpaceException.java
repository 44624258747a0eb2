package io.curvefs.metaserver.operation;

import java.io.Serial;

/** Signals that the group has too few free blocks in a pool set and must obtain more first. */
public final class ShortOfSpaceException extends CannotPlanYetException {
  @Serial private static final long serialVersionUID = 1;

  private final String poolSet;
  private final int blocks;

  /**
   * Creates the exception.
   *
   * @param blocks the number of blocks needed
   */
  public ShortOfSpaceException(String poolSet, int blocks) {
    super("short of space");
    this.poolSet = poolSet;
    this.blocks = blocks;
  }

  public String poolSet() {
    return poolSet;
  }

  public int blocks() {
    return blocks;
  }
}
