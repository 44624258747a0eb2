package io.curvefs.metaserver.coordinator.membership;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.RaftGroupId;
import io.curvefs.id.ServerId;
import io.curvefs.metaserver.balance.BalanceThresholds;
import io.curvefs.metaserver.balance.ClusterPlacementState;
import io.curvefs.metaserver.balance.ClusterPlacementState.GroupView;
import io.curvefs.metaserver.coordinator.leader.Coordinator;
import io.curvefs.metaserver.coordinator.leader.Coordinator.LeaderTerm;
import io.curvefs.metaserver.coordinator.leader.JobStepRunner;
import io.curvefs.metaserver.coordinator.leader.PeriodicCoordinatorJob;
import io.curvefs.metaserver.coordinator.leader.SettingsRounds;
import io.curvefs.metaserver.coordinator.table.CoordinatorTables;
import io.curvefs.metaserver.coordinator.table.GroupSplitApplier;
import io.curvefs.proto.BeginSplit;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinatorChange;
import io.curvefs.proto.CoordinatorOutcome;
import io.curvefs.proto.DeriveGroups;
import io.curvefs.proto.GroupSplit;
import io.curvefs.proto.PartitionId;
import io.curvefs.proto.ReconfigureGroupRequest;
import io.curvefs.proto.ServerInfo;
import io.curvefs.proto.SplitGroupRequest;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.rpc.RpcErrors;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.atomic.AtomicInteger;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Splits data groups, one at a time; see docs/internals/splits.md. A split is stored as a row, and
 * each of its steps is idempotent, so a new leader of the coordinator finishes it. The steps run on
 * one thread.
 */
public final class GroupSplitter extends PeriodicCoordinatorJob {
  private static final Logger log = LoggerFactory.getLogger(GroupSplitter.class);
  private static final Duration STEP_TIMEOUT = Duration.ofSeconds(10);

  /** How long a request waits for its split. Less than one attempt of its sender. */
  private static final Duration RESPONSE_WAIT = Duration.ofSeconds(2);

  private final Coordinator coordinator;
  private final GroupAdminClient groupAdmin;
  private final MemberClient members;

  /** Futures of the callers that wait for a split, by its parent. */
  private final Map<Integer, CompletableFuture<GroupSplit>> waiting = new ConcurrentHashMap<>();

  /** Why the last attempt to finish the running split failed; empty if it did not. */
  private volatile String problem = "";

  /** Sends a request to one server, whether or not it leads the group. */
  @FunctionalInterface
  public interface MemberClient {
    CompletableFuture<?> send(ServerInfo server, ReconfigureGroupRequest request, Duration timeout);
  }

  public GroupSplitter(
      Coordinator coordinator,
      GroupAdminClient groupAdmin,
      MemberClient members,
      ScheduledExecutorService thread) {
    super(thread);
    this.coordinator = coordinator;
    this.groupAdmin = groupAdmin;
    this.members = members;
  }

  /** Returns why a group cannot be split now, with the fix, or null if it can. */
  static @Nullable String obstacle(LeaderTerm term, CoordinatorTables tables, int group) {
    String inTables = GroupSplitApplier.obstacle(group, tables);
    if (inTables != null) {
      return inTables;
    }
    // The children would forget the difference, and a copy of a wrong replica could then outvote.
    if (term.reports().replicasDiffer(group, tables.membersOf(group))) {
      return "the replicas of group %d differ: 'curvefs cluster check' says what to do"
          .formatted(group);
    }
    ClusterPlacementState cluster = term.reports().picture(tables, List.of());
    return hasSoundReplicas(cluster, new RaftGroupId(group))
        ? lackOfSpace(cluster, new RaftGroupId(group))
        : "group %d needs one replica or at least three, and all must be running and up to date: 'curvefs cluster' shows what is missing"
            .formatted(group);
  }

  /** A sealed group has no way back, so every member must be able to keep the children. */
  private static @Nullable String lackOfSpace(ClusterPlacementState cluster, RaftGroupId id) {
    GroupView group = Objects.requireNonNull(cluster.groupsById().get(id));
    return cluster.servers().stream()
        .filter(server -> group.members().contains(server.id()))
        .filter(server -> server.diskBytes() != 0 && server.diskFreeBytes() < group.splitBytes())
        .map(
            server ->
                "metaserver %s needs %s of free disk space for the split: free up space, or move replicas off it"
                    .formatted(
                        server.id(),
                        String.format(
                            Locale.ROOT, "%.1f GiB", group.splitBytes() / (double) (1L << 30))))
        .findFirst()
        .orElse(null);
  }

  private static boolean hasSoundReplicas(ClusterPlacementState cluster, RaftGroupId id) {
    List<ServerId> responsive =
        cluster.servers().stream()
            .filter(one -> one.silentFor().compareTo(BalanceThresholds.DEFAULT.silentAfter()) < 0)
            .map(ClusterPlacementState.ServerView::id)
            .toList();
    return cluster.groups().stream()
        .anyMatch(
            group ->
                group.id().equals(id)
                    && group.members().size() != 2
                    && group.lagging().isEmpty()
                    && responsive.containsAll(group.members()));
  }

  /** Returns why the running split has not finished yet, or an empty string. */
  String problem() {
    return problem;
  }

  public CompletableFuture<CoordinateReply> handle(LeaderTerm term, SplitGroupRequest request) {
    CompletableFuture<GroupSplit> split = split(term, request.getGroup(), request.getMovedList());
    return coordinator
        .scheduler()
        .completeOnTimeout(split, GroupSplit.getDefaultInstance(), RESPONSE_WAIT)
        .thenCompose(
            result ->
                result.getDone()
                    ? CompletableFuture.completedFuture(
                        CoordinateReply.newBuilder().setSplit(result).build())
                    : RpcErrors.failedWith(
                        ErrorCode.BUSY,
                        "group %d is being split%s"
                            .formatted(
                                request.getGroup(), problem.isEmpty() ? "" : ": " + problem)));
  }

  /**
   * Splits a group, or joins its split if that has begun.
   *
   * @param moved the partitions of the second child
   * @return a future that completes when the routing has the children. It fails with WRONG_STATE if
   *     the split cannot begin, and with BUSY if the coordinator's next leader will finish it
   */
  CompletableFuture<GroupSplit> split(LeaderTerm term, int group, List<PartitionId> moved) {
    return coordinator
        .read(
            tables ->
                tables.split(group) != null
                    ? CompletableFuture.completedFuture(CoordinateReply.getDefaultInstance())
                    : begin(term, tables, group, moved))
        .thenCompose(
            begun -> {
              CompletableFuture<GroupSplit> end =
                  waiting.computeIfAbsent(group, absent -> new CompletableFuture<>());
              wake();
              return end;
            });
  }

  private CompletableFuture<CoordinateReply> begin(
      LeaderTerm term, CoordinatorTables tables, int group, List<PartitionId> moved)
      throws ErrorCodeException {
    BeginSplit.Builder begin =
        BeginSplit.newBuilder()
            .setParent(group)
            .addAllMoved(moved)
            .setNextSession(tables.cluster().getNextSession());
    String obstacle = obstacle(term, tables, group);
    if (obstacle != null) {
      throw cannotSplit(group, obstacle);
    }
    return coordinator.change(
        term,
        CoordinatorChange.newBuilder().setBeginSplit(begin),
        (CoordinatorOutcome refusal) -> cannotSplit(group, refusal.getDetail()));
  }

  private static ErrorCodeException cannotSplit(int group, String obstacle) {
    return new ErrorCodeException(
        ErrorCode.WRONG_STATE, "cannot split group " + group + ": " + obstacle);
  }

  @Override
  protected void work() {
    LeaderTerm term = coordinator.leaderTerm();
    if (term == null) {
      ErrorCodeException busy =
          new ErrorCodeException(
              ErrorCode.BUSY, "the coordinator's next leader finishes the split");
      waiting.values().forEach(end -> end.completeExceptionally(busy));
      waiting.clear();
      return;
    }
    JobStepRunner.attempt("splitting a Raft group", () -> advance(term));
  }

  private void advance(LeaderTerm term) throws IOException {
    GroupSplit running = coordinator.tables().runningSplit();
    try {
      if (running != null) {
        finish(term, running);
      }
      problem = "";
    } catch (ErrorCodeException e) {
      problem = String.valueOf(e.getMessage());
      throw e;
    } finally {
      for (int parent : List.copyOf(waiting.keySet())) {
        GroupSplit split = coordinator.tables().split(parent);
        if (split != null && split.getDone()) {
          Objects.requireNonNull(waiting.remove(parent)).complete(split);
        }
      }
    }
  }

  private void finish(LeaderTerm term, GroupSplit split) throws IOException {
    int parent = split.getParent();
    long begun = coordinator.scheduler().nanoTime();
    coordinator.await(
        groupAdmin.send(
            new RaftGroupId(parent),
            ReconfigureGroupRequest.newBuilder().setGroup(parent).setSeal(split).build(),
            Deadline.in(coordinator.scheduler(), STEP_TIMEOUT)),
        STEP_TIMEOUT);
    List<ServerInfo> ready = coordinator.await(deriveOnMajority(parent), STEP_TIMEOUT);
    for (int i = 0; i < split.getChildrenCount(); i++) {
      ReconfigureGroupRequest.Builder campaign =
          ReconfigureGroupRequest.newBuilder().setGroup(split.getChildren(i)).setCampaign(true);
      // If this is lost, the child elects a leader after its timeout.
      var unused = members.send(ready.get(i % ready.size()), campaign.build(), STEP_TIMEOUT);
    }
    coordinator.await(
        coordinator.propose(term, CoordinatorChange.newBuilder().setCommitSplit(parent)),
        STEP_TIMEOUT);
    var unusedServers = term.settings().begin(SettingsRounds.SERVERS);
    var unusedMounts = term.settings().begin(SettingsRounds.ALL_MOUNTS);
    log.info(
        "group {} was split into groups {} in {} ms",
        parent,
        split.getChildrenList(),
        Duration.ofNanos(coordinator.scheduler().nanoTime() - begun).toMillis());
  }

  /** Asks all members to create the children, and returns the first majority that has. */
  private CompletableFuture<List<ServerInfo>> deriveOnMajority(int parent) {
    CoordinatorTables tables = coordinator.tables();
    List<Integer> ids = tables.membersOf(parent);
    List<ServerInfo> servers =
        tables.servers().stream().filter(server -> ids.contains(server.getId())).toList();
    ReconfigureGroupRequest derive =
        ReconfigureGroupRequest.newBuilder()
            .setGroup(parent)
            .setDerive(DeriveGroups.newBuilder().addAllMembers(servers))
            .build();
    CompletableFuture<List<ServerInfo>> majority = new CompletableFuture<>();
    List<ServerInfo> ready = new CopyOnWriteArrayList<>();
    AtomicInteger failures = new AtomicInteger();
    for (ServerInfo server : servers) {
      var unused =
          members
              .send(server, derive, STEP_TIMEOUT)
              .whenComplete(
                  (done, failure) -> {
                    if (failure == null && ready.add(server) && 2 * ready.size() > ids.size()) {
                      majority.complete(List.copyOf(ready));
                    } else if (failure != null && 2 * failures.incrementAndGet() >= ids.size()) {
                      majority.completeExceptionally(
                          new ErrorCodeException(
                              ErrorCode.BUSY,
                              "metaserver %d has not created the new groups (%s)"
                                  .formatted(
                                      server.getId(), JobStepRunner.describeFailure(failure))));
                    }
                  });
    }
    return majority;
  }
}
