package io.curvefs.cache.readahead;

/**
 * Tells a stream, which gets its first block at once, from a header, which begins alike. Shared by
 * files, so it must be thread-safe and must not block.
 */
public interface StreamPredictor {
  /**
   * Guesses for a short run from the start of a file. Not called again for that file after true.
   *
   * @param beganLarge whether the first read was longer than those of a buffered parser
   */
  boolean presumesStream(boolean beganLarge);

  /** A run from the start of a file has become long. */
  default void onStream() {}

  /** A file was closed while that run was short. */
  default void onHeader() {}
}
