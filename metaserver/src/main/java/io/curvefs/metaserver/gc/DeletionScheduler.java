package io.curvefs.metaserver.gc;

import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.group.LeaderState;
import io.curvefs.metaserver.group.MetadataRaftGroup;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.proto.FileSystem;
import java.io.IOException;
import java.util.ArrayDeque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Runs garbage collection on its own threads. A file system occupies at most one of them, so a
 * bucket that hangs delays neither other buckets nor compaction. Not thread-safe.
 */
final class DeletionScheduler {
  /** After a failure, a group pauses for this multiple of the time that the failed round took. */
  private static final int PAUSE_FACTOR = 10;

  /** Also the pause after a rejection, because an early retry would be rejected too. */
  private static final long PAUSE_NANOS_MAX = TimeUnit.MINUTES.toNanos(1);

  /** Rounds per group after which a file system releases its thread. */
  private static final int ROUNDS_MAX = 50;

  private final Supplier<GarbageCollector> collectors;
  private final LongSupplier nanoTime;
  private final Executor threads;
  private final Map<Integer, FileSystemJob> jobs = new HashMap<>();

  DeletionScheduler(
      Supplier<GarbageCollector> collectors, LongSupplier nanoTime, Executor threads) {
    this.collectors = collectors;
    this.nanoTime = nanoTime;
    this.threads = threads;
  }

  /** Starts a run for each file system with a bucket, unless its previous run is unfinished. */
  void schedule(List<MetadataRaftGroup> groups, Supplier<Map<Integer, FileSystem>> fileSystems) {
    Map<Integer, FileSystem> known = fileSystems.get();
    jobs.keySet().retainAll(known.keySet());
    for (FileSystem fileSystem : known.values()) {
      if (!fileSystem.hasVolumeStorage()) {
        FileSystemJob job = jobs.computeIfAbsent(fileSystem.getId(), id -> new FileSystemJob());
        if (job.running.compareAndSet(false, true)) {
          threads.execute(() -> job.run(groups, () -> fileSystems.get().get(fileSystem.getId())));
        }
      }
    }
  }

  /** The state of one file system, which belongs to the run for which {@code running} was set. */
  private final class FileSystemJob {
    private final AtomicBoolean running = new AtomicBoolean();
    private final GarbageCollector collector = collectors.get();
    private final Map<RaftGroupId, Long> pausedUntil = new HashMap<>();

    /**
     * Serves the groups in turn, one round at a time. A run can last minutes, so each round takes
     * the current description: the file system may have grown into groups that hold clones.
     */
    void run(List<MetadataRaftGroup> groups, Supplier<@Nullable FileSystem> current) {
      try {
        Queue<MetadataRaftGroup> pending = new ArrayDeque<>(groups);
        int roundsLeft = ROUNDS_MAX * groups.size();
        while (roundsLeft-- > 0 && !pending.isEmpty() && !Thread.currentThread().isInterrupted()) {
          MetadataRaftGroup group = pending.remove();
          MaintenanceScheduler.attempt(
              group,
              () -> {
                FileSystem fileSystem = current.get();
                if (fileSystem != null && collect(group, fileSystem)) {
                  pending.add(group);
                }
              });
        }
      } finally {
        running.set(false);
      }
    }

    private boolean collect(MetadataRaftGroup group, FileSystem fileSystem) throws IOException {
      LeaderState leadership = group.leadership();
      long begun = nanoTime.getAsLong();
      if (leadership == null || begun - pausedUntil.getOrDefault(group.id(), begun) < 0) {
        return false;
      }
      try {
        return collector.collect(group, leadership, fileSystem);
      } catch (ObjectStoreException e) {
        long now = nanoTime.getAsLong();
        long pause =
            GarbageCollector.isRejection(e)
                ? PAUSE_NANOS_MAX
                : Math.min(PAUSE_NANOS_MAX, PAUSE_FACTOR * (now - begun));
        pausedUntil.put(group.id(), now + pause);
        throw e;
      }
    }
  }
}
