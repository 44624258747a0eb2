package io.curvefs.client.file.volume;

/** What a write in place does to a committed block, which decides who may send it. */
enum Overwrite {
  /** It replaces all bytes. No other live mount may be the block's sole writer. */
  WHOLE,

  /**
   * It covers the block, but has {@link RepeatedBytes}. No other live mount may write the block. A
   * lost host does not prevent it, so that a database stays in place after a failover. On a full
   * volume, this also applies to a {@link #PART} that does not extend the file.
   */
  REPEATING,

  /** It keeps some bytes, or the block is the partly filled last one. Only the sole writer may. */
  PART
}
