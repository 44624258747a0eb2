package io.curvefs.cache.disk;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.cache.DiskCacheEntryId;
import io.curvefs.cache.SliceBlockId;
import java.io.IOException;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * Sweeps a {@link DiskCacheIndex} for the blocks of removed files and outdated versions, one batch
 * at a time, when space is needed. It asks about a sample of a batch first, and backs off unless
 * the batch frees space. The cost therefore depends on the space that is freed, and not on the size
 * of the cache. Thread-safe.
 */
final class RemovedBlockFinder {
  private static final int BATCH = 1024;
  private static final int SAMPLES = 32;

  /** A batch is productive if it frees one part in this many of its bytes. */
  private static final int PRODUCTIVE_DIVISOR = 64;

  private static final long BACKOFF_STEP_MILLIS = 20;
  private static final long BACKOFF_MILLIS_MAX = 10_000;

  /**
   * A call after so long a break does not wait for the backoff, because a new job may have begun.
   */
  private static final long BREAK_MILLIS = 2_000;

  private final List<Map<DiskCacheEntryId, DiskIndexEntry>> shards;
  private final RemovedFiles removedFiles;
  private final Predicate<DiskIndexEntry> markRemoved;
  private final InstantSource clock;

  @GuardedBy("this")
  private final List<Iterator<DiskIndexEntry>> cursors;

  @GuardedBy("this")
  private boolean wasProductive;

  @GuardedBy("this")
  private long backoffMillis;

  @GuardedBy("this")
  private long searchedAt;

  @GuardedBy("this")
  private long calledAt;

  /**
   * @param shards concurrent maps
   * @param markRemoved returns whether that made the entry's space available
   */
  RemovedBlockFinder(
      List<Map<DiskCacheEntryId, DiskIndexEntry>> shards,
      RemovedFiles removedFiles,
      Predicate<DiskIndexEntry> markRemoved,
      InstantSource clock) {
    this.shards = shards;
    this.removedFiles = removedFiles;
    this.markRemoved = markRemoved;
    this.clock = clock;
    this.cursors =
        new ArrayList<>(shards.stream().map(shard -> shard.values().iterator()).toList());
  }

  /**
   * Searches the next batch, unless it is backing off. Returns whether another search may follow at
   * once.
   */
  synchronized boolean search() {
    long now = clock.millis();
    boolean isDue = Math.abs(now - searchedAt) >= backoffMillis || now - calledAt >= BREAK_MILLIS;
    calledAt = now;
    if (!isDue) {
      return false;
    }
    try {
      wasProductive = markRemovedIn(nextBatch());
      backoffMillis =
          wasProductive ? 0 : Math.min(BACKOFF_MILLIS_MAX, backoffMillis + BACKOFF_STEP_MILLIS);
    } catch (IOException e) { // the blocks count as live until the metaservers respond
      wasProductive = false;
      backoffMillis = BACKOFF_MILLIS_MAX;
    }
    searchedAt = clock.millis();
    calledAt = searchedAt;
    return wasProductive;
  }

  /** Takes entries from the shards in turn, so that the batch represents the whole index. */
  @GuardedBy("this")
  private List<DiskIndexEntry> nextBatch() {
    List<DiskIndexEntry> batch = new ArrayList<>();
    for (int round = 0, before = -1; batch.size() > before && batch.size() < BATCH; round++) {
      before = batch.size();
      for (int shard = 0; shard < shards.size(); shard++) {
        DiskIndexEntry entry = round < shards.get(shard).size() ? nextOf(shard) : null;
        if (entry != null) {
          batch.add(entry);
        }
      }
    }
    batch.removeIf(entry -> entry.inode == 0);
    return batch;
  }

  @GuardedBy("this")
  private @Nullable DiskIndexEntry nextOf(int shard) {
    if (!cursors.get(shard).hasNext()) {
      cursors.set(shard, shards.get(shard).values().iterator());
    }
    return cursors.get(shard).hasNext() ? cursors.get(shard).next() : null;
  }

  /** Returns whether the batch was productive. */
  @GuardedBy("this")
  private boolean markRemovedIn(List<DiskIndexEntry> batch) throws IOException {
    long bytes = batch.stream().mapToLong(entry -> entry.id().bytes()).sum();
    boolean mayHaveRemoved =
        !batch.isEmpty() && (wasProductive || !removedFiles.among(sample(batch, bytes)).isEmpty());
    Set<Long> removed =
        mayHaveRemoved
            ? removedFiles.among(
                batch.stream().map(entry -> entry.inode).collect(Collectors.toSet()))
            : Set.of();
    long freed = 0;
    for (DiskIndexEntry entry : batch) {
      boolean isOutdated =
          entry.id() instanceof SliceBlockId block && removedFiles.isOutdated(block);
      if ((isOutdated || removed.contains(entry.inode)) && markRemoved.test(entry)) {
        freed += entry.id().bytes();
      }
    }
    return freed > bytes / PRODUCTIVE_DIVISOR;
  }

  /** Samples by size, so that many small files do not hide a few large ones. */
  private static Set<Long> sample(List<DiskIndexEntry> batch, long bytes) {
    Set<Long> inodes = new HashSet<>();
    long end = 0;
    for (DiskIndexEntry entry : batch) {
      long start = end;
      end += entry.id().bytes();
      if (start * SAMPLES / bytes < end * SAMPLES / bytes) {
        inodes.add(entry.inode);
      }
    }
    return inodes;
  }
}
