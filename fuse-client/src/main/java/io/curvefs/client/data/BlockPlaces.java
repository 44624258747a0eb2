package io.curvefs.client.data;

import io.curvefs.client.content.Backlog;
import io.curvefs.id.InodeId;
import java.util.List;
import java.util.concurrent.ScheduledExecutorService;
import java.util.function.Consumer;

/** Where the files of a mount have their blocks made durable. Thread-safe. */
public interface BlockPlaces extends Backlog, AutoCloseable {
  /** The bucket alone. */
  Opener BUCKET =
      (store, timer, drained) ->
          (inode, chunks, state) ->
              new FileCommits(store, inode, chunks, state, CommitPolicy.WRITE_THROUGH);

  /** Begins when the mount does. */
  @FunctionalInterface
  interface Opener {
    /**
     * @param timer for pauses; runs nothing that blocks
     * @param drained hears of files that may have nothing left to commit
     */
    BlockPlaces open(FileStore store, ScheduledExecutorService timer, Consumer<InodeId> drained);
  }

  /** The place of one file's blocks. */
  BlockPlace of(InodeId inode, ChunkMap chunks, WriteState state);

  /** Files of which an earlier mount has left blocks that are durable and not committed. */
  default List<InodeId> left() {
    return List.of();
  }

  /** What is durable stays so. */
  @Override
  default void close() {}
}
