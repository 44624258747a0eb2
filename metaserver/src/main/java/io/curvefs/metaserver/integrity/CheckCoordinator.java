package io.curvefs.metaserver.integrity;

import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.raft.RaftGroupReplica;
import io.curvefs.proto.CheckReplicas;
import io.curvefs.proto.CloseSession;
import io.curvefs.proto.CoordinatorChange;
import io.curvefs.proto.EndLoans;
import io.curvefs.proto.HelloReply;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.ReconfigureGroupReply;
import io.curvefs.proto.ReconfigureGroupRequest;
import io.curvefs.proto.ReplicaIntegrity;
import io.curvefs.proto.ReplicaIntegrity.State;
import io.curvefs.proto.ServerInfo;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.rpc.LeaderClient;
import io.curvefs.runtime.rpc.NotLeaderException;
import io.curvefs.runtime.rpc.RpcErrors;
import io.curvefs.runtime.rpc.RpcMethod;
import io.curvefs.runtime.time.Scheduler;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Starts the checks of Raft groups, and compares this server's digests with those of the other
 * members. Each member judges only its own replica, so no verdict has to be delivered, and a member
 * that was down concludes when it is back.
 *
 * <p>Invariant: <b>a replica counts as damaged only if a majority of the members has one other
 * digest at the same log index.</b> One thread calls {@link #runRound}.
 */
public final class CheckCoordinator {
  private static final Logger log = LoggerFactory.getLogger(CheckCoordinator.class);
  private static final Duration INTERVAL = Duration.ofDays(7);

  /**
   * The delay of a due check after a start, as during a rolling restart, or after a failed check.
   */
  private static final Duration DELAY = Duration.ofHours(1);

  private static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(5);

  /** The id of a session that never existed. */
  private static final int NO_SESSION = Integer.MAX_VALUE;

  private final int self;
  private final ReplicaHealth health;
  private final Function<RaftGroupId, List<ServerInfo>> members;
  private final Function<ServerInfo, CompletableFuture<HelloReply>> greet;
  private final LeaderClient leaders;
  private final Scheduler scheduler;
  private final Map<RaftGroupId, Long> requestedNanos = new HashMap<>();

  /** Each round compares with the replies to the previous one, so that it never waits. */
  private Map<Integer, CompletableFuture<HelloReply>> replies = Map.of();

  private CompletableFuture<?> request = CompletableFuture.completedFuture(null);

  /**
   * @param members returns all members of a group, or none if they are not known
   */
  public CheckCoordinator(
      int self,
      ReplicaHealth health,
      Function<RaftGroupId, List<ServerInfo>> members,
      Function<ServerInfo, CompletableFuture<HelloReply>> greet,
      LeaderClient leaders) {
    this.self = self;
    this.health = health;
    this.members = members;
    this.greet = greet;
    this.leaders = leaders;
    this.scheduler = leaders.scheduler();
  }

  /** Starts a check of a group that this server leads. The entry changes no row. */
  public CompletableFuture<ReconfigureGroupReply> start(
      @Nullable RaftGroupReplica<?> group, CheckReplicas check) {
    long term = group == null ? -1 : group.leaderTerm();
    if (group == null || term < 0) {
      return CompletableFuture.failedFuture(new NotLeaderException(null));
    }
    LogEntry.Builder entry = LogEntry.newBuilder().setTime(scheduler.now()).setCheck(check);
    if (group.id().equals(RaftGroupId.COORDINATOR)) {
      entry.setCoordinator(
          CoordinatorChange.newBuilder()
              .setCloseSession(CloseSession.newBuilder().setId(NO_SESSION)));
    } else {
      entry.setEndLoans(EndLoans.getDefaultInstance());
    }
    return group
        .propose(entry.build(), term)
        .thenApply(
            applied ->
                ReconfigureGroupReply.newBuilder()
                    .setCheckIndex(health.checkIndex(group.id()))
                    .build());
  }

  /** Compares the digests that are not settled, and requests a check that is due. */
  public void runRound() {
    health.running().forEach(WatchedReplica::findCopiedIndex);
    if (!replies.values().stream().allMatch(CompletableFuture::isDone)) {
      return;
    }
    Map<Integer, CompletableFuture<HelloReply>> next = new HashMap<>();
    for (WatchedReplica replica : health.running()) {
      ReplicaIntegrity own = replica.status();
      if (own.getState() == State.VERIFIED
          || own.getState() == State.DIFFERS
          || (own.getState() == State.AGREES && own.getDisputedIndex() != 0)) {
        List<ServerInfo> all = members.apply(replica.group());
        List<ServerInfo> others = all.stream().filter(server -> server.getId() != self).toList();
        if (others.size() < all.size() && !isSettled(replica, own, others)) {
          others.forEach(server -> next.computeIfAbsent(server.getId(), id -> greet.apply(server)));
        }
      }
    }
    replies = next;
    requestDueCheck();
  }

  private boolean isSettled(WatchedReplica replica, ReplicaIntegrity own, List<ServerInfo> others) {
    List<ReplicaIntegrity> theirs =
        others.stream()
            .map(server -> replies.get(server.getId()))
            .filter(reply -> reply != null && !reply.isCompletedExceptionally())
            .flatMap(reply -> scheduler.join(reply).getIntegrityList().stream())
            .filter(
                one ->
                    one.getGroup() == own.getGroup() && one.getCheckIndex() == own.getCheckIndex())
            .filter(ReplicaIntegrity::hasDigest)
            .toList();
    long disputed = disputedIndex(own, theirs, others.size() + 1);
    replica.onDispute(disputed);
    if (own.getState() == State.AGREES) {
      return disputed == 0;
    }
    State outcome = judge(own, theirs, others.size() + 1);
    if (outcome == State.DAMAGED) {
      replica.onDamage(
          "its rows at entry %d differ from those of the majority".formatted(own.getCheckIndex()));
    } else if (outcome != State.VERIFIED) {
      replica.onCompared(own.getCheckIndex(), outcome);
    }
    return (outcome == State.AGREES && disputed == 0) || outcome == State.DAMAGED;
  }

  /**
   * Judges a replica by the reports of other members for the same entry. A member that may have
   * been copied after a difference had been found only repeats the rows of its source, so it cannot
   * outvote this replica.
   */
  static State judge(ReplicaIntegrity own, List<ReplicaIntegrity> others, int members) {
    State outcome =
        compare(
            own.getDigest(), others.stream().map(ReplicaIntegrity::getDigest).toList(), members);
    if (outcome != State.DAMAGED) {
      return outcome;
    }
    long disputed = disputedIndex(own, others, members);
    List<Long> independent =
        others.stream()
            .filter(other -> other.hasCopiedIndex() && other.getCopiedIndex() < disputed)
            .map(ReplicaIntegrity::getDigest)
            .toList();
    return compare(own.getDigest(), independent, members) == State.DAMAGED
        ? State.DAMAGED
        : State.DIFFERS;
  }

  /**
   * Returns the index of the first check that has found the present difference, or 0 if there is
   * none. Both sides keep it until all members agree, so that one of them may lose its record.
   */
  static long disputedIndex(ReplicaIntegrity own, List<ReplicaIntegrity> others, int members) {
    if (others.stream().allMatch(other -> other.getDigest() == own.getDigest())) {
      return others.size() + 1 == members ? 0 : own.getDisputedIndex();
    }
    return Stream.concat(Stream.of(own), others.stream())
        .mapToLong(ReplicaIntegrity::getDisputedIndex)
        .filter(index -> index != 0)
        .reduce(own.getCheckIndex(), Math::min);
  }

  /**
   * Judges a replica by its digest.
   *
   * @param others the digests that other members have reported for the same entry
   */
  static State compare(long own, List<Long> others, int members) {
    Map<Long, Long> counts =
        others.stream().collect(Collectors.groupingBy(digest -> digest, Collectors.counting()));
    if (counts.merge(own, 1L, Long::sum) > members / 2) {
      return State.AGREES;
    }
    if (counts.values().stream().anyMatch(count -> count > members / 2)) {
      return State.DAMAGED;
    }
    return counts.size() > 1 ? State.DIFFERS : State.VERIFIED;
  }

  /** Checks one group at a time, because a waiting check would keep old rows on disk. */
  private void requestDueCheck() {
    if (!request.isDone() || health.count(State.CHECKING) > 0) {
      return;
    }
    long now = scheduler.nanoTime();
    for (WatchedReplica replica : health.running()) {
      RaftGroupId group = replica.group();
      long ageMillis = Math.abs(scheduler.millis() - replica.status().getCheckedMillis());
      if (ageMillis >= INTERVAL.toMillis()
          && now - replica.startedNanos() >= DELAY.toNanos()
          && now - requestedNanos.getOrDefault(group, replica.startedNanos()) >= DELAY.toNanos()) {
        requestedNanos.put(group, now);
        request =
            leaders
                .call(
                    group,
                    RpcMethod.RECONFIGURE_GROUP,
                    ReconfigureGroupRequest.newBuilder()
                        .setGroup(group.value())
                        .setCheck(CheckReplicas.getDefaultInstance())
                        .build(),
                    ReconfigureGroupReply.class,
                    Deadline.in(scheduler, REQUEST_TIMEOUT))
                .whenComplete(
                    (reply, failure) -> {
                      if (failure != null) {
                        log.info(
                            "the weekly check of group {} is postponed: {}",
                            group,
                            RpcErrors.unwrap(failure).getMessage());
                      }
                    });
        return;
      }
    }
  }
}
