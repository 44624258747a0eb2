package io.curvefs.client.data;

import io.curvefs.client.content.Backlog;
import io.curvefs.id.InodeId;
import java.util.List;
import java.util.concurrent.ScheduledExecutorService;
import java.util.function.Consumer;

/** Provides the sinks that make the blocks of a mount's files durable. Thread-safe. */
public interface BlockPlaces extends Backlog, AutoCloseable {
  /** Writes directly to the bucket, without a journal. */
  Opener BUCKET =
      (store, timer, drained) ->
          (inode, chunks, state) ->
              new FileCommits(store, inode, chunks, state, CommitPolicy.WRITE_THROUGH);

  /** Opens the provider when the mount starts. */
  @FunctionalInterface
  interface Opener {
    /**
     * Opens the provider.
     *
     * @param timer schedules delays; its tasks must not block
     * @param drained is notified of files that may have nothing left to commit
     */
    BlockPlaces open(FileStore store, ScheduledExecutorService timer, Consumer<InodeId> drained);
  }

  /** Returns the sink for one file's blocks. */
  BlockPlace of(InodeId inode, ChunkMap chunks, WriteState state);

  /** Returns the files for which an earlier mount left durable but uncommitted blocks. */
  default List<InodeId> left() {
    return List.of();
  }

  /** Closes the provider. Durable data stays durable. */
  @Override
  default void close() {}
}
