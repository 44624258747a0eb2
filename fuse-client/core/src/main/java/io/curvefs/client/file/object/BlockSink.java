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

  /** Makes other mounts see the durable blocks, or wait for them. */
  default void announce() throws IOException {}

  /** Like {@link #announce}, but does nothing if it would have to wait for an upload. */
  default void tryAnnounce() throws IOException {}

  /**
   * Makes the next mount keep the durable appends that are not acknowledged. Needs no metaserver.
   *
   * @return whether there are such appends, and no writes at offsets
   */
  default boolean keepAppends() throws IOException {
    return false;
  }

  /** Drops the blocks that these attributes show to be obsolete; returns whether there were any. */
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

  /** The file was removed: discards its pending data. */
  void onFileDeleted();
}
