package io.curvefs.client.file.object;

import io.curvefs.cache.BlockCache;
import io.curvefs.cache.SharedCacheAccess;
import io.curvefs.client.file.DirtyMemoryLimiter;
import io.curvefs.client.file.FileDataListener;
import io.curvefs.client.file.FileIo;
import io.curvefs.client.file.FileIoProvider;
import io.curvefs.client.file.FileIoRegistry;
import io.curvefs.client.file.PageChecksums;
import io.curvefs.client.file.PendingManifests;
import io.curvefs.client.file.SliceUploader;
import io.curvefs.client.file.UploadBacklog;
import io.curvefs.client.file.cached.MountReadAhead;
import io.curvefs.client.file.prefetch.SiblingReadAhead;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.id.InodeId;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.proto.FileChunks;
import io.curvefs.proto.IndexedChunk;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.runtime.time.WallClock;
import io.curvefs.slice.ChunkLayout;
import io.curvefs.slice.InlineBlocks;
import io.curvefs.slice.SmallWritesStates;
import java.io.IOException;
import java.time.Duration;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The data path of a mount whose files are stored as objects. Thread-safe. */
public final class ObjectFileIoProvider implements FileIoProvider {
  private static final Logger log = LoggerFactory.getLogger(ObjectFileIoProvider.class);

  /**
   * The longest time that an unmount waits for pending marks to be set. The metaservers may not
   * respond, for example because they are shutting down too.
   */
  private static final Duration FINAL_MARKS_TIMEOUT = Duration.ofSeconds(5);

  private static final int FLUSH_THREADS_MAX = 128;
  private static final int COMMIT_THREADS_MAX = 128;
  private static final int MERGE_READ_THREADS_MAX = 128;

  private final ObjectIoContext store;
  private final ExecutorService flushes;
  private final ExecutorService background;

  /** Stores whole files in the disk cache, which may be slow or hang. */
  private final ExecutorService wholeFileExecutor;

  private final ExecutorService mergeReads;
  private final ScheduledExecutorService timer;
  private final FileDataListener listener;
  private final SiblingReadAhead siblings;
  private final FileIoRegistry<ObjectBackedFileIo> files;
  private final BlockSinkProvider sinks;
  private final MountReadAhead readAhead;

  /**
   * Creates the data path and starts its timers.
   *
   * @param bucket remains owned by the caller, as does {@code cache}
   * @param commitAge the age at which the dirty data of an open file is committed
   * @param opener opens the sinks that make written data durable
   */
  public ObjectFileIoProvider(
      NamespaceClient namespace,
      MetaClient meta,
      BucketBlockLoader bucket,
      BlockCache cache,
      DirtyMemoryLimiter buffer,
      WallClock clock,
      Duration commitAge,
      FileDataListener listener,
      BlockSinkProvider.SinkProviderFactory opener) {
    this.listener = listener;
    this.readAhead = new MountReadAhead(cache, System::nanoTime);
    ObjectStore objects = bucket.objects();
    buffer.followUploadWindow(objects::uploadWindowBytes);
    Scheduler scheduler = meta.scheduler();
    this.flushes = scheduler.newElasticPool("data-flush", FLUSH_THREADS_MAX);
    this.background = scheduler.newElasticPool("data-commit", COMMIT_THREADS_MAX);
    this.mergeReads = scheduler.newElasticPool("slice-copy", MERGE_READ_THREADS_MAX);
    this.wholeFileExecutor = scheduler.newElasticPool("data-keep", 1);
    this.timer = scheduler.newScheduledPool("data-timer", 1);
    this.store =
        new ObjectIoContext(
            namespace,
            meta,
            meta.state(),
            objects,
            cache,
            buffer,
            new SliceIdGenerator(meta::sliceSession, clock.micros(), meta.state()),
            meta.fileSystem().getUuid(),
            clock,
            scheduler,
            flushes,
            background,
            new WholeFileCacher(cache::cacheWholeFile, wholeFileExecutor),
            new TailMerger(bucket, scheduler, mergeReads),
            new SmallWritePolicy(
                () -> SmallWritesStates.isActive(meta.fileSystem()), scheduler::nanoTime),
            new AtomicLong(),
            new PageChecksums());
    this.files =
        new FileIoRegistry<>(
            this::file, ObjectBackedFileIo::abandon, ObjectBackedFileIo::hasPending);
    this.sinks = opener.open(store, timer, files::removeIfIdle);
    this.siblings = new SiblingReadAhead(namespace, this::fetchAhead);
    sinks.recoveredFiles().forEach(files::retain);
    timer.scheduleWithFixedDelay(
        () -> {
          flushOlderThan(commitAge);
          mergeLogsOlderThan(InlineBlocks.MERGE_DELAY);
        },
        1,
        1,
        TimeUnit.SECONDS);
    timer.scheduleWithFixedDelay(this::renewReadAhead, 1, 1, TimeUnit.SECONDS);
  }

  public SmallWritePolicy smallWrites() {
    return store.smallWrites();
  }

  private ObjectBackedFileIo file(InodeId inode) {
    return new ObjectBackedFileIo(store, inode, listener, sinks, readAhead);
  }

  @Override
  public ObjectBackedFileIo open(InodeId inode) {
    return files.open(inode);
  }

  @Override
  public @Nullable ObjectBackedFileIo find(InodeId inode) {
    return files.find(inode);
  }

  @Override
  public void close(FileIo file) {
    files.close(file);
  }

  @Override
  public SiblingReadAhead siblings() {
    return siblings;
  }

  private void fetchAhead(FileChunks file) {
    for (IndexedChunk chunk : file.getChunksList()) {
      ExtentBlocks.within(
          new InodeId(file.getInode().getId()),
          chunk.getChunk().getExtentsList(),
          0,
          ChunkLayout.CHUNK_BYTES,
          (piece, id) -> store.cache().prefetch(id));
    }
  }

  private void renewReadAhead() {
    files.all().forEach(ObjectBackedFileIo::renewReadAhead);
    store.cache().expire();
  }

  /** Starts to flush the files whose oldest dirty data has the given age. */
  public void flushOlderThan(Duration age) {
    files.all().forEach(file -> file.flushOlderThan(age));
  }

  /** Starts to merge the logs whose oldest inline block has the given age. */
  public void mergeLogsOlderThan(Duration age) {
    store.tails().mergeLogs(store, age);
  }

  /** Returns the number of merges that run in the background. */
  public int mergesRunning() {
    return store.tails().running();
  }

  @Override
  public Map<InodeId, String> flushAll() {
    return files.flushAll(store.scheduler(), FileIo::makeDurable);
  }

  @Override
  public Map<InodeId, String> flushForUnmount() {
    Queue<CompletableFuture<?>> marks = new ConcurrentLinkedQueue<>();
    Map<InodeId, String> failures =
        files.flushAll(
            store.scheduler(),
            file -> {
              if (file.flushForUnmount()) {
                marks.add(CompletableFuture.runAsync(() -> mark(file), store.background()));
              }
            });
    CompletableFuture<Boolean> marked =
        CompletableFuture.allOf(marks.toArray(CompletableFuture<?>[]::new)).thenApply(all -> true);
    store.scheduler().join(store.scheduler().completeOnTimeout(marked, false, FINAL_MARKS_TIMEOUT));
    return failures;
  }

  private static void mark(FileIo file) {
    try {
      file.markJournaled();
    } catch (IOException e) {
      log.info(
          "inode {}: other hosts will not wait for its appends: {}", file.inode(), e.getMessage());
    }
  }

  @Override
  public void awaitVisible() throws IOException {
    if (sinks.staged().map(usage -> usage.blocks() > 0).orElse(false)) {
      for (ObjectBackedFileIo file : files.all()) {
        file.awaitVisible();
      }
    }
  }

  @Override
  public SliceUploader sliceUploader() {
    return new ObjectSliceUploader(store);
  }

  @Override
  public @Nullable PendingManifests manifests() {
    SharedCacheAccess shared = store.cache().shared();
    return shared == null ? null : new PendingManifests(shared);
  }

  @Override
  public UploadBacklog backlog() {
    return sinks;
  }

  /**
   * Stops the data path, and drops any data that is not durable. The caller must call {@link
   * #flushForUnmount} first.
   */
  @Override
  public void close() {
    siblings.close();
    files.all().forEach(ObjectBackedFileIo::abandon);
    sinks.close();
    timer.shutdownNow();
    store.tails().awaitIdle();
    flushes.shutdownNow();
    background.shutdownNow();
    // Not shutdownNow, because a merge would wait for the reads that were discarded.
    mergeReads.shutdown();
    wholeFileExecutor.shutdownNow();
  }
}
