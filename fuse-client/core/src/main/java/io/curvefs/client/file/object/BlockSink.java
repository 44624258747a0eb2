package io.curvefs.client.file.object;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.client.file.FileAttributeView;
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
  /** Starts making a block durable. Called once after it is sealed, without the file's lock. */
  void send(PendingBlock block);

  /**
   * Waits until all blocks queued before the call are durable, but not for later ones. Idempotent.
   *
   * @throws IOException if they are not: the data stays dirty, or was dropped and is counted in
   *     {@link UncommittedFileWrites#failures}
   */
  void awaitDurable() throws IOException;

  /**
   * Ensures that other mounts either see the durable blocks or wait for them, by committing the
   * blocks or by setting a pending mark.
   */
  default void announce() throws IOException {}

  /** Like {@link #announce}, but does nothing if it would have to wait for an upload. */
  default void tryAnnounce() throws IOException {}

  /**
   * Records that the next mount must keep the appends that are durable but not acknowledged,
   * instead of dropping them as late data. That needs no metaserver, unless the journal is full or
   * failing.
   *
   * @return whether the file has such appends, and no pending writes at fixed offsets
   */
  default boolean keepAppends() throws IOException {
    return false;
  }

  /**
   * Drops the blocks that the given attributes show to be obsolete, for example because another
   * mount has truncated the file. Returns whether the pending data may have changed, in which case
   * the caller must ask again.
   */
  @CanIgnoreReturnValue
  boolean dropObsolete(Attributes file) throws ErrorCodeException;

  /** Waits until all blocks queued before the call are committed and visible to other mounts. */
  void awaitCommitted() throws IOException;

  /** Delays a writer for a limited time while uploads are lagging. */
  default void throttle() {}

  /** Starts a background commit if one is due. */
  void scheduleCommitIfDue();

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

  /** Discards the pending data of a file that has been removed. */
  void onFileDeleted();
}
