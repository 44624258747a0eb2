package io.curvefs.client.file.writeback;

import io.curvefs.client.file.object.FileExtentCache;
import io.curvefs.client.file.object.FileJournal;
import io.curvefs.client.file.object.JournalPosition;
import io.curvefs.client.file.object.ObjectIoContext;
import io.curvefs.client.file.object.PendingBlock;
import io.curvefs.client.file.writeback.journal.Journal;
import io.curvefs.client.file.writeback.journal.NewBlock;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Timestamp;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiConsumer;
import org.jspecify.annotations.Nullable;

/**
 * Chooses one file's journal at its first block, and appends the file's records to it. Thread-safe.
 */
final class JournalPlacement implements FileJournal {
  private final ObjectIoContext store;
  private final InodeId inode;
  private final FileExtentCache chunks;
  private final JournalUploadQueue uploads;
  private final BiConsumer<PendingBlock, @Nullable IOException> onAppended;

  /**
   * The journal that stores the file's blocks. Until one is chosen, this is the mount's first
   * journal.
   */
  private volatile Journal journal;

  private volatile boolean isPlaced;

  /** The value of {@link Journal#losses} when the file last handled a failure of the disk. */
  private volatile int lossesSeen;

  /**
   * Creates a placement that has not chosen a journal yet.
   *
   * @param onAppended runs on the journal's thread after each append, with the failure if there was
   *     one
   */
  JournalPlacement(
      ObjectIoContext store,
      InodeId inode,
      FileExtentCache chunks,
      JournalUploadQueue uploads,
      BiConsumer<PendingBlock, @Nullable IOException> onAppended) {
    this.store = store;
    this.inode = inode;
    this.chunks = chunks;
    this.uploads = uploads;
    this.onAppended = onAppended;
    this.journal = uploads.journals().all().get(0);
  }

  @Override
  public JournalPosition append(PendingBlock block, List<ByteBuffer> content) {
    block.setRestoredMillis(store.meta().fileSystem().getRestoredMillis());
    NewBlock record =
        new NewBlock(
            inode,
            block.id(),
            block.chunk(),
            block.extents(),
            block.fileEnd(),
            block.mtime(),
            chunks.generation(),
            block.basis().version(),
            block.placement(),
            block.restoredMillis(),
            block.includedVersion());
    if (!isPlaced) {
      Journal chosen = uploads.journals().choose(record);
      if (chosen == null) {
        return bypass();
      }
      place(chosen);
    }
    OptionalLong sequence =
        journal.append(record, content, failure -> onAppended.accept(block, failure));
    return sequence.isPresent()
        ? JournalPosition.of(journal.writerId(), sequence.getAsLong())
        : bypass();
  }

  void place(Journal chosen) {
    journal = chosen;
    isPlaced = true;
    lossesSeen = chosen.losses();
  }

  Journal journal() {
    return journal;
  }

  @Override
  public boolean isLost() {
    return journal.isLost();
  }

  @Override
  public JournalPosition bypass() {
    return new JournalPosition(journal.writerId(), 0, journal.lastAccepted());
  }

  @Override
  public CompletableFuture<Void> appendMtime(long upTo, Timestamp mtime) {
    return journal.appendMtime(inode, upTo, mtime);
  }

  @Override
  public void rename(PendingBlock block) {
    journal.rename(block.position().sequence(), block.id(), block.extents());
  }

  @Override
  public long lastUploadNanos() {
    return uploads.lastUploadNanos(journal);
  }

  /** Runs an action if the journal's disk has been lost since the last call. */
  void ifLostSince(Runnable action) {
    int losses = journal.losses();
    if (losses != lossesSeen) {
      action.run();
      lossesSeen = losses;
    }
  }
}
