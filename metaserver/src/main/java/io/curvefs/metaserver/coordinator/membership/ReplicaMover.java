package io.curvefs.metaserver.coordinator.membership;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.RaftGroupId;
import io.curvefs.id.ServerId;
import io.curvefs.metaserver.balance.RebalanceStep;
import io.curvefs.metaserver.balance.RebalanceStep.AddReplica;
import io.curvefs.metaserver.balance.RebalanceStep.MoveReplica;
import io.curvefs.metaserver.balance.RebalanceStep.RemoveReplica;
import io.curvefs.metaserver.coordinator.leader.Coordinator;
import io.curvefs.metaserver.coordinator.leader.Coordinator.LeaderTerm;
import io.curvefs.metaserver.coordinator.leader.JobStepRunner;
import io.curvefs.metaserver.coordinator.leader.PeriodicCoordinatorJob;
import io.curvefs.metaserver.coordinator.table.CoordinatorTables;
import io.curvefs.proto.BeginMove;
import io.curvefs.proto.ChangeMembers;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinatorChange;
import io.curvefs.proto.CoordinatorOutcome;
import io.curvefs.proto.EndMove;
import io.curvefs.proto.GroupLoad;
import io.curvefs.proto.MoveReplicaRequest;
import io.curvefs.proto.ReconfigureGroupReply;
import io.curvefs.proto.ReconfigureGroupRequest;
import io.curvefs.proto.ReplicaMove;
import io.curvefs.proto.ServerInfo;
import io.curvefs.proto.SnapshotTraffic;
import io.curvefs.runtime.rpc.Deadline;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ScheduledExecutorService;
import java.util.function.LongSupplier;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Moves Raft group replicas between metaservers. Each move is stored as a row. The coordinator's
 * leader retries the membership change on the group's leader until that leader reports the desired
 * members, and then updates the routing. Servers create and remove their own replicas when they
 * learn of the move. A new coordinator leader resumes from the rows. All work runs on one thread.
 */
public final class ReplicaMover extends PeriodicCoordinatorJob {
  private static final Logger log = LoggerFactory.getLogger(ReplicaMover.class);
  private static final Duration RESPONSE_TIMEOUT = Duration.ofSeconds(5);
  private static final Duration PROPOSAL_TIMEOUT = Duration.ofSeconds(20);

  /**
   * If a move shows no progress for this long, it is abandoned and the group keeps its current
   * members.
   */
  static final Duration STALL_TIMEOUT = Duration.ofMinutes(2);

  private final Coordinator coordinator;
  private final GroupAdminClient groupAdmin;
  private final RaftPortProbe portProbe;
  private final LongSupplier nanoTime;

  /** Progress of each running move, keyed by the move's epoch. */
  private final Map<Long, MoveProgress> progressByEpoch = new ConcurrentHashMap<>();

  /** Futures of callers waiting for a move to end, keyed by the move's epoch. */
  private final Map<Long, CompletableFuture<ReplicaMove>> waiting = new ConcurrentHashMap<>();

  /** A move's progress as observed by this leader. */
  private static final class MoveProgress {
    private long lastProgressAt;
    private @Nullable CompletableFuture<ReconfigureGroupReply> response;
    private volatile String problem = "";

    /** The bytes and entries that the new replica had at {@link #lastProgressAt}. */
    private long received = -1;

    /** Whether the new replica is a member, so that the move must end even if it is lost. */
    private boolean isAdded;

    MoveProgress(long lastProgressAt) {
      this.lastProgressAt = lastProgressAt;
    }
  }

  public ReplicaMover(
      Coordinator coordinator,
      GroupAdminClient groupAdmin,
      RaftPortProbe portProbe,
      LongSupplier nanoTime,
      ScheduledExecutorService thread) {
    super(thread);
    this.coordinator = coordinator;
    this.groupAdmin = groupAdmin;
    this.portProbe = portProbe;
    this.nanoTime = nanoTime;
  }

  /** Begins a move, or returns the status of an existing one. */
  public CompletableFuture<CoordinateReply> handle(LeaderTerm reign, MoveReplicaRequest request) {
    CompletableFuture<ReplicaMove> move =
        request.getEpoch() == 0
            ? begin(reign, request.getGroup(), request.getFrom(), request.getTo(), "asked for")
            : coordinator.read().thenApply(tables -> find(tables, request));
    return move.thenApply(
        found -> CoordinateReply.newBuilder().setMove(withStallReason(found)).build());
  }

  private static ReplicaMove find(CoordinatorTables tables, MoveReplicaRequest request) {
    ReplicaMove last = tables.move(request.getGroup());
    return last != null && last.getEpoch() == request.getEpoch()
        ? last
        : ReplicaMove.getDefaultInstance(); // superseded by a later move
  }

  /**
   * Returns the move, including the reason for the stall if it is running but makes no progress.
   */
  ReplicaMove withStallReason(ReplicaMove move) {
    MoveProgress progress = progressByEpoch.get(move.getEpoch());
    return move.getState() == ReplicaMove.State.RUNNING && progress != null
        ? move.toBuilder().setProblem(progress.problem).build()
        : move;
  }

  /**
   * Begins to move a replica.
   *
   * @param from the source server, or 0 to only add a replica
   * @param to the destination server, or 0 to only remove a replica
   * @param reason a user-facing explanation
   * @return a future that completes once the move is guaranteed to be finished or rolled back, and
   *     fails with WRONG_STATE if the move cannot begin
   */
  CompletableFuture<ReplicaMove> begin(
      LeaderTerm reign, int group, int from, int to, String reason) {
    BeginMove.Builder begin =
        BeginMove.newBuilder().setGroup(group).setRemove(from).setAdd(to).setReason(reason);
    return coordinator.read(
        tables ->
            coordinator.propose(
                reign,
                CoordinatorChange.newBuilder().setBeginMove(begin),
                done -> begun(group, done)));
  }

  private ReplicaMove begun(int group, CoordinatorOutcome outcome) throws ErrorCodeException {
    if (outcome.getKind() != CoordinatorOutcome.Kind.DONE) {
      throw new ErrorCodeException(ErrorCode.WRONG_STATE, outcome.getDetail());
    }
    ReplicaMove move = Objects.requireNonNull(coordinator.tables().move(group));
    log.info("{} has started", text(move));
    wake();
    return move;
  }

  /**
   * Returns a future that completes when a started move is done. It fails with the reason if the
   * move was rolled back or this server no longer leads the coordinator.
   */
  CompletableFuture<ReplicaMove> end(ReplicaMove move) {
    CompletableFuture<ReplicaMove> end =
        waiting.computeIfAbsent(move.getEpoch(), epoch -> new CompletableFuture<>());
    wake();
    return end;
  }

  /**
   * Completes the waiters of ended moves. Uses the rows, because the response to the entry that
   * ended a move may have been lost.
   */
  private void completeWaiters() {
    // A move that begins after the rows are read would look superseded, so its waiter is left out.
    Map<Long, CompletableFuture<ReplicaMove>> earlier = new TreeMap<>(waiting);
    Map<Long, ReplicaMove> moves =
        coordinator.tables().moves().stream()
            .collect(Collectors.toMap(ReplicaMove::getEpoch, move -> move));
    earlier.forEach(
        (epoch, end) -> {
          ReplicaMove move = moves.get(epoch);
          if (move != null && move.getState() == ReplicaMove.State.RUNNING) {
            return;
          }
          waiting.remove(epoch);
          if (move == null
              || move.getState() == ReplicaMove.State.DONE) { // null if superseded by later moves
            end.complete(move == null ? ReplicaMove.getDefaultInstance() : move);
          } else {
            end.completeExceptionally(
                new ErrorCodeException(ErrorCode.WRONG_STATE, move.getProblem()));
          }
        });
  }

  private void failWaiters() {
    ErrorCodeException busy =
        new ErrorCodeException(ErrorCode.BUSY, "the coordinator's next leader continues the move");
    waiting.values().forEach(end -> end.completeExceptionally(busy));
    waiting.clear();
  }

  /** Converts a move to the equivalent step of the balancing policy. */
  static RebalanceStep step(ReplicaMove move) {
    RaftGroupId group = new RaftGroupId(move.getGroup());
    if (move.getRemove() == 0) {
      return new AddReplica(group, new ServerId(move.getAdd()), move.getReason());
    }
    ServerId from = new ServerId(move.getRemove());
    return move.getAdd() == 0
        ? new RemoveReplica(group, from, move.getReason())
        : new MoveReplica(group, from, new ServerId(move.getAdd()), move.getReason());
  }

  @Override
  protected void work() {
    LeaderTerm reign = coordinator.leaderTerm();
    if (reign == null || !coordinator.tables().isFormed()) {
      progressByEpoch.clear();
      failWaiters();
      return;
    }
    List<ReplicaMove> running = coordinator.tables().runningMoves();
    progressByEpoch.keySet().retainAll(running.stream().map(ReplicaMove::getEpoch).toList());
    for (ReplicaMove move : running) {
      JobStepRunner.attempt(text(move), () -> advance(reign, move));
    }
    completeWaiters();
  }

  private void advance(LeaderTerm reign, ReplicaMove move) throws IOException {
    MoveProgress progress =
        progressByEpoch.computeIfAbsent(
            move.getEpoch(), epoch -> new MoveProgress(nanoTime.getAsLong()));
    if (progress.response != null && !progress.response.isDone()) {
      return;
    }
    boolean isStalled = nanoTime.getAsLong() - progress.lastProgressAt > STALL_TIMEOUT.toNanos();
    if (progress.response != null && handleResponse(reign, move, progress, isStalled)) {
      return;
    }
    boolean needsNewReplica = !isStalled && !progress.isAdded;
    if (move.getAdd() != 0
        && needsNewReplica
        && !reign.reports().hasReplica(move.getAdd(), move.getGroup())) {
      progress.response = null;
      progress.problem = "metaserver " + move.getAdd() + " has not created the new replica yet";
      return; // otherwise Raft would back off for longer than creating the replica takes
    }
    CoordinatorTables tables = coordinator.tables();
    ChangeMembers.Builder change = ChangeMembers.newBuilder().setQueryOnly(isStalled);
    ServerInfo added = tables.server(move.getAdd());
    if (added != null) {
      String problem = needsNewReplica ? portProbe.problem(added) : null;
      if (problem != null) { // the group's leader would delay its requests while trying to connect
        progress.response = null;
        progress.problem = problem;
        return;
      }
      change.setAdded(added);
    }
    ServerInfo removed = tables.server(move.getRemove());
    if (removed != null) {
      change.setRemoved(removed);
    }
    progress.response =
        groupAdmin.send(
            new RaftGroupId(move.getGroup()),
            ReconfigureGroupRequest.newBuilder()
                .setGroup(move.getGroup())
                .setChangeMembers(change)
                .build(),
            Deadline.in(coordinator.scheduler(), RESPONSE_TIMEOUT));
    progress.response.thenRun(this::wake);
  }

  /**
   * Acts on the latest response from the group's leader.
   *
   * @return whether the move has ended
   */
  private boolean handleResponse(
      LeaderTerm reign, ReplicaMove move, MoveProgress progress, boolean isStalled)
      throws IOException {
    ReconfigureGroupReply reply;
    try {
      reply = coordinator.await(Objects.requireNonNull(progress.response), RESPONSE_TIMEOUT);
    } catch (ErrorCodeException e) {
      if (e.errorCode() == ErrorCode.BUSY) { // the membership change is in progress
        checkCopy(
            move, reign.reports().replica(move.getAdd(), move.getGroup()), progress, isStalled);
      } else {
        progress.problem = String.valueOf(e.getMessage());
      }
      return false;
    }
    boolean isIn = move.getAdd() == 0 || reply.getHasAdded();
    if (isIn && !reply.getHasRemoved()) {
      end(reign, move, "");
      return true;
    }
    // the new replica has been added, so the old one must be removed too
    progress.isAdded = isIn && move.getAdd() != 0;
    if (progress.isAdded) {
      progress.lastProgressAt = nanoTime.getAsLong();
    } else if (isStalled && reply.getQueriedOnly()) {
      end(
          reign,
          move,
          "no progress for "
              + STALL_TIMEOUT.toMinutes()
              + " minutes"
              + (progress.problem.isEmpty() ? "" : ": " + progress.problem));
      return true;
    }
    return false;
  }

  /** Only what the new replica receives is progress. A server before 0.9 does not report that. */
  private void checkCopy(
      ReplicaMove move, GroupLoad replica, MoveProgress progress, boolean isStalled) {
    SnapshotTraffic snapshot = replica.getSnapshots();
    long received =
        snapshot.getReceivedBytes() + snapshot.getVerifiedBytes() + replica.getLastIndex();
    if (received != progress.received || !replica.hasSnapshots()) {
      progress.received = received;
      progress.lastProgressAt = nanoTime.getAsLong();
      progress.problem = "";
    } else if (isStalled) {
      progress.problem =
          "metaserver %d has received nothing of group %d for %d minutes: check its log, disk and network"
              .formatted(move.getAdd(), move.getGroup(), STALL_TIMEOUT.toMinutes());
    }
  }

  private void end(LeaderTerm reign, ReplicaMove move, String problem) throws IOException {
    EndMove.Builder end =
        EndMove.newBuilder()
            .setGroup(move.getGroup())
            .setEpoch(move.getEpoch())
            .setProblem(problem);
    coordinator.await(
        coordinator.propose(reign, CoordinatorChange.newBuilder().setEndMove(end)),
        PROPOSAL_TIMEOUT);
    log.info("{} {}", text(move), problem.isEmpty() ? "is done" : "was rolled back: " + problem);
  }

  private static String text(ReplicaMove move) {
    return "the move of a replica of Raft group "
        + move.getGroup()
        + (move.getRemove() == 0 ? "" : " from metaserver " + move.getRemove())
        + (move.getAdd() == 0 ? "" : " to metaserver " + move.getAdd());
  }
}
