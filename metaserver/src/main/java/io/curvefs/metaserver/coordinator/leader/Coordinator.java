package io.curvefs.metaserver.coordinator.leader;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.coordinator.table.CoordinatorTables;
import io.curvefs.metaserver.raft.LeadershipListener;
import io.curvefs.metaserver.raft.RaftGroupReplica;
import io.curvefs.metaserver.store.RowSnapshot;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinatorChange;
import io.curvefs.proto.CoordinatorOutcome;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.Timestamp;
import io.curvefs.runtime.rpc.NotLeaderException;
import io.curvefs.runtime.rpc.RpcErrors;
import io.curvefs.runtime.time.ClockJumpFilter;
import io.curvefs.runtime.time.ProgressClock;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.runtime.time.WallClock;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeoutException;
import java.util.function.Function;
import java.util.function.IntSupplier;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * This server's replica of the coordinator group, if it has one, and the in-memory state of its
 * leader. Thread-safe.
 */
public final class Coordinator {
  private final Duration sessionLease;
  private volatile @Nullable RaftGroupReplica<CoordinatorOutcome> raft;
  private final Scheduler scheduler;
  private final WallClock clock;
  private final ClockJumpFilter clockBounds;
  private final LongSupplier nanoTime;
  private final ProgressClock sessionClock;
  private volatile @Nullable LeaderTerm leaderTerm;
  private volatile IntSupplier sessionFloor = () -> 0;

  /** The in-memory state of one leadership term. */
  public record LeaderTerm(
      long term,
      SessionLeases leases,
      HoldLeases holds,
      LostMountTracker lost,
      ServerReports reports,
      BalanceStepTracker balance,
      SiteReadTotals siteReads,
      SettingsRounds settings) {}

  public Coordinator(Duration sessionLease, Scheduler scheduler) {
    this(sessionLease, scheduler, scheduler, scheduler::nanoTime);
  }

  /**
   * Creates a coordinator without a replica.
   *
   * @param sessionLease a client that sends no heartbeat for this long is fenced
   * @param nanoTime the monotonic clock for server reports and balancing steps
   */
  public Coordinator(
      Duration sessionLease, Scheduler scheduler, WallClock clock, LongSupplier nanoTime) {
    this.scheduler = scheduler;
    this.sessionClock = new ProgressClock(scheduler::nanoTime);
    this.sessionLease = sessionLease;
    this.nanoTime = nanoTime;
    this.clock = clock;
    this.clockBounds = new ClockJumpFilter(clock, nanoTime);
  }

  /**
   * Records that this server can receive heartbeats. Sessions age only while this keeps being
   * called.
   */
  public void recordProgress() {
    sessionClock.recordProgress();
  }

  public void attachReplica(RaftGroupReplica<CoordinatorOutcome> group) {
    raft = group;
    group.listen(
        new LeadershipListener() {
          @Override
          public void started(long term) {
            SessionLeases leases =
                new SessionLeases(
                    sessionLease,
                    sessionClock::nanos,
                    tables().sessions().stream()
                        .map(session -> new SessionId(session.getId()))
                        .toList());
            List<Integer> fileSystems =
                tables().fileSystems().stream().map(FileSystem::getId).toList();
            leaderTerm =
                new LeaderTerm(
                    term,
                    leases,
                    new HoldLeases(nanoTime),
                    new LostMountTracker(scheduler::nanoTime, fileSystems),
                    new ServerReports(nanoTime),
                    new BalanceStepTracker(nanoTime),
                    new SiteReadTotals(now()),
                    new SettingsRounds(scheduler.random().nextLong(1L << 62)));
          }

          @Override
          public void stopped() {
            LeaderTerm ended = leaderTerm;
            leaderTerm = null;
            if (ended != null) {
              ended.settings().end();
            }
          }
        });
  }

  /** Sets the source of a number above the session ids that a lost history has used. */
  public void setSessionFloor(IntSupplier floor) {
    sessionFloor = floor;
  }

  public int sessionFloor() {
    return sessionFloor.getAsInt();
  }

  public Scheduler scheduler() {
    return scheduler;
  }

  public Duration sessionLease() {
    return sessionLease;
  }

  public CoordinatorTables tables() {
    return new CoordinatorTables(raft().rows());
  }

  /** Returns the local replica. The caller must have checked that this server is the leader. */
  public RaftGroupReplica<CoordinatorOutcome> raft() {
    return Objects.requireNonNull(raft, "this server has no replica of the coordinator");
  }

  public @Nullable LeaderTerm leaderTerm() {
    return leaderTerm;
  }

  /** Returns the number of sessions with a lease; 0 if this server is not the leader. */
  public int sessions() {
    LeaderTerm current = leaderTerm;
    return current == null ? 0 : current.leases().count();
  }

  public Timestamp now() {
    return clock.now();
  }

  /** See {@link ClockJumpFilter#earliestMillis}. */
  public long earliestMillis() {
    return clockBounds.earliestMillis();
  }

  /** See {@link WallClock#idSeconds}. */
  public int idSeconds() {
    return clock.idSeconds();
  }

  /** Proposes a change to the tables. Fails with BUSY if it must wait for a split. */
  public CompletableFuture<CoordinatorOutcome> propose(
      LeaderTerm current, CoordinatorChange.Builder change) {
    return raft()
        .propose(
            LogEntry.newBuilder().setTime(clock.now()).setCoordinator(change).build(),
            current.term())
        .thenCompose(
            outcome ->
                outcome.getKind() == CoordinatorOutcome.Kind.SPLITTING
                    ? RpcErrors.failedWith(ErrorCode.BUSY, "a Raft group is being split")
                    : CompletableFuture.completedFuture(outcome));
  }

  /** Proposes a change and maps its outcome to a response. */
  public <T> CompletableFuture<T> propose(
      LeaderTerm current,
      CoordinatorChange.Builder change,
      ResponseStage<CoordinatorOutcome, T> toResponse) {
    return propose(current, change).thenApply(stage(toResponse));
  }

  /** Proposes a change whose response is empty on success. */
  public CompletableFuture<CoordinateReply> change(
      LeaderTerm current,
      CoordinatorChange.Builder change,
      Function<CoordinatorOutcome, ErrorCodeException> otherwise) {
    return propose(
        current,
        change,
        outcome -> {
          if (outcome.getKind() != CoordinatorOutcome.Kind.DONE) {
            throw otherwise.apply(outcome);
          }
          return CoordinateReply.getDefaultInstance();
        });
  }

  /**
   * Returns the tables once they include all acknowledged changes. Fails with BUSY until the
   * cluster is formed.
   */
  public CompletableFuture<CoordinatorTables> read() {
    return raft()
        .readBarrier()
        .thenCompose(
            passed -> {
              CoordinatorTables tables = tables();
              return tables.isFormed()
                  ? CompletableFuture.completedFuture(tables)
                  : RpcErrors.failedWith(ErrorCode.BUSY, "the cluster is still starting up");
            });
  }

  /** Runs an asynchronous step on the tables returned by {@link #read()}. */
  public <T> CompletableFuture<T> read(
      ResponseStage<CoordinatorTables, CompletableFuture<T>> next) {
    return read().thenCompose(stage(next));
  }

  /** Computes a response from the tables returned by {@link #read()}. */
  public <T> CompletableFuture<T> query(ResponseStage<CoordinatorTables, T> toResponse) {
    return read().thenApply(stage(toResponse));
  }

  /**
   * Computes a response from the tables of one instant. A routing needs this, because a split
   * changes several of its rows.
   */
  public <T, E extends Exception> T atOneInstant(TableQuery<T, E> query) throws E {
    try (RowSnapshot rows = raft().freezeRowsForLookups()) {
      return query.apply(new CoordinatorTables(rows));
    }
  }

  /** Reads the tables. */
  @FunctionalInterface
  public interface TableQuery<T, E extends Exception> {
    T apply(CoordinatorTables tables) throws E;
  }

  /** A stage in computing a response. An exception that it throws fails the response. */
  @FunctionalInterface
  public interface ResponseStage<A, T> {
    T apply(A before) throws IOException, NotLeaderException;
  }

  private static <A, T> Function<A, T> stage(ResponseStage<A, T> next) {
    return before -> {
      try {
        return next.apply(before);
      } catch (IOException | NotLeaderException e) {
        throw new CompletionException(e);
      }
    };
  }

  public <T> T await(CompletableFuture<T> answer, Duration timeout) throws IOException {
    try {
      return scheduler.await(answer, timeout);
    } catch (ExecutionException e) {
      if (RpcErrors.unwrap(e) instanceof IOException refused) {
        throw refused;
      }
      throw new ErrorCodeException(ErrorCode.BUSY, "a leader change is in progress");
    } catch (TimeoutException e) {
      throw new ErrorCodeException(ErrorCode.TIMED_OUT, "the request timed out");
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new ErrorCodeException(ErrorCode.BUSY, "the metaserver is stopping");
    }
  }
}
