package io.curvefs.client.file.object;

import io.curvefs.client.file.UploadBacklog;
import io.curvefs.id.InodeId;
import java.util.List;
import java.util.concurrent.ScheduledExecutorService;
import java.util.function.Consumer;

/** Provides the sinks that make the blocks of a mount's files durable. Thread-safe. */
public interface BlockSinkProvider extends UploadBacklog, AutoCloseable {
  /** Writes directly to the bucket, without a journal. */
  SinkProviderFactory BUCKET =
      (store, timer, drained) ->
          (inode, chunks, state) ->
              new BlockUploader(store, inode, chunks, state, JournalCommitListener.NONE);

  /** Opens the provider when the mount starts. */
  @FunctionalInterface
  interface SinkProviderFactory {
    /**
     * Opens the provider.
     *
     * @param timer schedules delays; its tasks must not block
     * @param drained is notified of files that may have nothing left to commit
     */
    BlockSinkProvider open(
        ObjectIoContext store, ScheduledExecutorService timer, Consumer<InodeId> drained);
  }

  /** Returns the sink for one file's blocks. */
  BlockSink of(InodeId inode, FileExtentCache chunks, UncommittedFileWrites state);

  /** Returns the files for which an earlier mount left durable but uncommitted blocks. */
  default List<InodeId> recoveredFiles() {
    return List.of();
  }

  /** Closes the provider. Durable data stays durable. */
  @Override
  default void close() {}
}
