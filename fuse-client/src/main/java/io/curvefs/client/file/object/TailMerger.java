package io.curvefs.client.file.object;

import com.github.benmanes.caffeine.cache.Cache;
import com.github.benmanes.caffeine.cache.Caffeine;
import io.curvefs.client.meta.Attributes;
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
import io.curvefs.slice.ChunkLayout;
import io.curvefs.slice.ExtentMergePlan;
import io.curvefs.slice.ReferencedObjectSet;
import io.curvefs.slice.VisibleExtents;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Merges the small extents that a mount appends, so that compaction scales with the number of
 * writers. The metaserver applies a merge only if the chunk still starts with the extents that were
 * read, which makes it safe against any concurrent change. Nothing depends on a file staying open.
 * Thread-safe.
 */
public final class TailMerger {
  private static final Logger log = LoggerFactory.getLogger(TailMerger.class);

  /**
   * A chunk is examined about once per this many extents. The file's data version selects the
   * commit, so that mounts that append to one file do not all merge it at once.
   */
  private static final int CHECK_INTERVAL = 8;

  /** Low enough for a merge to come before the metaserver would compact the chunk. */
  private static final int EXTENTS_MIN = 20;

  /** From this many extents on, a chunk without overwrites is merged whatever their size. */
  private static final int LARGE_EXTENTS_MIN = 80;

  private static final int MEMORY_BYTES = 32 << 20;
  private static final int MEMORY_WAIT_SECONDS = 1;

  private final SliceCopier copier = new SliceCopier();
  private final TailCache recent = new TailCache();
  private final Semaphore memory = new Semaphore(MEMORY_BYTES);

  /** The first extents of failed copies, so that an unreadable object does not slow a writer. */
  private final Cache<Extent, Boolean> failed =
      Caffeine.newBuilder().maximumSize(10_000).expireAfterWrite(Duration.ofMinutes(1)).build();

  /** Keeps the data of a block that may be merged later. The caller holds the file's lock. */
  void remember(ObjectIoContext store, PendingBlock block) {
    if (block.extents.size() == 1 && startsWithinBlock(block.extents.get(0))) {
      recent.offer(store.key(block.id), block.requireWindow().content());
    }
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
    List<Integer> due = new ArrayList<>();
    for (ChunkExtents chunk : commit.getChunksList()) {
      if (chunk.getExtentsList().stream().filter(TailMerger::startsWithinBlock).count() > phase) {
        due.add(chunk.getIndex());
      }
    }
    return due;
  }

  /** Merges a chunk if that is worthwhile. A failure is only logged: the data is committed. */
  void merge(ObjectIoContext store, InodeId inode, FileExtentCache chunks, int index) {
    try {
      if (plan(chunks.extents(index)) == null) {
        return;
      }
      chunks.invalidate(index); // the metaserver may have joined or compacted the cached extents
      List<Extent> before = chunks.extents(index);
      ExtentMergePlan plan = plan(before);
      if (plan != null) {
        rewrite(
            store,
            plan,
            ReplaceExtents.newBuilder()
                .setInode(inode.value())
                .setIndex(index)
                .addAllBefore(before));
        chunks.invalidate(index);
      }
    } catch (IOException e) {
      log.info("inode {}: appended data will be merged later: {}", inode, e.getMessage());
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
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

  private void rewrite(ObjectIoContext store, ExtentMergePlan plan, ReplaceExtents.Builder replace)
      throws IOException, InterruptedException {
    SessionId session = store.namespace().meta().session();
    SliceId slice = store.sliceIds().next();
    int bytes = SliceCopier.memoryBytes(plan.copied());
    if (!memory.tryAcquire(bytes, MEMORY_WAIT_SECONDS, TimeUnit.SECONDS)) {
      return;
    }
    try {
      copier.write(store.objects(), store.fileSystemUuid(), plan.copied(), slice, () -> {}, recent);
    } catch (IOException e) {
      failed.put(plan.copied().get(0), true);
      throw e;
    } finally {
      memory.release(bytes);
    }
    List<Extent> placed = SliceCopier.remap(plan.copied(), slice);
    try {
      store.namespace().compact(replace.addAllAfter(plan.kept()).addAllAfter(placed), session);
      keys(store, plan.copied()).forEach(recent::remove);
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.CHANGED && e.errorCode() != ErrorCode.ENOENT) {
        throw e; // the request may have been applied, so its objects must stay
      }
      store.objects().delete(keys(store, placed));
    }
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
