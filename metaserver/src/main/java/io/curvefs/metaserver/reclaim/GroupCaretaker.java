package io.curvefs.metaserver.reclaim;

import io.curvefs.error.RefusedException;
import io.curvefs.id.GroupId;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.group.DataGroup;
import io.curvefs.metaserver.group.Leadership;
import io.curvefs.metaserver.supply.BlockGroupKeeper;
import io.curvefs.metaserver.supply.Loans;
import io.curvefs.metaserver.transaction.GroupPort;
import io.curvefs.metaserver.transaction.TransactionFinisher;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.proto.FileSystem;
import io.curvefs.time.WallClock;
import java.io.IOException;
import java.util.Collection;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.Function;
import java.util.function.IntPredicate;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Runs background maintenance for each Raft group that this server leads. */
public final class GroupCaretaker implements AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(GroupCaretaker.class);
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

  /**
   * After a failure, a bucket is skipped for this multiple of the time that the attempt took, so
   * that it does not starve other work.
   */
  private static final int REST_FACTOR = 10;

  /**
   * Minimum backoff after the store rejects a deletion, because an early retry would be rejected
   * too.
   */
  private static final long REFUSED_REST_NANOS = TimeUnit.MINUTES.toNanos(1);

  /** Maximum number of consecutive steps of one task in one group before the next is served. */
  private static final int STEPS_MAX = 50;

  private final Supplier<Collection<DataGroup>> groups;
  private final Supplier<Map<Integer, FileSystem>> fileSystems;
  private final IntPredicate isInUse;
  private final TransactionFinisher transactions;
  private final TrashExpiry trash;
  private final OrphanReclaim orphans = new OrphanReclaim();
  private final GarbageCollector garbage;
  private final Compactor compactor;
  private final Recounts recounts;
  private final DeletedBlocks deletedBlocks = new DeletedBlocks();
  private final RestedBlocks restedBlocks;
  private final BlockGroupKeeper blockGroups;
  private final Loans loans;
  private final Map<Round, Round.Begun> blockGroupRounds = new HashMap<>();

  /** The time until which each file system's bucket is skipped. */
  private final Map<Round, Long> bucketsRest = new HashMap<>();

  private final LongSupplier nanoTime;
  private final EndedSessions endedSessions;
  private final ScheduledExecutorService threads;

  /**
   * Creates the scheduler.
   *
   * @param fileSystems the active file systems, by ID
   * @param isInUse whether a file system has a session, as far as this server knows
   * @param isLive queries the coordinator about a session; false must come from a query sent after
   *     the call
   * @param sessionRecovery whether all replicas understand {@code ExpireSession.keep_until}
   * @param nanoTime the monotonic clock, {@link System#nanoTime} outside of tests
   * @param threads six threads, so that a hung bucket, coordinator or mount does not delay
   *     transactions; shut down by {@link #close}
   */
  public GroupCaretaker(
      Supplier<Collection<DataGroup>> groups,
      Supplier<Map<Integer, FileSystem>> fileSystems,
      IntPredicate isInUse,
      TransactionFinisher transactions,
      ObjectStores stores,
      GroupPort others,
      Function<SessionId, CompletableFuture<Boolean>> isLive,
      BooleanSupplier sessionRecovery,
      BlockGroupKeeper blockGroups,
      Loans loans,
      LongSupplier nanoTime,
      ScheduledExecutorService threads) {
    this.groups = groups;
    this.fileSystems = fileSystems;
    this.isInUse = isInUse;
    this.transactions = transactions;
    this.garbage = new GarbageCollector(stores, new SharedObjects(others));
    this.recounts = new Recounts(others);
    this.compactor = new Compactor(stores);
    this.endedSessions = new EndedSessions(isLive, sessionRecovery, WallClock.SYSTEM);
    this.blockGroups = blockGroups;
    this.loans = loans;
    this.nanoTime = nanoTime;
    this.restedBlocks = new RestedBlocks(nanoTime);
    this.trash = new TrashExpiry(WallClock.SYSTEM, nanoTime);
    this.threads = threads;
  }

  public void start() {
    every(TRANSACTIONS_ROUND_MILLIS, transactions::resolve);
    every(ROUND_MILLIS, transactions::resume);
    every(ROUND_MILLIS, this::tidyNamespace);
    every(RECOUNTS_ROUND_MILLIS, this::recount);
    every(ROUND_MILLIS, this::tidyObjects);
    every(ROUND_MILLIS, this::tidyVolumes);
    every(SESSIONS_ROUND_MILLIS, endedSessions::expire);
  }

  private void every(int millis, GroupWork work) {
    threads.scheduleWithFixedDelay(
        () -> {
          for (DataGroup group : groups.get()) {
            Leadership leadership = group.leadership();
            if (leadership != null) {
              attempt(group, () -> work.run(group, leadership));
            }
          }
        },
        millis,
        millis,
        TimeUnit.MILLISECONDS);
  }

  private void tidyNamespace(DataGroup group, Leadership leadership) throws IOException {
    for (FileSystem fileSystem : fileSystems.get().values()) {
      attempt(group, () -> repeat(() -> trash.expire(group, leadership, fileSystem)));
      attempt(group, () -> trash.makeRoom(group, leadership, fileSystem));
      attempt(group, () -> repeat(() -> CutFiles.free(group, leadership, fileSystem.getId())));
    }
    repeat(() -> orphans.reclaim(group, leadership));
  }

  private void recount(DataGroup group, Leadership leadership) {
    for (FileSystem fileSystem : fileSystems.get().values()) {
      attempt(group, () -> repeat(() -> recounts.step(group, leadership, fileSystem)));
    }
  }

  private void tidyObjects(DataGroup group, Leadership leadership) {
    Map<Integer, FileSystem> known = fileSystems.get();
    for (FileSystem fileSystem : known.values()) {
      Long rests = bucketsRest.get(new Round(group.id(), fileSystem.getId()));
      if (fileSystem.hasVolumeStorage() || (rests != null && nanoTime.getAsLong() - rests < 0)) {
        continue;
      }
      attempt(group, () -> collect(group, leadership, fileSystem));
    }
    bucketsRest.keySet().removeIf(round -> !known.containsKey(round.fileSystem));
    long begun = nanoTime.getAsLong();
    for (Leadership.TouchedChunk chunk : leadership.takeTouched()) {
      FileSystem fileSystem = known.get(chunk.fileSystem());
      if (nanoTime.getAsLong() - begun > COMPACTING_NANOS) {
        leadership.touch(chunk); // deferred so that garbage collection runs first
      } else if (fileSystem != null && !fileSystem.hasVolumeStorage()) {
        attempt(group, () -> compactor.compact(group, leadership, fileSystem, chunk));
      }
    }
  }

  private void collect(DataGroup group, Leadership leadership, FileSystem fileSystem)
      throws IOException {
    long begun = nanoTime.getAsLong();
    try {
      repeat(() -> garbage.collect(group, leadership, fileSystem));
    } catch (ObjectStoreException e) {
      long now = nanoTime.getAsLong();
      long least = GarbageCollector.isRefusal(e) ? REFUSED_REST_NANOS : 0;
      long rest = Math.max(least, REST_FACTOR * (now - begun));
      bucketsRest.put(new Round(group.id(), fileSystem.getId()), now + rest);
      throw e;
    }
  }

  private void tidyVolumes(DataGroup group, Leadership leadership) {
    restedBlocks.note(group, leadership);
    for (FileSystem fileSystem : fileSystems.get().values()) {
      if (fileSystem.hasVolumeStorage()) {
        int id = fileSystem.getId();
        attempt(group, () -> repeat(() -> deletedBlocks.free(group, leadership, id)));
        if (isInUse.test(id)) {
          attempt(group, () -> repeat(() -> restedBlocks.release(group, leadership, fileSystem)));
        } else { // no mount can discard the blocks or needs them
          leadership.discards().unused(id, RestedBlocks.quarantine(fileSystem));
        }
        tidyBlockGroups(group, leadership, id);
      }
    }
  }

  /** Reconciles block groups and loans soon after a term begins, and periodically afterwards. */
  private void tidyBlockGroups(DataGroup group, Leadership leadership, int fileSystem) {
    Round key = new Round(group.id(), fileSystem);
    Round.Begun last = blockGroupRounds.get(key);
    long now = nanoTime.getAsLong();
    if (last == null || last.leadership() != leadership || last.isDue(now)) {
      CompletableFuture<?> compared = blockGroups.reconcile(group, leadership, fileSystem);
      blockGroupRounds.put(key, new Round.Begun(leadership, now, compared));
      later(group, compared);
      later(group, blockGroups.giveBack(group, leadership, fileSystem));
      later(group, loans.reconcile(group, leadership, fileSystem));
    }
    later(group, loans.giveBack(group, leadership, fileSystem));
  }

  private static void later(DataGroup group, CompletableFuture<?> work) {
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
  private record Round(GroupId group, int fileSystem) {
    private record Begun(Leadership leadership, long nanos, CompletableFuture<?> compared) {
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
  private interface GroupWork {
    void run(DataGroup group, Leadership leadership) throws IOException;
  }

  @FunctionalInterface
  private interface Work {
    void run() throws IOException;
  }

  private static void attempt(DataGroup group, Work work) {
    try {
      work.run();
    } catch (RefusedException e) {
      log.debug("group {}: background work will resume later: {}", group.id(), e.getMessage());
    } catch (IOException | RuntimeException e) {
      log.warn(
          "group {}: background work failed and will be retried: {}", group.id(), e.toString());
    }
  }

  @FunctionalInterface
  private interface Step {
    boolean run() throws IOException;
  }

  private static void repeat(Step step) throws IOException {
    for (int steps = 0; steps < STEPS_MAX && step.run(); steps++) {
      if (Thread.currentThread().isInterrupted()) {
        return;
      }
    }
  }

  @Override
  public void close() {
    threads.shutdownNow();
  }
}
