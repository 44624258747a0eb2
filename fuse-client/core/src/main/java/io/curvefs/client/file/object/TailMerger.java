package io.curvefs.client.file.object;

import com.github.benmanes.caffeine.cache.Cache;
import com.github.benmanes.caffeine.cache.Caffeine;
import com.google.protobuf.ByteString;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.bulk.InlineBlockDrain;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.id.SliceId;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.SliceCopier;
import io.curvefs.proto.ChunkExtents;
import io.curvefs.proto.CommitExtents;
import io.curvefs.proto.Extent;
import io.curvefs.proto.ReplaceExtents;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.slice.ChunkLayout;
import io.curvefs.slice.ExtentMergePlan;
import io.curvefs.slice.InlineBlocks;
import io.curvefs.slice.ReferencedObjectSet;
import io.curvefs.slice.VisibleExtents;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Merges the small extents that a mount has appended into larger ones, for example those of a log
 * that is fsynced after each line. Each mount merges its own appends, so the capacity for
 * compaction grows with the number of writers. Thread-safe.
 *
 * <p>A merge is safe against any concurrent change, because the metaserver applies it only if the
 * chunk still starts with the extents that were read. The file does not have to stay open.
 *
 * <p>The file's next commit waits for a merge, so appends cannot outrun it. However, a writer whose
 * commit was inline must not wait for the object store. In that case a small merge is sent inline
 * too, and any other merge runs in the background. Chunks with imported data are left to the
 * metaserver.
 *
 * <p>The inline blocks of {@link AppendedLogs} are also merged by age, so that a log costs one PUT
 * for each {@link InlineBlocks#MERGE_DELAY} instead of one for each line. Lines that are already
 * uploaded are not: that would save no PUT, and a dump may refer to their objects.
 */
public final class TailMerger {
  private static final Logger log = LoggerFactory.getLogger(TailMerger.class);

  /**
   * A chunk is examined about once per this many extents. The file's data version selects the
   * commit, so that mounts that append to one file do not all merge it at once. The interval is
   * prime, so that commits reach a multiple of it even if each advances the version by several.
   */
  private static final int CHECK_INTERVAL = 7;

  /**
   * A chunk with fewer extents is not merged. The limit is low enough that the mount merges a chunk
   * before the metaserver would compact it.
   */
  private static final int EXTENTS_MIN = 20;

  /** From this many extents on, a chunk without overwrites is merged whatever their size. */
  private static final int LARGE_EXTENTS_MIN = 80;

  private static final int MEMORY_BYTES = 32 << 20;
  private static final int MEMORY_WAIT_SECONDS = 1;
  private static final int CLOSE_WAIT_SECONDS = 2;

  /**
   * The maximum number of background merges. It leaves most background threads free for commits
   * while the object store hangs.
   */
  private static final int BACKGROUND_MERGES_MAX = 32;

  private final Scheduler scheduler;
  private final SliceCopier copier;
  private final BucketBlockLoader bucket;

  /** The files with a merge that no writer waits for. */
  private final Map<InodeId, CompletableFuture<@Nullable Void>> background =
      new ConcurrentHashMap<>();

  private final Semaphore memory;
  private final AppendedLogs logs;

  /**
   * The first extent of each merge whose copy has recently failed. Those merges are skipped, so
   * that an unreadable object does not slow down a writer again and again.
   */
  private final Cache<Extent, Boolean> failed;

  /**
   * Creates a merger.
   *
   * @param reads runs the GETs of merges
   */
  public TailMerger(BucketBlockLoader bucket, Scheduler scheduler, Executor reads) {
    this.bucket = bucket;
    this.scheduler = scheduler;
    this.logs = new AppendedLogs(scheduler::nanoTime);
    this.copier = new SliceCopier(scheduler, reads);
    this.memory = scheduler.newSemaphore(MEMORY_BYTES, false);
    this.failed =
        Caffeine.newBuilder()
            .maximumSize(10_000)
            .expireAfterWrite(Duration.ofMinutes(1))
            .ticker(scheduler::nanoTime)
            .executor(Runnable::run)
            .build();
  }

  /**
   * Keeps the data of a block that is inline or may be merged later. The caller holds the file's
   * lock.
   */
  void remember(ObjectIoContext store, PendingBlock block) {
    if (block.inline() != null
        || (block.extents().size() == 1 && startsWithinBlock(block.extents().get(0)))) {
      bucket.written().offer(store.key(block.id()), block.content());
    }
  }

  int running() {
    return background.size();
  }

  AppendedLogs logs() {
    return logs;
  }

  private static boolean startsWithinBlock(Extent extent) {
    return extent.getChunkOffset() % ChunkLayout.BLOCK_BYTES != 0;
  }

  /** Returns the indexes of the chunks to pass to {@link #merge} after a commit. */
  static List<Integer> dueChunks(CommitExtents.Builder commit, Attributes after) {
    if (commit.getLength() < after.length()) {
      return List.of(); // overwrites are left to the metaserver
    }
    int phase = Math.floorMod(after.dataVersion(), CHECK_INTERVAL);
    // With write-back, a pending mark may have advanced the version just before this commit, and so
    // have skipped the version that triggers a check.
    int marks = commit.getStagedCount() > 0 ? 1 : 0;
    List<Integer> due = new ArrayList<>();
    for (ChunkExtents chunk : commit.getChunksList()) {
      long appended = chunk.getExtentsList().stream().filter(TailMerger::startsWithinBlock).count();
      if (appended > 0 && appended + marks > phase) {
        due.add(chunk.getIndex());
      }
    }
    return due;
  }

  /**
   * Merges a chunk if that is worthwhile. A failure is only logged: the data is committed.
   *
   * @param inline whether the writer must not wait for the object store
   */
  void merge(
      ObjectIoContext store, InodeId inode, FileExtentCache chunks, int index, boolean inline) {
    try {
      if ((inline && background.containsKey(inode)) || plan(chunks.extents(index)) == null) {
        return;
      }
      chunks.invalidate(index); // the metaserver may have joined or compacted the cached extents
      List<Extent> before = chunks.extents(index);
      ExtentMergePlan plan = plan(before);
      if (plan == null) {
        return;
      }
      ReplaceExtents.Builder replace = replacement(inode, index, before, plan);
      if (!inline) {
        rewrite(store, plan, replace, () -> {});
      } else if (!tryRewriteInline(store, plan, replace)) {
        runInBackground(store, inode, () -> merge(store, inode, chunks, index, false));
      }
      chunks.invalidate(index);
    } catch (IOException e) {
      log.info("inode {}: appended data will be merged later: {}", inode, e.getMessage());
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  private static ReplaceExtents.Builder replacement(
      InodeId inode, int index, List<Extent> before, ExtentMergePlan plan) {
    return ReplaceExtents.newBuilder()
        .setInode(inode.value())
        .setIndex(index)
        .addAllBefore(before)
        .addAllAfter(plan.kept());
  }

  /** Starts to merge the logs whose oldest deferred block has the given age. Does not block. */
  void mergeLogs(ObjectIoContext store, Duration age) {
    for (AppendedLogs.Tail tail : logs.takeDue(age, BACKGROUND_MERGES_MAX - background.size())) {
      runInBackground(store, tail.inode(), () -> mergeTail(store, tail));
    }
  }

  /** Uploads the inline blocks at the end of a log as one object. */
  private void mergeTail(ObjectIoContext store, AppendedLogs.Tail tail) {
    int index = ChunkLayout.chunkIndex(tail.from());
    try {
      tail.chunks().invalidate(index);
      List<Extent> before = tail.chunks().extents(index);
      List<Extent> kept = new ArrayList<>();
      List<Extent> copied = new ArrayList<>();
      for (Extent piece : VisibleExtents.of(before).flattened()) {
        boolean isInTail = piece.getChunkOffset() >= ChunkLayout.chunkOffset(tail.from());
        (isInTail && isInline(store, tail.inode(), piece) ? copied : kept).add(piece);
      }
      if (copied.size() > 1 && before.stream().noneMatch(Extent::hasImported)) {
        ExtentMergePlan plan = new ExtentMergePlan(kept, copied, kept.size() + 1);
        rewrite(
            store,
            plan,
            replacement(tail.inode(), index, before, plan),
            () -> {
              // A drain that has ended during the upload has included the oldest block.
              if (!isInline(store, tail.inode(), copied.get(0))) {
                throw new ErrorCodeException(ErrorCode.CHANGED);
              }
            });
        tail.chunks().invalidate(index);
      }
    } catch (IOException e) {
      log.debug("inode {}: its lines are uploaded one by one: {}", tail.inode(), e.getMessage());
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  private static boolean isInline(ObjectIoContext store, InodeId inode, Extent piece)
      throws ErrorCodeException {
    Duration timeout = store.namespace().options().operationMax();
    return InlineBlockDrain.mayBeInline(piece)
        && store.meta().reads().inlineBlock(inode, piece.getSlice(), timeout) != null;
  }

  /** Skips the merge if the file has one running, or the mount has too many. */
  private void runInBackground(ObjectIoContext store, InodeId inode, Runnable merge) {
    CompletableFuture<@Nullable Void> done = new CompletableFuture<>();
    if (background.size() >= BACKGROUND_MERGES_MAX || background.putIfAbsent(inode, done) != null) {
      return;
    }
    store
        .background()
        .execute(
            () -> {
              try {
                merge.run();
              } finally {
                background.remove(inode);
                done.complete(null);
              }
            });
  }

  /**
   * Waits briefly for the background merges, because an aborted one leaves an unreferenced object.
   */
  void awaitIdle() {
    CompletableFuture<Boolean> idle =
        CompletableFuture.allOf(background.values().toArray(CompletableFuture<?>[]::new))
            .thenApply(done -> true);
    scheduler.join(
        scheduler.completeOnTimeout(idle, false, Duration.ofSeconds(CLOSE_WAIT_SECONDS)));
  }

  private @Nullable ExtentMergePlan plan(List<Extent> extents) {
    int count = extents.size();
    if (count < EXTENTS_MIN || extents.stream().anyMatch(Extent::hasImported)) {
      return null;
    }
    List<Extent> visible = VisibleExtents.of(extents).flattened();
    ExtentMergePlan plan = ExtentMergePlan.of(visible);
    if (plan.copied().isEmpty()
        || 2 * plan.extentsAfter() > count
        || failed.getIfPresent(plan.copied().get(0)) != null) {
      return null;
    }
    boolean manyAppends = count >= LARGE_EXTENTS_MIN && Set.copyOf(visible).containsAll(extents);
    return manyAppends || plan.isCheapFor(count) ? plan : null;
  }

  /** Sends the merged data in the request. Returns false if the merge needs the object store. */
  private boolean tryRewriteInline(
      ObjectIoContext store, ExtentMergePlan plan, ReplaceExtents.Builder replace)
      throws ErrorCodeException {
    InodeId inode = new InodeId(replace.getInode());
    ByteBuffer merged = mergeFromMemory(store, inode, plan.copied());
    if (merged == null) {
      return false;
    }
    SessionId session = store.meta().session();
    SliceId slice = store.sliceIds().next();
    List<Extent> placed = SliceCopier.remap(plan.copied(), slice);
    bucket.written().offer(keys(store, placed).get(0), List.of(merged));
    var unused =
        store
            .cache()
            .share(new SliceBlockId(slice.value(), 0, merged.remaining()), List.of(merged));
    replace
        .addAllAfter(placed)
        .addInlineBlocks(InlineBlocks.of(slice.value(), ByteString.copyFrom(merged)));
    boolean isLog = logs.contains(inode);
    try {
      store.namespace().content().compact(replace, session, isLog);
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.INLINE_DECLINED) {
        throw e;
      }
      store.smallWrites().onDeclined();
      return false;
    }
    if (isLog) {
      logs.onMerged(inode, replace.getIndex(), placed.get(0).getChunkOffset());
    }
    store.smallWrites().onAccepted(merged.capacity());
    keys(store, plan.copied()).forEach(bucket.written()::remove);
    return true;
  }

  /** Returns the data of the extents; null if it is too much for a request or not all in memory. */
  private @Nullable ByteBuffer mergeFromMemory(
      ObjectIoContext store, InodeId inode, List<Extent> extents) {
    int bytes = extents.stream().mapToInt(Extent::getLength).sum();
    if (bytes > InlineBlocks.COMMIT_BYTES_MAX) {
      return null;
    }
    ByteBuffer merged = ByteBuffer.allocate(bytes);
    for (Extent piece : extents) {
      // The cache has only small blocks, and only the last block of a slice can be small. A block
      // that is found therefore contains the whole extent.
      ByteBuffer source =
          bucket.written().find(store.key(ExtentBlocks.at(inode, piece, piece.getSliceOffset())));
      if (source == null) {
        return null;
      }
      merged.put(source.slice(piece.getSliceOffset() % ChunkLayout.BLOCK_BYTES, piece.getLength()));
    }
    return merged.flip();
  }

  /**
   * Uploads the merged data, and replaces the extents.
   *
   * @param afterUpload gives up the merge by failing with CHANGED
   */
  private void rewrite(
      ObjectIoContext store,
      ExtentMergePlan plan,
      ReplaceExtents.Builder replace,
      SliceCopier.WriteGuard afterUpload)
      throws IOException, InterruptedException {
    SessionId session = store.meta().session();
    SliceId slice = store.sliceIds().next();
    int bytes = SliceCopier.memoryBytes(plan.copied());
    if (!memory.tryAcquire(bytes, MEMORY_WAIT_SECONDS, TimeUnit.SECONDS)) {
      return;
    }
    try {
      copier.write(
          store.objects(),
          store.fileSystemUuid(),
          plan.copied(),
          slice,
          () -> {},
          sourcesOf(replace.getInode()));
    } catch (IOException e) {
      failed.put(plan.copied().get(0), true);
      throw e;
    } finally {
      memory.release(bytes);
    }
    List<Extent> placed = SliceCopier.remap(plan.copied(), slice);
    try {
      afterUpload.require();
      store.namespace().content().compact(replace.addAllAfter(placed), session);
      keys(store, plan.copied()).forEach(bucket.written()::remove);
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.CHANGED && e.errorCode() != ErrorCode.ENOENT) {
        throw e; // the request may have been applied, so its objects must stay
      }
      store.objects().delete(keys(store, placed));
    }
  }

  private SliceCopier.ObjectCache sourcesOf(long inode) {
    return new SliceCopier.ObjectCache() {
      @Override
      public @Nullable ByteBuffer find(String key) {
        return bucket.written().find(key);
      }

      @Override
      public void offer(String key, List<ByteBuffer> content) {
        bucket.written().offer(key, content);
      }

      @Override
      public boolean tryLoad(long slice, int index, ByteBuffer into) throws IOException {
        int length = into.remaining();
        if (index > 0 || length > InlineBlocks.COMMIT_BYTES_MAX) {
          return false;
        }
        bucket.load(
            new SliceBlockId(slice, 0, length, new SliceBlockId.OfInode(inode)),
            0,
            length,
            List.of(into));
        return true;
      }
    };
  }

  private static List<String> keys(ObjectIoContext store, List<Extent> extents) {
    List<String> keys = new ArrayList<>();
    ReferencedObjectSet.of(extents)
        .forEach(
            (slice, block, length) ->
                keys.add(ObjectKeys.block(store.fileSystemUuid(), slice, block, length)));
    return keys;
  }
}
