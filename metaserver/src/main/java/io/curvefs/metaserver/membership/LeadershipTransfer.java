package io.curvefs.metaserver.membership;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.node.RaftNames;
import io.curvefs.metaserver.raft.RaftGroupReplica;
import io.curvefs.proto.GroupLoad;
import io.curvefs.proto.HelloReply;
import io.curvefs.proto.ReconfigureGroupReply;
import io.curvefs.proto.ReconfigureGroupRequest;
import io.curvefs.proto.ServerInfo;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.LeaderClient;
import io.curvefs.runtime.rpc.NotLeaderException;
import io.curvefs.runtime.rpc.RpcErrors;
import io.curvefs.runtime.time.Scheduler;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Transfers the leadership of this server's groups to other members: one group on command, or all
 * groups before shutdown or while its disk is full. Thread-safe.
 *
 * <p>Leadership goes only to a member that has applied the log, because any other could not serve
 * yet. A member with a full disk is the last resort, because it would reject creates. It never gets
 * a group that moves because of a full disk, so groups do not circulate among full servers.
 */
public final class LeadershipTransfer {
  private static final Logger log = LoggerFactory.getLogger(LeadershipTransfer.class);

  /** Timeout for transferring all groups. */
  private static final Duration TRANSFER_ALL_TIMEOUT = Duration.ofSeconds(10);

  /** A transfer that fails blocks its group for an election timeout, so it is retried rarely. */
  private static final Duration FULL_DISK_RETRY_DELAY = Duration.ofSeconds(10);

  /**
   * Maximum number of concurrent transfers. Each is an election, for which all members write to
   * disk.
   */
  private static final int CONCURRENT_TRANSFERS = 16;

  /**
   * Maximum number of entries that the next leader may still have to apply, during which the group
   * is blocked. Its reported position is a few milliseconds old.
   */
  private static final long MAX_LAG_ENTRIES = 1000;

  /** A busy server can miss a hello request, which must not fail a whole balancing run. */
  private static final int HELLO_ATTEMPTS = 3;

  private final Scheduler scheduler;
  private final ServerInfo self;
  private final Supplier<List<ServerInfo>> servers;
  private final Supplier<List<RaftGroupReplica<?>>> groups;
  private final Function<HostPort, CompletableFuture<HelloReply>> greet;
  private volatile boolean shuttingDown;
  private volatile long nextFullDiskAttemptNanos;

  /**
   * Creates the service.
   *
   * @param servers the cluster's servers, as far as they are known
   * @param groups the groups of which this server has a replica
   * @param greet sends a hello request to a server, with a timeout of about a second
   */
  public LeadershipTransfer(
      Scheduler scheduler,
      ServerInfo self,
      Supplier<List<ServerInfo>> servers,
      Supplier<List<RaftGroupReplica<?>>> groups,
      Function<HostPort, CompletableFuture<HelloReply>> greet) {
    this.scheduler = scheduler;
    this.self = self;
    this.servers = servers;
    this.groups = groups;
    this.greet = greet;
    this.nextFullDiskAttemptNanos = scheduler.nanoTime();
  }

  /** Returns whether this server is shutting down and must not be given any leadership. */
  public boolean isShuttingDown() {
    return shuttingDown;
  }

  /** Handles a command from the coordinator to a group's leader. */
  public CompletableFuture<ReconfigureGroupReply> handle(ReconfigureGroupRequest request) {
    RaftGroupReplica<?> group =
        groups.get().stream()
            .filter(one -> one.id().equals(new RaftGroupId(request.getGroup())))
            .findFirst()
            .orElse(null);
    if (group == null || group.leaderTerm() < 0) {
      return CompletableFuture.failedFuture(new NotLeaderException(null));
    }
    return switch (request.getKindCase()) {
      case LEAD -> transferTo(group, request.getLead());
      case CHANGE_MEMBERS ->
          RaftMembershipChangeHandler.handle(
              scheduler, group, request.getChangeMembers(), () -> stepDown(group));
      case SEAL, DERIVE, CAMPAIGN, CHECK, SEEN, KIND_NOT_SET ->
          RpcErrors.failedWith(
              ErrorCode.BAD_REQUEST,
              "metaserver " + self.getId() + " does not support the request: upgrade it");
    };
  }

  private CompletableFuture<ReconfigureGroupReply> transferTo(
      RaftGroupReplica<?> group, ServerInfo to) {
    if (to.getId() == self.getId()) {
      return CompletableFuture.completedFuture(ReconfigureGroupReply.getDefaultInstance());
    }
    return helloWithRetries(to, HELLO_ATTEMPTS)
        .thenCompose(
            hello -> {
              ErrorCodeException obstacle = whyCannotLead(group, to, hello);
              if (obstacle != null) {
                return CompletableFuture.failedFuture(obstacle);
              }
              return isFull(hello)
                  ? transferAsLastResort(group, to)
                  : group.transferLeadership(RaftNames.of(to));
            })
        .thenCompose(
            leads ->
                leads
                    ? CompletableFuture.completedFuture(ReconfigureGroupReply.getDefaultInstance())
                    : CompletableFuture.failedFuture(
                        wrongState(
                            "server " + to.getId() + " has not taken over group " + group.id())));
  }

  /** Transfers leadership to a server with a full disk, unless a third member has free space. */
  private CompletableFuture<Boolean> transferAsLastResort(
      RaftGroupReplica<?> group, ServerInfo to) {
    Map<ServerInfo, CompletableFuture<@Nullable HelloReply>> asked = greetOthers();
    return CompletableFuture.allOf(asked.values().toArray(CompletableFuture[]::new))
        .thenCompose(
            answered -> {
              for (Map.Entry<ServerInfo, CompletableFuture<@Nullable HelloReply>> one :
                  asked.entrySet()) {
                HelloReply hello = scheduler.join(one.getValue());
                if (!isFull(hello) && whyCannotLead(group, one.getKey(), hello) == null) {
                  return CompletableFuture.failedFuture(
                      wrongState(
                          "the disk of server %s is full: free some space there, or choose server %s"
                              .formatted(to.getId(), one.getKey().getId())));
                }
              }
              return group.transferLeadership(RaftNames.of(to));
            });
  }

  private static ErrorCodeException wrongState(String why) {
    return new ErrorCodeException(ErrorCode.WRONG_STATE, why);
  }

  /**
   * Transfers the leadership of a group that this server is leaving to any other member. Fails with
   * BUSY while the members are catching up.
   */
  private CompletableFuture<Boolean> stepDown(RaftGroupReplica<?> group) {
    Map<ServerInfo, CompletableFuture<@Nullable HelloReply>> asked = greetOthers();
    return CompletableFuture.allOf(asked.values().toArray(CompletableFuture[]::new))
        .thenCompose(
            answered -> {
              List<ServerInfo> candidates = new ArrayList<>();
              List<ServerInfo> full = new ArrayList<>();
              ErrorCodeException problem =
                  wrongState("no other server can lead group " + group.id());
              for (Map.Entry<ServerInfo, CompletableFuture<@Nullable HelloReply>> one :
                  asked.entrySet()) {
                HelloReply hello = scheduler.join(one.getValue());
                ErrorCodeException obstacle = whyCannotLead(group, one.getKey(), hello);
                if (obstacle == null) {
                  (isFull(hello) ? full : candidates).add(one.getKey());
                } else if (obstacle.errorCode() == ErrorCode.BUSY) {
                  problem = obstacle;
                }
              }
              candidates.addAll(full);
              return candidates.isEmpty()
                  ? CompletableFuture.failedFuture(problem)
                  : transferToAny(group, candidates);
            });
  }

  private Map<ServerInfo, CompletableFuture<@Nullable HelloReply>> greetOthers() {
    Map<ServerInfo, CompletableFuture<@Nullable HelloReply>> asked = new LinkedHashMap<>();
    for (ServerInfo server : servers.get()) {
      if (server.getId() != self.getId()) {
        asked.put(server, hello(server));
      }
    }
    return asked;
  }

  /** Sends a hello request. The result is null if the server does not respond. */
  private CompletableFuture<@Nullable HelloReply> hello(ServerInfo server) {
    return greet
        .apply(LeaderClient.address(server))
        .<@Nullable HelloReply>handle((reply, failure) -> reply);
  }

  private CompletableFuture<@Nullable HelloReply> helloWithRetries(
      ServerInfo server, int attempts) {
    CompletableFuture<@Nullable HelloReply> asked = hello(server);
    return asked.<@Nullable HelloReply>thenCompose(
        hello -> hello == null && attempts > 1 ? helloWithRetries(server, attempts - 1) : asked);
  }

  /**
   * Returns why a server cannot lead a group right now, or null if it can. The error is BUSY if it
   * will be able to soon.
   */
  private static @Nullable ErrorCodeException whyCannotLead(
      RaftGroupReplica<?> group, ServerInfo server, @Nullable HelloReply hello) {
    String name = "server " + server.getId();
    if (hello == null) {
      return wrongState(name + " does not respond");
    }
    if (hello.getShuttingDown()) {
      return wrongState(name + " is shutting down");
    }
    for (GroupLoad replica : hello.getReplicasList()) {
      if (replica.getGroup() == group.id().value()) {
        long lacks = group.position().lastIndex() - replica.getLastIndex();
        return lacks <= MAX_LAG_ENTRIES
            ? null
            : new ErrorCodeException(
                ErrorCode.BUSY,
                "%s is %s entries behind in group %s: it is catching up"
                    .formatted(name, lacks, group.id()));
      }
    }
    return wrongState(name + " has no replica of group " + group.id());
  }

  /**
   * Transfers the leadership of all groups, so that none waits for an election after this server
   * stops. Returns when that is done or has failed, and immediately if there are no other servers.
   */
  public void transferAllForShutdown() {
    shuttingDown = true;
    transferAll(/* acceptsFullDisks= */ true);
  }

  /**
   * Transfers the leadership of all groups to members with free disk space. One thread calls this
   * regularly while this server's disk is full, because a leader with a full disk rejects creates.
   * A group stays here if its other members are full too. Blocks for a few seconds at most.
   */
  public void transferAllFromFullDisk() {
    if (!shuttingDown
        && scheduler.nanoTime() - nextFullDiskAttemptNanos >= 0
        && !transferAll(/* acceptsFullDisks= */ false)) {
      nextFullDiskAttemptNanos = scheduler.nanoTime() + FULL_DISK_RETRY_DELAY.toNanos();
    }
  }

  /**
   * Transfers each group that this server leads and that another member can take over.
   *
   * @param acceptsFullDisks whether a member with a full disk is the last resort
   * @return false if a transfer was tried and failed
   */
  private boolean transferAll(boolean acceptsFullDisks) {
    List<RaftGroupReplica<?>> led =
        groups.get().stream().filter(one -> one.leaderTerm() >= 0).toList();
    Map<ServerInfo, CompletableFuture<@Nullable HelloReply>> asked =
        led.isEmpty() ? Map.of() : greetOthers();
    if (asked.isEmpty()) {
      return true;
    }
    long begun = scheduler.nanoTime();
    Map<ServerInfo, HelloReply> others = new LinkedHashMap<>();
    asked.forEach(
        (server, answer) -> {
          HelloReply hello = scheduler.join(answer);
          if (hello != null && (acceptsFullDisks || !hello.getDiskFull())) {
            others.put(server, hello);
          }
        });
    Map<Integer, Integer> leads = new HashMap<>();
    others.forEach(
        (server, hello) ->
            leads.put(
                server.getId(),
                (int) hello.getReplicasList().stream().filter(GroupLoad::getLeader).count()));
    Comparator<ServerInfo> bestFirst =
        Comparator.comparing((ServerInfo server) -> isFull(others.get(server)))
            .thenComparingInt(server -> leads.getOrDefault(server.getId(), 0));
    int tried = 0;
    int transferred = 0;
    for (int from = 0; from < led.size(); from += CONCURRENT_TRANSFERS) {
      List<CompletableFuture<Boolean>> some = new ArrayList<>();
      for (RaftGroupReplica<?> group :
          led.subList(from, Math.min(led.size(), from + CONCURRENT_TRANSFERS))) {
        List<ServerInfo> candidates =
            others.keySet().stream()
                .filter(server -> whyCannotLead(group, server, others.get(server)) == null)
                .sorted(bestFirst)
                .toList();
        if (!candidates.isEmpty()) {
          leads.merge(candidates.get(0).getId(), 1, Integer::sum);
          some.add(transferToAny(group, candidates));
        }
      }
      Duration rest = TRANSFER_ALL_TIMEOUT.minusNanos(scheduler.nanoTime() - begun);
      try {
        scheduler.join(
            scheduler.orTimeout(
                CompletableFuture.allOf(some.toArray(CompletableFuture[]::new)),
                rest.isNegative() ? Duration.ZERO : rest));
      } catch (RuntimeException e) {
        log.warn(
            "leadership of some groups was not transferred within {}: {}",
            TRANSFER_ALL_TIMEOUT,
            shuttingDown ? "the other servers will hold an election" : "this server will retry");
        return false;
      }
      tried += some.size();
      transferred += (int) some.stream().filter(scheduler::join).count();
    }
    if (shuttingDown || tried > 0) {
      log.info(
          "transferred leadership of {} of {} groups in {} ms{}",
          transferred,
          led.size(),
          Duration.ofNanos(scheduler.nanoTime() - begun).toMillis(),
          shuttingDown ? "" : ", because the disk of this server is full");
    }
    return transferred == tried;
  }

  private static boolean isFull(@Nullable HelloReply hello) {
    return hello != null && hello.getDiskFull();
  }

  private CompletableFuture<Boolean> transferToAny(
      RaftGroupReplica<?> group, List<ServerInfo> servers) {
    return group
        .transferLeadership(RaftNames.of(servers.get(0)))
        .thenComposeAsync( // not on the group's own thread, which must keep running
            leads ->
                leads || servers.size() == 1
                    ? CompletableFuture.completedFuture(leads)
                    : transferToAny(group, servers.subList(1, servers.size())),
            scheduler.after(Duration.ZERO));
  }
}
