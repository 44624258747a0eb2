package io.curvefs.cache;

/** What a read fetches if its block is not in memory; see {@link BlockCache#modeFor}. */
public enum ReadMode {
  /** The whole block. */
  WHOLE,

  /**
   * The whole block, which is retained until it has been read or {@linkplain BlockCache#release
   * released}. If the read-ahead buffer is full, the block is read in ranges, so that no stream
   * fetches it twice.
   */
  STREAM,

  /**
   * Only the range. Data that arrives with it is kept briefly for the next reads. A block is loaded
   * whole if it is missed repeatedly, or for other hosts if memcached can keep it.
   */
  RANGE
}
