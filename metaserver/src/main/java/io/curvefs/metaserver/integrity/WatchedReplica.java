package io.curvefs.metaserver.integrity;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.raft.RaftGroupReplica;
import io.curvefs.metaserver.raft.ReplicaWatcher;
import io.curvefs.metaserver.store.DamagedDataException;
import io.curvefs.metaserver.store.ReplicaRowStore;
import io.curvefs.metaserver.store.RowSnapshot;
import io.curvefs.metaserver.store.RowStoreClosedException;
import io.curvefs.metaserver.store.RowView.Row;
import io.curvefs.proto.CheckReplicas;
import io.curvefs.proto.DurableState;
import io.curvefs.proto.ReplicaIntegrity;
import io.curvefs.proto.ReplicaIntegrity.State;
import io.curvefs.runtime.flow.ByteRateLimiter;
import io.curvefs.runtime.io.Checksums;
import io.curvefs.runtime.io.LocalFiles;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.RejectedExecutionException;
import java.util.function.LongConsumer;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Checks one running replica, and records the result in the file {@code checked} of its directory.
 * A check computes the digest of the rows at its log entry, and then verifies the files. Nothing is
 * reported once the replica has stopped, because a repair then moves its files. Thread-safe.
 *
 * <p>Invariant: <b>{@code copied_index} is absent, or at least the group's commit index at the time
 * when the rows were last copied.</b> It is removed durably before a snapshot replaces the rows.
 */
public final class WatchedReplica implements ReplicaWatcher {
  /** The longest pause of a check, and the delay that it may catch up in a burst. */
  private static final Duration PAUSE_MAX = Duration.ofSeconds(1);

  private static final Logger log = LoggerFactory.getLogger(WatchedReplica.class);
  private static final String FILE = "checked";

  /** At this rate, a weekly check takes about 3 % of a server's CPU time. */
  private static final long WEEKLY_BYTES_PER_CORE_SECOND = 1 << 20;

  /** Reads 100 GB in under four hours. */
  private static final long WEEKLY_BYTES_PER_SECOND_MAX = 8 << 20;

  private static final int BATCH_ROWS = 1000;
  private static final int BATCH_BYTES = 256 << 10;
  private static final byte[] ALL_ROWS = {};

  private final ReplicaHealth server;
  private final RaftGroupId group;
  private final Path file;
  private final Scheduler scheduler;
  private final long startedNanos;
  private final boolean startedDamaged;
  private final CompletableFuture<RaftGroupReplica<?>> started = new CompletableFuture<>();

  /** The result of the last check that has ended. */
  @GuardedBy("this")
  private ReplicaIntegrity result;

  /** Null unless a check is queued or running. */
  @GuardedBy("this")
  private @Nullable ReplicaIntegrity running;

  @GuardedBy("this")
  private long requestedIndex;

  /** A read barrier that was requested after the last copy, or null. */
  @GuardedBy("this")
  private @Nullable CompletableFuture<?> sinceCopy;

  /** Counts the snapshots that have been loaded. */
  @GuardedBy("this")
  private int copies;

  private volatile boolean isStopped;

  /** What the replica found on its disk; null until then. */
  private volatile @Nullable DurableState opened;

  private volatile boolean isBehind;

  /**
   * @param isNew whether the replica starts without rows
   * @param isDamaged whether the replica is already known to be damaged
   */
  WatchedReplica(
      ReplicaHealth server,
      RaftGroupId group,
      Path directory,
      boolean isNew,
      boolean isDamaged,
      Scheduler scheduler) {
    this.server = server;
    this.group = group;
    this.file = directory.resolve(FILE);
    this.scheduler = scheduler;
    this.startedNanos = scheduler.nanoTime();
    this.startedDamaged = isDamaged;

    ReplicaIntegrity.Builder first =
        isNew ? ReplicaIntegrity.newBuilder().setCopiedIndex(0) : read(file).toBuilder();
    this.result = first.setGroup(group.value()).build();
  }

  /** The file is the message after its CRC32C. Without it, the replica may be a recent copy. */
  private static ReplicaIntegrity read(Path file) {
    try {
      ByteBuffer bytes = ByteBuffer.wrap(Files.readAllBytes(file));
      if (bytes.remaining() >= Integer.BYTES
          && bytes.getInt() == Checksums.crc32c(bytes.duplicate())) {
        ReplicaIntegrity.Builder stored = ReplicaIntegrity.parseFrom(bytes).toBuilder();
        // Release 0.9 stored only the time of a difference, so it may be as old as the log.
        if (stored.getDiffersMillis() != 0 && stored.getDisputedIndex() == 0) {
          stored.setDisputedIndex(1);
        }
        if (stored.getCopiedMillis() != stored.getIndexedCopyMillis()) {
          stored.clearCopiedIndex(); // it was copied during a return to 0.9
        }
        return stored.clearIndexedCopyMillis().build();
      }
    } catch (IOException e) {
      log.trace("a replica has no result of a check");
    }
    return ReplicaIntegrity.getDefaultInstance();
  }

  @GuardedBy("this")
  private void store(ReplicaIntegrity next) throws IOException {
    result = next;
    byte[] message =
        next.toBuilder().setIndexedCopyMillis(next.getCopiedMillis()).build().toByteArray();
    ByteBuffer bytes = ByteBuffer.allocate(Integer.BYTES + message.length);
    bytes.putInt(Checksums.crc32c(ByteBuffer.wrap(message))).put(message);
    LocalFiles.publish(Files.write(file.resolveSibling(FILE + ".new"), bytes.array()), file);
  }

  /** Like {@link #store}, for a change that the next check would repeat. */
  @GuardedBy("this")
  private void record(ReplicaIntegrity next) {
    try {
      store(next);
    } catch (IOException e) {
      log.warn("cannot store the result of the check of group {}: {}", group, e.getMessage());
    }
  }

  public RaftGroupId group() {
    return group;
  }

  synchronized ReplicaIntegrity status() {
    if (running == null) {
      return result;
    }
    ReplicaIntegrity.Builder status =
        running.toBuilder()
            .setDiffersMillis(result.getDiffersMillis())
            .setDisputedIndex(result.getDisputedIndex())
            .setCopiedMillis(result.getCopiedMillis());
    if (result.hasCopiedIndex()) {
      status.setCopiedIndex(result.getCopiedIndex());
    }
    return status.build();
  }

  long startedNanos() {
    return startedNanos;
  }

  /** Returns the index of the last check that was requested, even if that check has failed. */
  synchronized long checkIndex() {
    return requestedIndex;
  }

  /** Supplies the replica, which may have applied a check's entry already while it was starting. */
  public void onStarted(RaftGroupReplica<?> replica) {
    synchronized (this) {
      if (result.hasCopiedIndex() && Files.notExists(file)) {
        record(result);
      }
    }
    started.complete(replica);
  }

  /**
   * Takes a step towards knowing {@code copied_index}, without waiting. The index of the snapshot
   * itself would be too low, because the source may have taken it long before the copy.
   */
  void findCopiedIndex() {
    RaftGroupReplica<?> replica;
    CompletableFuture<?> barrier;
    int copy;
    synchronized (this) {
      if (isStopped || result.hasCopiedIndex() || !started.isDone()) {
        return;
      }
      replica = scheduler.join(started);
      barrier = sinceCopy;
      copy = copies;
    }
    if (barrier == null || barrier.isCompletedExceptionally()) {
      barrier = replica.readBarrier();
    }
    long index =
        barrier.isDone() && !barrier.isCompletedExceptionally()
            ? replica.position().appliedIndex()
            : -1;
    synchronized (this) {
      if (!isStopped && copy == copies) {
        sinceCopy = barrier;
        if (index >= 0) {
          record(result.toBuilder().setCopiedIndex(index).build());
        }
      }
    }
  }

  /**
   * Ends all checks and reports. Call it before the replica is closed, or if it has not started.
   */
  public synchronized void stop() {
    isStopped = true;
    started.cancel(false);
    server.remove(this);
  }

  public boolean isStopped() {
    return isStopped;
  }

  @Override
  public void onOpened(long term, long lastIndex) throws IOException {
    opened = DurableState.newBuilder().setTerm(term).setIndex(lastIndex).build();
    String loss = markIfBehind();
    if (loss != null) {
      throw new DamagedDataException(loss);
    }
  }

  /**
   * Returns what the replica has lost of the state that it reported before this server's start, or
   * null. A loss is marked durably, because the next report replaces the evidence.
   */
  @Nullable String markIfBehind() throws IOException {
    DurableState found = opened;
    DurableState had = server.reportedEarlier(group);
    if (found == null
        || isStopped
        || (found.getTerm() >= had.getTerm() && found.getIndex() >= had.getIndex())) {
      return null;
    }
    isBehind = true;
    String loss =
        "%s has returned to an earlier state: it has term %d and entry %d, but another metaserver remembers term %d and entry %d"
            .formatted(
                file.getParent(), found.getTerm(), found.getIndex(), had.getTerm(), had.getIndex());
    server.damaged().mark(group, loss);
    return loss;
  }

  @Override
  public boolean mayVoteWith(HostPort member) {
    // In this order, because a report stops being awaited only after it has been compared.
    return !server.awaitsReportOf(member, group) && !isBehind;
  }

  /** Returns nothing until the replica has started. */
  Optional<DurableState> durableState() {
    try {
      return isStopped || !started.isDone()
          ? Optional.empty()
          : Optional.of(scheduler.join(started).durableState());
    } catch (IllegalStateException e) { // it has stopped meanwhile
      return Optional.empty();
    }
  }

  @Override
  public long committedElsewhere() {
    return server.committedElsewhere(group);
  }

  @Override
  public void onDamage(String problem) {
    if (!isStopped) {
      server.listener().onDamage(this, problem);
    }
  }

  @Override
  public void onStoppedByDamage(String problem) {
    if (!isStopped) {
      server.listener().onStoppedByDamage(this, problem);
    }
  }

  /** Whether the damage was known at the start, so that the replica runs without compactions. */
  public boolean startedDamaged() {
    return startedDamaged;
  }

  @Override
  public boolean isDamaged() {
    return server.damaged().contains(group);
  }

  @Override
  public synchronized void onSnapshotLoad() throws IOException {
    if (isStopped) { // the next start loads the snapshot, and records that
      throw new IOException("the replica is being closed");
    }
    copies++;
    sinceCopy = null;
    store(result.toBuilder().clearCopiedIndex().setCopiedMillis(scheduler.millis()).build());
  }

  @Override
  public synchronized void onCheck(long index, CheckReplicas check, RowSnapshot rows) {
    requestedIndex = index;
    if (index <= result.getCheckIndex()) { // the log is being replayed after a restart
      rows.close();
      return;
    }
    running =
        ReplicaIntegrity.newBuilder()
            .setGroup(group.value())
            .setState(State.CHECKING)
            .setCheckIndex(index)
            .setCheckedMillis(result.getCheckedMillis())
            .build();
    long queued = scheduler.nanoTime();
    try {
      server.checks().execute(() -> run(index, check, rows, queued));
    } catch (RejectedExecutionException e) {
      running = null;
      rows.close();
    }
  }

  private void run(long index, CheckReplicas check, RowSnapshot rows, long queued) {
    long rate =
        check.getBytesPerSecond() > 0 ? check.getBytesPerSecond() : weeklyRate(scheduler.cores());
    try {
      ByteRateLimiter limiter = new ByteRateLimiter(rate, PAUSE_MAX, scheduler::nanoTime);
      LongConsumer pace = bytes -> pace(index, limiter, bytes);
      RaftGroupReplica<?> replica;
      try (rows) {
        replica = scheduler.join(started);
        ReplicaRowStore.SizeStats size = replica.storeStats();
        // The rows are read once for the digest, once as files, and once in the snapshot.
        long total = 3 * (size.fileBytes() + size.memoryBytes()) + replica.logBytes();
        update(index, status -> status.setTotalBytes(total));
        RowDigest digest = digest(rows, pace);
        update(index, status -> status.setDigest(digest.value()).setRows(digest.rows()));
      }
      replica.verifyFiles(pace);
      server.verifyLogsUnlessDoneSince(queued, pace);
      finish(index);
    } catch (DamagedDataException e) {
      onDamage(String.valueOf(e.getMessage()));
    } catch (CancellationException | RowStoreClosedException e) {
      log.debug("the check of group {} at entry {} is replaced or cancelled", group, index);
    } catch (IOException | RuntimeException e) {
      if (!isStopped) {
        log.warn("the check of group {} has failed, and will be repeated: {}", group, e.toString());
      }
    } finally {
      abandon(index);
    }
  }

  /** Returns the bytes a second that a weekly check reads. */
  static long weeklyRate(int cores) {
    return Math.min(cores * WEEKLY_BYTES_PER_CORE_SECOND, WEEKLY_BYTES_PER_SECOND_MAX);
  }

  private static RowDigest digest(RowSnapshot rows, LongConsumer pace) {
    RowDigest digest = new RowDigest();
    List<Row> batch = rows.scan(ALL_ROWS, null, BATCH_ROWS, BATCH_BYTES);
    while (!batch.isEmpty()) {
      batch.forEach(digest::add);
      pace.accept(
          batch.stream().mapToLong(row -> (long) row.key().length + row.value().length).sum());
      batch = rows.scan(ALL_ROWS, batch.get(batch.size() - 1).key(), BATCH_ROWS, BATCH_BYTES);
    }
    return digest;
  }

  /**
   * Counts the bytes that a check has read, limits its rate, and cancels it once it is replaced.
   */
  private void pace(long index, ByteRateLimiter limiter, long bytes) {
    limiter.reserve(bytes);
    update(index, status -> status.setDoneBytes(status.getDoneBytes() + bytes));
    for (long left; (left = limiter.reserve(0)) > 0; ) {
      scheduler.pause(Duration.ofNanos(Math.min(left, PAUSE_MAX.toNanos())));
      update(index, status -> status);
    }
  }

  /** Changes the status of a check, or throws {@link CancellationException} if it must end. */
  private synchronized void update(long index, UnaryOperator<ReplicaIntegrity.Builder> change) {
    if (isStopped || running == null || running.getCheckIndex() != index) {
      throw new CancellationException();
    }
    running = change.apply(running.toBuilder()).build();
  }

  private synchronized void finish(long index) {
    // Only a comparison ends the report of a difference.
    State state = result.getState() == State.DIFFERS ? State.DIFFERS : State.VERIFIED;
    update(index, status -> status.setState(state).setCheckedMillis(scheduler.millis()));
    record(status());
  }

  private synchronized void abandon(long index) {
    if (running != null && running.getCheckIndex() == index) {
      running = null;
    }
  }

  /** Records the index of the first check that has found a difference, or 0 if all agree again. */
  synchronized void onDispute(long index) {
    if (!isStopped && result.getDisputedIndex() != index) {
      record(result.toBuilder().setDisputedIndex(index).build());
    }
  }

  /** Records the outcome of comparing the digest of a check with those of the other members. */
  synchronized void onCompared(long index, State outcome) {
    if (!isStopped && result.getCheckIndex() == index && result.getState() != outcome) {
      long differsMillis = outcome == State.DIFFERS ? scheduler.millis() : 0;
      record(result.toBuilder().setState(outcome).setDiffersMillis(differsMillis).build());
      if (outcome == State.DIFFERS) {
        log.error(
            "the replicas of group {} differ at entry {}, and no majority agrees, so nothing is repaired; see 'Damaged data' in docs/operating/recover.md",
            group,
            index);
      }
    }
  }
}
