package io.curvefs.client.data;

import io.curvefs.client.content.FileContent;
import io.curvefs.client.meta.Attributes;
import io.curvefs.error.RefusedException;
import io.curvefs.proto.SetAttributes;
import java.io.IOException;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * Where the frozen blocks of one file become durable, and in the end part of the file. {@link
 * FileCommits} is the bucket; something faster may stand in front of it. Thread-safe.
 */
public interface BlockPlace {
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

  /** Starts a background commit if one is due. */
  void lookAgain();

  /** What is written and not committed, as attributes show it; null: nothing. */
  WriteState.@Nullable Uncommitted uncommitted() throws RefusedException;

  /** See {@link FileContent#takeAlong}. */
  boolean takeAlong(SetAttributes.Builder set);

  /**
   * Puts a change of attributes behind what is durable and not committed, if that can be done
   * without waiting for its commit.
   *
   * @param action asks the metaserver for it
   * @return the attributes afterwards; empty: it is still to be asked for
   */
  default Optional<Attributes> change(SetAttributes.Builder set, FileContent.AttributeSource action)
      throws IOException {
    return Optional.empty();
  }

  /** Others are about to see another length: zeros, until something is written there. */
  default void lengthening() {}

  /**
   * Somebody who has written closes the file, and everything is durable. Returns once others do not
   * see half of what he has written.
   *
   * @param since turn of the first block that he may have written
   */
  default void close(long since) throws IOException {}

  /** The file was removed: discards its pending data. */
  void vanished();
}
