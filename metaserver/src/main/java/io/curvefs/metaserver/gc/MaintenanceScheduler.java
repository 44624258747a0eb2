package io.curvefs.metaserver.gc;

import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.RaftGroupId;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.group.CompactionBacklog;
import io.curvefs.metaserver.group.LeaderState;
import io.curvefs.metaserver.group.MetadataRaftGroup;
import io.curvefs.metaserver.supply.BlockGroupReconciler;
import io.curvefs.metaserver.supply.SpaceBorrower;
import io.curvefs.metaserver.transaction.GroupLeaderClient;
import io.curvefs.metaserver.transaction.TransactionFinisher;
import io.curvefs.objectstore.SliceCopier;
import io.curvefs.proto.FileSystem;
import io.curvefs.runtime.concurrent.RunningWork;
import io.curvefs.runtime.time.ClockJumpFilter;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.slice.HoldStates;
import java.io.IOException;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Executor;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.function.IntPredicate;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Runs background maintenance for each Raft group that this server leads. */
public final class MaintenanceScheduler implements AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(MaintenanceScheduler.class);
  private static final int ROUND_MILLIS = 1000;

  /** Short, because requests wait for rows locked by a transaction whose driver has failed. */
  private static final int TRANSACTIONS_ROUND_MILLIS = 200;

  /** Short, because each level of a tree that is in another group waits for one round. */
  private static final int RECOUNTS_ROUND_MILLIS = 250;

  /** Interval between checks for sessions whose end a group has missed, which is rare. */
  private static final int SESSIONS_ROUND_MILLIS = 10_000;

  /**
   * Interval between reconciliations of a group's block groups with the coordinator's assignments.
   */
  private static final int BLOCK_GROUPS_ROUND_MILLIS = 30_000;

  /** Time limit for compaction in one group before the next group is served. */
  private static final long COMPACTING_NANOS = TimeUnit.SECONDS.toNanos(5);

  /** Maximum number of consecutive steps of one task in one group before the next is served. */
  private static final int STEPS_MAX = 50;

  private final Supplier<Collection<MetadataRaftGroup>> groups;
  private final Supplier<Map<Integer, FileSystem>> fileSystems;
  private final IntPredicate isInUse;
  private final TransactionFinisher transactions;
  private final RunningWork running;
  private final TrashExpiry trash;
  private final OrphanReclaimer orphans;
  private final DeletionScheduler deletions;
  private final ChunkCompactor compactor;
  private final QuotaRecounter recounts;
  private final ForeignRowSweeper foreignRows = new ForeignRowSweeper();
  private final DeletedFileBlockReclaimer deletedFileReclaimer;
  private final QuarantineReleaser quarantineReleaser;
  private final BlockGroupReconciler blockGroups;
  private final SpaceBorrower loans;
  private final Map<GroupFileSystemKey, GroupFileSystemKey.ReconciliationRun> blockGroupRounds =
      new HashMap<>();

  private final LongSupplier nanoTime;
  private final SessionReaper sessionReaper;
  private final Scheduler scheduler;
  private final List<ScheduledExecutorService> threads = new CopyOnWriteArrayList<>();

  /**
   * Creates the scheduler.
   *
   * @param fileSystems the active file systems, by ID
   * @param isInUse whether a file system has a session, as far as this server knows
   * @param deletionStores like {@code stores}, but fails while nothing may be deleted
   * @param isLive queries the coordinator about a session; false must come from a query sent after
   *     the call
   * @param nanoTime the monotonic clock, {@link System#nanoTime} outside of tests
   * @param deletionThreads delete unreferenced objects; the caller shuts them down
   */
  public MaintenanceScheduler(
      Supplier<Collection<MetadataRaftGroup>> groups,
      Supplier<Map<Integer, FileSystem>> fileSystems,
      IntPredicate isInUse,
      TransactionFinisher transactions,
      RunningWork running,
      ObjectStoreProvider stores,
      ObjectStoreProvider deletionStores,
      SliceCopier copier,
      GroupLeaderClient others,
      HoldReader holds,
      Function<SessionId, CompletableFuture<Boolean>> isLive,
      BlockGroupReconciler blockGroups,
      SpaceBorrower loans,
      Scheduler scheduler,
      ClockJumpFilter clockBounds,
      LongSupplier nanoTime,
      Executor deletionThreads) {
    this.groups = groups;
    this.fileSystems = fileSystems;
    this.isInUse = isInUse;
    this.transactions = transactions;
    this.running = running;
    this.deletions =
        new DeletionScheduler(
            () ->
                new GarbageCollector(
                    deletionStores, new CloneReferenceCheck(scheduler, others), holds),
            nanoTime,
            deletionThreads);
    this.recounts = new QuotaRecounter(others);
    this.orphans = new OrphanReclaimer(scheduler);
    this.deletedFileReclaimer = new DeletedFileBlockReclaimer(scheduler);
    this.compactor = new ChunkCompactor(stores, copier);
    this.sessionReaper = new SessionReaper(isLive, scheduler);
    this.blockGroups = blockGroups;
    this.loans = loans;
    this.nanoTime = nanoTime;
    this.quarantineReleaser = new QuarantineReleaser(nanoTime, holds);
    this.trash = new TrashExpiry(scheduler, others, clockBounds, nanoTime);
    this.scheduler = scheduler;
  }

  public void start() {
    every(TRANSACTIONS_ROUND_MILLIS, transactions::resolve, transactions::forget);
    every(ROUND_MILLIS, (group, leadership) -> transactions.resume(group));
    every(ROUND_MILLIS, this::maintainNamespace);
    every(RECOUNTS_ROUND_MILLIS, this::recount);
    every(ROUND_MILLIS, this::maintainObjects);
    every(ROUND_MILLIS, this::maintainVolumes);
    every(SESSIONS_ROUND_MILLIS, sessionReaper::expire);
    startThread(ROUND_MILLIS, () -> deletions.schedule(List.copyOf(groups.get()), fileSystems));
  }

  /**
   * Gives a round its own thread, so that a hung bucket, coordinator or mount does not delay the
   * others. In a shared pool, each run would also wake a second thread to watch the queue.
   */
  private void startThread(int millis, Runnable round) {
    ScheduledExecutorService thread = scheduler.newScheduledPool("caretaker", 1);
    threads.add(thread);
    thread.scheduleWithFixedDelay(round, millis, millis, TimeUnit.MILLISECONDS);
  }

  /** The tasks share one wake-up, which is most of their cost on an idle server. */
  private void every(int millis, GroupTask... tasks) {
    startThread(
        millis,
        () -> {
          for (MetadataRaftGroup group : groups.get()) {
            LeaderState leadership = group.leadership();
            if (leadership != null) {
              for (GroupTask task : tasks) {
                attempt(group, () -> task.run(group, leadership));
              }
            }
          }
        });
  }

  private void maintainNamespace(MetadataRaftGroup group, LeaderState leadership)
      throws IOException {
    for (FileSystem fileSystem : fileSystems.get().values()) {
      attempt(group, () -> repeat(() -> expireTrash(group, leadership, fileSystem)));
      attempt(group, () -> trash.purgeForSpace(group, leadership, fileSystem));
      attempt(
          group,
          () -> repeat(() -> TruncationReclaimer.free(group, leadership, fileSystem.getId())));
    }
    repeat(() -> orphans.reclaim(group, leadership));
    repeat(() -> foreignRows.step(group, leadership));
  }

  /** A step under a shorter retention would purge what is deleted after the setting has changed. */
  private boolean expireTrash(MetadataRaftGroup group, LeaderState leadership, FileSystem row)
      throws ErrorCodeException {
    try (RunningWork.Work step =
        running.begin(() -> expiresAlike(fileSystems.get().getOrDefault(row.getId(), row), row))) {
      return step.isCurrent() && trash.expire(group, leadership, row);
    }
  }

  private static boolean expiresAlike(FileSystem one, FileSystem other) {
    return one.getTrashSeconds() == other.getTrashSeconds() && UploadBarrier.areAlike(one, other);
  }

  private void recount(MetadataRaftGroup group, LeaderState leadership) {
    for (FileSystem fileSystem : fileSystems.get().values()) {
      attempt(group, () -> repeat(() -> recounts.step(group, leadership, fileSystem)));
      attempt(group, () -> repeat(() -> recounts.countOwners(group, leadership, fileSystem)));
    }
  }

  private void maintainObjects(MetadataRaftGroup group, LeaderState leadership) {
    Map<Integer, FileSystem> known = fileSystems.get();
    long begun = nanoTime.getAsLong();
    if (known.isEmpty()) {
      return; // keeps the backlog until the coordinator has listed the file systems
    }
    CompactionBacklog backlog = leadership.compactions();
    backlog.scan(group.rows(), ChunkCompactor.EXTENTS_MIN);
    for (int left = backlog.size();
        left > 0 && nanoTime.getAsLong() - begun <= COMPACTING_NANOS;
        left--) {
      LeaderState.TouchedChunk chunk = backlog.take();
      FileSystem fileSystem = known.get(chunk.fileSystem());
      if (fileSystem != null && !fileSystem.hasVolumeStorage()) {
        attempt(group, () -> compactor.compact(group, leadership, fileSystem, chunk));
      }
    }
  }

  private void maintainVolumes(MetadataRaftGroup group, LeaderState leadership) {
    quarantineReleaser.sampleAppliedIndex(group, leadership);
    for (FileSystem fileSystem : fileSystems.get().values()) {
      if (fileSystem.hasVolumeStorage()) {
        int id = fileSystem.getId();
        attempt(group, new LostBlockMarker(group, leadership, fileSystem)::run);
        attempt(group, () -> repeat(() -> deletedFileReclaimer.free(group, leadership, id)));
        if (isInUse.test(id) && HoldStates.salvage(fileSystem.getHolds()).isEmpty()) {
          attempt(
              group, () -> repeat(() -> quarantineReleaser.release(group, leadership, fileSystem)));
        } else { // no mount discards or gets the blocks
          leadership.discards().onUnmounted(id, QuarantineReleaser.quarantine(fileSystem));
        }
        maintainBlockGroups(group, leadership, id);
      }
    }
  }

  /** Reconciles block groups and loans soon after a term begins, and periodically afterwards. */
  private void maintainBlockGroups(
      MetadataRaftGroup group, LeaderState leadership, int fileSystem) {
    GroupFileSystemKey key = new GroupFileSystemKey(group.id(), fileSystem);
    GroupFileSystemKey.ReconciliationRun last = blockGroupRounds.get(key);
    long now = nanoTime.getAsLong();
    if (last == null || last.leadership() != leadership || last.isDue(now)) {
      CompletableFuture<?> compared = blockGroups.reconcile(group, leadership, fileSystem);
      blockGroupRounds.put(
          key, new GroupFileSystemKey.ReconciliationRun(leadership, now, compared));
      logFailure(group, compared);
      logFailure(group, blockGroups.releaseEmpty(group, leadership, fileSystem));
      logFailure(group, loans.reconcile(group, leadership, fileSystem));
    }
    logFailure(group, loans.returnBorrowed(group, leadership, fileSystem));
  }

  private static void logFailure(MetadataRaftGroup group, CompletableFuture<?> work) {
    work.whenComplete(
        (done, failure) -> {
          if (failure != null) {
            log.debug(
                "group {}: block group maintenance will be retried: {}",
                group.id(),
                failure.toString());
          }
        });
  }

  /** Identifies the periodic work for one file system in one group. */
  private record GroupFileSystemKey(RaftGroupId group, int fileSystem) {
    private record ReconciliationRun(
        LeaderState leadership, long nanos, CompletableFuture<?> compared) {
      /**
       * Waits for the previous reconciliation, which can outlast the interval with millions of
       * block groups.
       */
      boolean isDue(long now) {
        return compared.isDone()
            && now - nanos >= TimeUnit.MILLISECONDS.toNanos(BLOCK_GROUPS_ROUND_MILLIS);
      }
    }
  }

  @FunctionalInterface
  private interface GroupTask {
    void run(MetadataRaftGroup group, LeaderState leadership) throws IOException;
  }

  @FunctionalInterface
  interface MaintenanceTask {
    void run() throws IOException;
  }

  static void attempt(MetadataRaftGroup group, MaintenanceTask work) {
    try {
      work.run();
    } catch (ErrorCodeException e) {
      log.debug("group {}: background work will resume later: {}", group.id(), e.getMessage());
    } catch (IOException | RuntimeException e) {
      log.warn(
          "group {}: background work failed and will be retried: {}", group.id(), e.toString());
    }
  }

  @FunctionalInterface
  private interface BatchStep {
    boolean run() throws IOException;
  }

  private static void repeat(BatchStep step) throws IOException {
    for (int steps = 0; steps < STEPS_MAX && step.run(); steps++) {
      if (Thread.currentThread().isInterrupted()) {
        return;
      }
    }
  }

  @Override
  public void close() {
    threads.forEach(ScheduledExecutorService::shutdownNow);
  }
}
