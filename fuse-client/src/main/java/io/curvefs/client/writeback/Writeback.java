package io.curvefs.client.writeback;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.cache.BlockSource;
import io.curvefs.client.content.StagedUsage;
import io.curvefs.client.data.BlockPlace;
import io.curvefs.client.data.BlockPlaces;
import io.curvefs.client.data.ChunkMap;
import io.curvefs.client.data.FileStore;
import io.curvefs.client.data.WriteState;
import io.curvefs.client.staging.Journal;
import io.curvefs.client.staging.StagedBlock;
import io.curvefs.id.InodeId;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The write-back journal in front of the bucket, for a mount: a {@link StagedCommits} for each file
 * over the same {@link StagedUploads}. Thread-safe.
 */
public final class Writeback implements BlockPlaces {
  private static final Logger log = LoggerFactory.getLogger(Writeback.class);

  private final FileStore store;
  private final Consumer<InodeId> drained;
  private final StagedUploads uploads;

  /** What an earlier mount has left, until its file takes it over. */
  @GuardedBy("this")
  private final Map<InodeId, List<StagedBlock>> left = new LinkedHashMap<>();

  private Writeback(
      Journal journal,
      Duration deadline,
      long uploadBytesMax,
      Duration pauseMin,
      FileStore store,
      ScheduledExecutorService timer,
      Consumer<InodeId> drained) {
    this.store = store;
    this.drained = drained;
    this.uploads =
        new StagedUploads(
            journal,
            store.objects(),
            store.buffer().pool(),
            uploadBytesMax,
            store.cache()::read,
            store::upload,
            store.clock(),
            deadline,
            pauseMin,
            timer);
    timer.scheduleWithFixedDelay(journal::watchDisk, 1, 1, TimeUnit.SECONDS);
    for (StagedBlock block : journal.recovered()) {
      left.computeIfAbsent(block.inode(), inode -> new ArrayList<>()).add(block);
    }
    if (!left.isEmpty()) {
      log.info(
          "{} files have data in {} left by an earlier mount; uploading it now",
          left.size(),
          journal.name());
    }
  }

  /**
   * Has blocks wait in a journal.
   *
   * @param journal stays the caller's
   * @param deadline age of what waits there from which on writers are held up
   * @param uploadBytesMax memory for blocks that are being uploaded; at least 24 MiB are used
   */
  public static Opener over(Journal journal, Duration deadline, long uploadBytesMax) {
    return over(journal, deadline, uploadBytesMax, StagedUploads.PAUSE_MIN);
  }

  /**
   * @param pauseMin before what could not be uploaded is tried again; each time it doubles
   */
  public static Opener over(
      Journal journal, Duration deadline, long uploadBytesMax, Duration pauseMin) {
    return (store, timer, drained) ->
        new Writeback(journal, deadline, uploadBytesMax, pauseMin, store, timer, drained);
  }

  /**
   * Blocks as the journal has them, or the object store behind it. What the journal cannot read may
   * have been uploaded before the last mount was killed.
   */
  public static BlockSource source(Journal journal, BlockSource objects) {
    return (id, offset, length, into) -> {
      try {
        if (!journal.read(id, offset, length, into)) {
          objects.load(id, offset, length, into);
        }
      } catch (Journal.UnreadableException e) {
        try {
          objects.load(id, offset, length, into);
        } catch (IOException none) {
          throw e;
        }
      }
    };
  }

  @Override
  public BlockPlace of(InodeId inode, ChunkMap chunks, WriteState state) {
    StagedCommits commits = new StagedCommits(store, inode, chunks, state, uploads, drained);
    List<StagedBlock> blocks;
    synchronized (this) {
      blocks = left.remove(inode);
    }
    if (blocks != null) {
      commits.recover(blocks);
      uploads.settle(commits::settle);
    }
    return commits;
  }

  @Override
  public synchronized List<InodeId> left() {
    return List.copyOf(left.keySet());
  }

  @Override
  public Optional<StagedUsage> staged() {
    return Optional.of(uploads.usage());
  }

  @Override
  public void hurry() {
    uploads.hurry();
  }

  @Override
  public boolean awaitUploaded(Duration bound) throws InterruptedException {
    return uploads.awaitEmpty(bound);
  }

  @Override
  public void close() {
    uploads.close();
  }
}
