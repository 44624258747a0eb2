package io.curvefs.client.file.object;

import io.curvefs.client.file.FileAttributeView;
import io.curvefs.client.file.FileIo;
import io.curvefs.client.meta.Attributes;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.SetAttributes;
import java.io.IOException;
import java.util.Optional;

/**
 * Makes one file's sealed blocks durable, and eventually commits them. {@link BlockUploader} writes
 * directly to the bucket; a faster stage may sit in front of it. Thread-safe.
 */
public interface BlockSink {
  /**
   * Queues a block; blocks are committed in this order. Called once per block under the file's
   * lock, and does not block. Takes ownership of the block's pages, and later passes them to the
   * cache or returns them to the write buffer. Atomic: a block becomes durable entirely or not at
   * all.
   */
  void enqueue(PendingBlock block);

  /**
   * Starts making a block durable. Called once after each {@link #enqueue}, without the file's
   * lock.
   */
  void send(PendingBlock block);

  /**
   * Waits until all blocks queued before the call are durable, but not for later ones. Idempotent.
   *
   * @throws IOException if they are not: the data stays dirty, or was dropped and is counted in
   *     {@link UncommittedFileWrites#failures}
   */
  void awaitDurable() throws IOException;

  /** Waits until all blocks queued before the call are committed and visible to other mounts. */
  void awaitCommitted() throws IOException;

  /** Waits until it is known which of the blocks that an earlier process left are committed. */
  default void awaitRecovered() throws ErrorCodeException {}

  /** Delays a writer for a limited time while uploads are lagging. */
  default void throttle() {}

  /**
   * Called when no further flush will be requested. Data that is not durable is dropped, and the
   * loss is logged.
   */
  void abandon();

  /** Starts a background commit if one is due. */
  void scheduleCommitIfDue();

  /** See {@link FileIo#attachToCommit}. */
  boolean attachToCommit(SetAttributes.Builder set);

  /**
   * Orders an attribute change after the durable but uncommitted data, if that is possible without
   * waiting for its commit.
   *
   * @param action sends the change to the metaserver
   * @return the attributes afterwards; empty if the caller must still send the change
   */
  default Optional<Attributes> change(
      SetAttributes.Builder set, FileAttributeView.AttributeSource action) throws IOException {
    return Optional.empty();
  }

  /** Called before other mounts see a greater length, with zeros until data is written there. */
  default void beforeExtend() {}

  /**
   * Called when a writer closes the file and all data is durable. Returns once other mounts cannot
   * see only part of its writes.
   *
   * @param since the sequence number of the first block that it may have written
   */
  default void close(long since) throws IOException {}

  /** The file was removed: discards its pending data. */
  void onFileDeleted();
}
