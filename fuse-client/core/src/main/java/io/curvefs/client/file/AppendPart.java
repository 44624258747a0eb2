package io.curvefs.client.file;

/**
 * Describes one request of a write(2) with O_APPEND, which the kernel may split into several.
 *
 * @param mayContinue whether the file's next append may belong to the same write(2), so that no
 *     other host's data may come between the two
 * @param shownAt the offset that the kernel has chosen if the data {@link #isShown}, or else -1
 */
public record AppendPart(boolean mayContinue, long shownAt) {
  /** A whole write, which readers see only at its final offset. */
  public static final AppendPart WHOLE = new AppendPart(false, -1);

  /**
   * Whether this host's readers may see the data at its provisional offset, as long as no other
   * appender is known. That is the case if the descriptor can read it back, or the kernel has
   * cached it there anyway.
   */
  public boolean isShown() {
    return shownAt >= 0;
  }
}
