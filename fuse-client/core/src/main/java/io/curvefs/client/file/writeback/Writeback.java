package io.curvefs.client.file.writeback;

import io.curvefs.cache.CacheMissBlockLoader;
import io.curvefs.client.file.FileDataListener;
import io.curvefs.client.file.FileWriters;
import io.curvefs.client.file.WriteBackBacklogStats;
import io.curvefs.client.file.object.BlockSink;
import io.curvefs.client.file.object.BlockSinkProvider;
import io.curvefs.client.file.object.FileExtentCache;
import io.curvefs.client.file.object.ObjectIoContext;
import io.curvefs.client.file.object.UncommittedFileWrites;
import io.curvefs.client.file.writeback.journal.Journal;
import io.curvefs.client.file.writeback.journal.JournalSet;
import io.curvefs.client.file.writeback.journal.StagedBlock;
import io.curvefs.client.file.writeback.journal.UnreadableException;
import io.curvefs.client.meta.session.PendingWriteClient;
import io.curvefs.client.state.FileHandleRecord;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Timestamp;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Write-back for a mount: creates a {@link JournaledBlockUploader} for each file, all sharing one
 * {@link JournalUploadQueue}. Thread-safe.
 */
public final class Writeback implements BlockSinkProvider {
  private static final Logger log = LoggerFactory.getLogger(Writeback.class);

  private final ObjectIoContext store;
  private final Consumer<InodeId> drained;
  private final JournalUploadQueue uploads;
  private final UploadRequestPoller requests;
  private final SharedCacheCopier copier;

  /** Blocks left by an earlier mount, until their file adopts them. */
  private final Map<InodeId, List<Leftover>> recovered = new ConcurrentSkipListMap<>();

  /**
   * The files that are still open for writing through handles inherited from the previous worker.
   * Their recovered data is not late.
   */
  private final Set<InodeId> stillWritten;

  /** One file's blocks in one journal, oldest first. */
  private record Leftover(Journal journal, List<StagedBlock> blocks) {
    Instant staged() {
      Timestamp last = blocks.get(blocks.size() - 1).staged();
      return Instant.ofEpochSecond(last.getSeconds(), last.getNanos());
    }
  }

  private Writeback(
      JournalSet journals,
      BooleanSupplier cpuPressure,
      Duration deadline,
      long uploadBytesMax,
      Duration pauseMin,
      ObjectIoContext store,
      ScheduledExecutorService timer,
      Consumer<InodeId> drained) {
    this.store = store;
    this.drained = drained;
    this.stillWritten = FileHandleRecord.inheritedWritable(store.meta().state());
    this.requests = new UploadRequestPoller(store.meta());
    this.copier = new SharedCacheCopier(store);
    this.uploads =
        new JournalUploadQueue(
            journals,
            store.objects(),
            store.buffer().pool(),
            uploadBytesMax,
            store.cache()::read,
            copier::upload,
            store.clock(),
            store.scheduler(),
            cpuPressure,
            deadline,
            pauseMin,
            timer);
    timer.scheduleWithFixedDelay(
        () -> journals.all().forEach(Journal::watchDisk), 1, 1, TimeUnit.SECONDS);
    PendingWriteClient marks = store.meta().pendingWrites();
    marks.hold(journals::held);
    if (journals.held().getAcceptsWrites() && !marks.isAvailable()) {
      log.warn(
          "write-back: close and fsync wait for the upload until the metaservers have enabled write-back, because other hosts would read incomplete files");
    }
    for (Journal journal : journals.all()) {
      journal.recovered().stream()
          .collect(Collectors.groupingBy(StagedBlock::inode))
          .forEach(
              (inode, blocks) ->
                  recovered
                      .computeIfAbsent(inode, same -> new ArrayList<>())
                      .add(new Leftover(journal, blocks)));
    }
    if (!recovered.isEmpty()) {
      log.info(
          "{} files have data in {} left by an earlier mount; uploading it now",
          recovered.size(),
          journals.name());
    }
  }

  /**
   * Returns an opener that stages blocks in journals.
   *
   * @param journals which the caller still owns
   * @param cpuPressure whether uploads would take CPU time from a save
   * @param deadline the age of staged data at which writers are throttled
   * @param uploadBytesMax the memory for blocks being uploaded; at least 24 MiB is used
   */
  public static SinkProviderFactory over(
      JournalSet journals, BooleanSupplier cpuPressure, Duration deadline, long uploadBytesMax) {
    return over(journals, cpuPressure, deadline, uploadBytesMax, JournalUploadQueue.PAUSE_MIN);
  }

  /**
   * Returns an opener with a custom retry delay.
   *
   * @param pauseMin the initial delay before a failed upload is retried, doubled on each retry
   */
  public static SinkProviderFactory over(
      JournalSet journals,
      BooleanSupplier cpuPressure,
      Duration deadline,
      long uploadBytesMax,
      Duration pauseMin) {
    return (store, timer, drained) ->
        new Writeback(
            journals, cpuPressure, deadline, uploadBytesMax, pauseMin, store, timer, drained);
  }

  /**
   * Returns a source that reads blocks from the journal and falls back to the object store. A block
   * that the journal cannot read may have been uploaded before the previous mount was killed.
   */
  public static CacheMissBlockLoader source(JournalSet journals, CacheMissBlockLoader objects) {
    return (id, offset, length, into) -> {
      try {
        if (!journals.read(id, offset, length, into)) {
          objects.load(id, offset, length, into);
        }
      } catch (UnreadableException e) {
        try {
          objects.load(id, offset, length, into);
        } catch (IOException none) {
          throw e;
        }
      }
    };
  }

  @Override
  public BlockSink of(InodeId inode, FileExtentCache chunks, UncommittedFileWrites state) {
    JournaledBlockUploader commits =
        new JournaledBlockUploader(store, inode, chunks, state, uploads, requests, copier, drained);
    List<Leftover> parts = recovered.remove(inode);
    if (parts != null) {
      parts.sort(Comparator.comparing(Leftover::staged));
      Leftover newest = parts.remove(parts.size() - 1);
      state.setWriters(writersOf(inode));
      commits.recover(newest.journal, newest.blocks);
      uploads.reconcile(() -> commitEarlier(inode, parts.iterator(), commits::reconcile));
    }
    return commits;
  }

  private FileWriters writersOf(InodeId inode) {
    return stillWritten.contains(inode) ? FileWriters.ALIVE : FileWriters.DEAD;
  }

  /**
   * Commits or drops the recovered blocks that a file has in journals other than its newest. They
   * are handled one journal at a time, as if other hosts had written them. A file has blocks in
   * several journals if a crash has lost the record of their commit, or if a disk was absent for a
   * while. The file cannot be accessed before {@code then} has run.
   */
  private void commitEarlier(InodeId inode, Iterator<Leftover> parts, Runnable then) {
    if (!parts.hasNext()) {
      then.run();
      return;
    }
    Leftover part = parts.next();
    FileExtentCache chunks =
        new FileExtentCache(store.namespace(), store.scheduler(), inode, FileDataListener.IGNORING);
    UncommittedFileWrites state = new UncommittedFileWrites(store, inode, chunks);
    JournaledBlockUploader commits =
        new JournaledBlockUploader(
            store, inode, chunks, state, uploads, requests, copier, same -> {});
    state.setWriters(writersOf(inode));
    commits.recover(part.journal, part.blocks);
    try {
      commits.reconcile();
    } finally {
      whenDrained(state, commits, () -> commitEarlier(inode, parts, then));
    }
  }

  private void whenDrained(UncommittedFileWrites state, BlockSink commits, Runnable then) {
    if (state.overlay().hasPending()) {
      // A commit that was due may have been skipped during a backoff.
      commits.scheduleCommitIfDue();
      uploads.reconcileLater(() -> whenDrained(state, commits, then));
    } else {
      then.run();
    }
  }

  @Override
  public boolean lacksJournal() {
    return uploads.journals().lacksJournal();
  }

  @Override
  public List<InodeId> recoveredFiles() {
    return List.copyOf(recovered.keySet());
  }

  @Override
  public Optional<WriteBackBacklogStats> staged() {
    return Optional.of(uploads.usage());
  }

  @Override
  public boolean awaitUploaded(Duration bound) throws InterruptedException {
    return uploads.awaitEmpty(bound);
  }

  @Override
  public void close() {
    requests.close();
    copier.close();
    uploads.close();
  }
}
