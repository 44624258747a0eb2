package io.curvefs.client.data;

import java.io.IOException;

/**
 * Where the frozen blocks of one file become durable, and in the end part of the file. {@link
 * FileCommits} is the bucket; something faster may stand in front of it. Thread-safe.
 */
interface BlockPlace {
  /**
   * Puts a block behind those that were taken before; in this order they become part of the file.
   * Called once for each block, under the file's lock: does not wait. The block's pages are the
   * place's from now on, which gives them to the cache or back to the write buffer. Never partial:
   * a block is durable as a whole or not at all.
   */
  void take(PendingBlock block);

  /** Begins to make a block durable: once after each {@link #take}, without the file's lock. */
  void send(PendingBlock block);

  /**
   * Returns once everything taken before is durable; for what is taken meanwhile nobody waits.
   * Repeatable.
   *
   * @throws IOException it is not: it stays dirty, or was dropped and counts in {@link
   *     WriteState#failures}
   */
  void awaitDurable() throws IOException;

  /** Returns once everything taken before is in the bucket and committed, for others to see. */
  void awaitCommitted() throws IOException;

  /** Holds up one who has written while the place lags behind, for a bounded time. */
  default void throttle() {}

  /** Nobody will ask for a flush again: what is not durable is lost, and the log says so. */
  void abandon();
}
