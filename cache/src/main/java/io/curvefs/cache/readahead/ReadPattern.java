package io.curvefs.cache.readahead;

/** How a read relates to the earlier reads of its file. */
public enum ReadPattern {
  RANDOM,

  /** Sequential, but so short that it may be a single record. */
  SHORT_RUN,

  /** Sequential for long enough that it is likely to continue. */
  LONG_RUN
}
