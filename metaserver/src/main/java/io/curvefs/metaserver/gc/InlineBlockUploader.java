package io.curvefs.metaserver.gc;

import io.curvefs.error.ErrorCode;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.group.InlineUploadQueue;
import io.curvefs.metaserver.group.LeaderState;
import io.curvefs.metaserver.group.MetadataRaftGroup;
import io.curvefs.metaserver.session.SessionOpenInodeTracker.FileKey;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.proto.DrainInlineBlocks;
import io.curvefs.proto.DropInlineBlocks;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.InlineBacklog;
import io.curvefs.proto.InlineBlock;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.QueuedUpload;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.runtime.rpc.NotLeaderException;
import io.curvefs.runtime.rpc.RpcErrors;
import io.curvefs.slice.InlineBlocks;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.function.BooleanSupplier;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Uploads the inline blocks of the groups that this server leads, and then drops their rows. It
 * waits for neither a store nor Raft, so one thread serves all file systems.
 */
public final class InlineBlockUploader {
  private static final Logger log = LoggerFactory.getLogger(InlineBlockUploader.class);

  /** The interval of {@link #runRound}, and so of the entries that drop rows. */
  public static final int ROUND_MILLIS = 250;

  private static final int DRAIN_INODES_MAX = 10_000;
  private static final int DRAIN_WAIT_MILLIS_MAX = 5000;

  private final Supplier<Collection<MetadataRaftGroup>> groups;
  private final Supplier<Map<Integer, FileSystem>> fileSystems;
  private final ObjectStoreProvider stores;
  private final BooleanSupplier diskIsLow;
  private final LongSupplier nanoTime;
  private final Executor thread;

  /** The queues for which a step is scheduled. */
  private final Set<LedQueue> scheduled = ConcurrentHashMap.newKeySet();

  /** Confined to {@link #thread}. */
  private final List<WaitingDrain> drains = new ArrayList<>();

  private record LedQueue(
      MetadataRaftGroup group, LeaderState leadership, InlineUploadQueue queue) {}

  private record WaitingDrain(
      InlineUploadQueue queue, DrainInlineBlocks request, CompletableFuture<Boolean> ended) {}

  /**
   * Creates the uploader.
   *
   * @param fileSystems the active file systems, by ID
   * @param thread a single thread, on which the caller also schedules {@link #runRound}
   */
  public InlineBlockUploader(
      Supplier<Collection<MetadataRaftGroup>> groups,
      Supplier<Map<Integer, FileSystem>> fileSystems,
      ObjectStoreProvider stores,
      BooleanSupplier diskIsLow,
      LongSupplier nanoTime,
      Executor thread) {
    this.groups = groups;
    this.fileSystems = fileSystems;
    this.stores = stores;
    this.diskIsLow = diskIsLow;
    this.nanoTime = nanoTime;
    this.thread = thread;
  }

  /** Starts the uploads that are due and drops finished blocks. Reads no rows of an idle group. */
  public void runRound() {
    drains.removeIf(drain -> drain.ended.isDone());
    for (MetadataRaftGroup group : groups.get()) {
      LeaderState leadership = group.leadership();
      if (leadership != null) {
        leadership.uploads().setDiskIsLow(diskIsLow.getAsBoolean());
        for (InlineUploadQueue queue : leadership.uploads().all()) {
          step(new LedQueue(group, leadership, queue), true);
        }
      }
    }
  }

  /** Serves a {@link DrainInlineBlocks} request. May be called on any thread. */
  public CompletableFuture<ReadReply> drain(MetadataRaftGroup group, ReadRequest request) {
    LeaderState leadership = group.leadership();
    if (leadership == null) {
      return CompletableFuture.failedFuture(new NotLeaderException(null));
    }
    DrainInlineBlocks drain = request.getDrainInlineBlocks();
    if (drain.getInodesCount() > DRAIN_INODES_MAX) {
      return RpcErrors.failedWith(
          ErrorCode.BAD_REQUEST, "at most " + DRAIN_INODES_MAX + " inodes at once");
    }
    return group
        .barrier(leadership)
        .thenComposeAsync(
            passed -> {
              InlineUploadQueue queue =
                  leadership.uploads().current(request.getTarget().getFileSystem());
              return queue == null
                  ? CompletableFuture.completedFuture(InlineBacklog.getDefaultInstance())
                  : awaitDrained(new LedQueue(group, leadership, queue), drain);
            },
            thread)
        .thenApply(left -> ReadReply.newBuilder().setInlineBacklog(left).build());
  }

  private CompletableFuture<InlineBacklog> awaitDrained(LedQueue led, DrainInlineBlocks request) {
    InlineBacklog left = led.queue.expedite(request);
    if (left.getBlocks() == 0) {
      return CompletableFuture.completedFuture(left);
    }
    DrainInlineBlocks bounded = request.toBuilder().setUpTo(left.getUpTo()).build();
    CompletableFuture<Boolean> ended = new CompletableFuture<>();
    drains.add(new WaitingDrain(led.queue, bounded, ended));
    step(led, false);
    long millis = Math.min(Integer.toUnsignedLong(request.getWaitMillis()), DRAIN_WAIT_MILLIS_MAX);
    return led.group
        .scheduler()
        .completeOnTimeout(ended, false, Duration.ofMillis(millis))
        .thenApplyAsync(drained -> led.queue.expedite(bounded), thread);
  }

  private void scheduleStep(LedQueue led) {
    if (scheduled.add(led)) {
      thread.execute(
          () -> {
            scheduled.remove(led);
            step(led, false);
          });
    }
  }

  private void step(LedQueue led, boolean isRound) {
    if (led.queue.isEmpty() || led.group.leadership() != led.leadership) {
      return;
    }
    MaintenanceScheduler.attempt(
        led.group,
        () -> {
          int id = led.queue.rows().fileSystem();
          FileSystem fileSystem = fileSystems.get().get(id);
          InlineUploadQueue.KeptGarbage kept =
              (inode, logIndex) ->
                  led.leadership.mergeGrace().keeps(new FileKey(id, new InodeId(inode)), logIndex);
          for (QueuedUpload upload :
              led.queue.startDue(nanoTime.getAsLong(), fileSystem != null, kept)) {
            put(led, Objects.requireNonNull(fileSystem), upload)
                .whenCompleteAsync((done, failure) -> endUpload(led, upload, failure), thread);
          }
          drop(led, led.queue.startDrop(!isRound));
        });
  }

  private CompletableFuture<?> put(LedQueue led, FileSystem fileSystem, QueuedUpload upload) {
    try {
      InlineBlock block = led.queue.rows().block(upload.getInode(), upload.getSlice());
      if (block == null || !InlineBlocks.isIntact(block)) {
        throw new IOException(
            "an inline block of inode " + upload.getInode() + " is damaged on this metaserver");
      }
      return stores
          .of(fileSystem)
          .put(
              ObjectKeys.block(fileSystem.getUuid(), upload.getSlice(), 0, upload.getLength()),
              List.of(ByteBuffer.wrap(block.getData().toByteArray())));
    } catch (IOException | RuntimeException e) {
      return CompletableFuture.failedFuture(e);
    }
  }

  private void endUpload(LedQueue led, QueuedUpload upload, @Nullable Throwable failure) {
    String problem =
        failure == null ? null : String.valueOf(RpcErrors.unwrap(failure).getMessage());
    if (problem != null && led.queue.problem().isEmpty()) {
      log.warn(
          "group {}: cannot upload small writes of file system {}; they stay on the metaservers"
              + " and will be retried. Give this host write access to the bucket, or correct the"
              + " endpoint or keys with 'curvefs fs set': {}",
          led.group.id(),
          led.queue.rows().fileSystem(),
          problem);
    }
    led.queue.endUpload(upload, problem);
    scheduleStep(led);
  }

  private void drop(LedQueue led, List<QueuedUpload> finished) {
    if (finished.isEmpty()) {
      return;
    }
    DropInlineBlocks.Builder drop =
        DropInlineBlocks.newBuilder()
            .setFileSystem(led.queue.rows().fileSystem())
            .addAllUploads(finished);
    led.group
        .proposeNow(led.leadership, LogEntry.newBuilder().setDropInlineBlocks(drop))
        .whenCompleteAsync(
            (outcome, failure) -> {
              led.queue.endDrop(failure == null ? finished : List.of());
              if (failure == null) { // else the next round retries
                completeDrains(led.queue);
                scheduleStep(led);
              }
            },
            thread);
  }

  private void completeDrains(InlineUploadQueue queue) {
    for (WaitingDrain drain : drains) {
      if (drain.queue == queue
          && !drain.ended.isDone()
          && queue.expedite(drain.request).getBlocks() == 0) {
        drain.ended.complete(true);
      }
    }
  }
}
