package io.curvefs.admin.cluster;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.admin.cluster.GroupCheck.Replica;
import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.support.RaftStatsClient;
import io.curvefs.cli.terminal.TerminalProgressBar;
import io.curvefs.client.text.ByteSize;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.GroupSplits;
import io.curvefs.id.RaftGroupId;
import io.curvefs.proto.CheckReplicas;
import io.curvefs.proto.ReconfigureGroupReply;
import io.curvefs.proto.ReconfigureGroupRequest;
import io.curvefs.proto.Routing;
import io.curvefs.proto.ServerInfo;
import io.curvefs.proto.ServerStatsReply;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.LeaderClient;
import io.curvefs.runtime.rpc.RpcErrors;
import io.curvefs.runtime.rpc.RpcMethod;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;

/**
 * Makes all replicas of a cluster check themselves, and waits for as long as any of them makes
 * progress. A server may check one replica after another, so progress is measured over the whole
 * cluster. Not thread-safe.
 */
public final class ClusterCheck {
  private static final Duration POLL_INTERVAL = Duration.ofMillis(500);
  private static final Duration POLL_TIMEOUT = Duration.ofSeconds(5);

  /**
   * The interval at which the members are refreshed, and progress is printed without a terminal.
   */
  private static final Duration REPORT_INTERVAL = Duration.ofSeconds(10);

  private final AdminClient client;
  private final long bytesPerSecond;
  private final List<GroupCheck> groups = new ArrayList<>();
  private Routing routing;

  private ClusterCheck(AdminClient client, Routing routing, long bytesPerSecond) {
    this.client = client;
    this.bytesPerSecond = bytesPerSecond;
    this.routing = routing;
    members(routing).forEach((group, members) -> groups.add(new GroupCheck(group, members)));
  }

  /**
   * Runs a check, and shows its progress on standard error.
   *
   * @param bytesPerSecond the most that each server reads
   * @throws IOException if the coordinator does not respond, or the token is not an admin's
   */
  public static ClusterCheckReport run(AdminClient client, long bytesPerSecond) throws IOException {
    ClusterCheck check = new ClusterCheck(client, route(client), bytesPerSecond);
    check.poll();
    check.start(check.groups);
    check.await();
    return new ClusterCheckReport(check.groups);
  }

  private static Routing route(AdminClient client) throws IOException {
    Routing routing;
    try {
      routing = client.route("", AdminClient.DEFAULT_TIMEOUT);
    } catch (IOException e) {
      if (isDenied(e)) {
        throw e;
      }
      throw new IOException(
          e.getMessage() + "; see 'curvefs cluster'. " + ClusterCheckReport.SOLE_SERVER_ADVICE, e);
    }
    if (routing.getGroupsCount() == 0) {
      throw new IOException("the cluster is still starting up: try again in a few seconds");
    }
    return routing;
  }

  private static boolean isDenied(Throwable failure) {
    return RpcErrors.isAuthFailure(failure) || RpcErrors.hasCode(failure, ErrorCode.NOT_GRANTED);
  }

  /** Returns the members of each group, without those that are still receiving their copy. */
  private static Map<Integer, Set<Integer>> members(Routing routing) {
    Map<Integer, Set<Integer>> members = new TreeMap<>();
    Set<Integer> coordinators = new TreeSet<>(routing.getCoordinatorsList());
    routing
        .getGroupsList()
        .forEach(group -> members.put(group.getId(), new TreeSet<>(group.getServersList())));
    if (coordinators.isEmpty()) {
      members.values().forEach(coordinators::addAll);
    }
    members.put(0, coordinators);
    routing
        .getMovesList()
        .forEach(
            move -> members.getOrDefault(move.getGroup(), new TreeSet<>()).remove(move.getAdd()));
    return members;
  }

  private void start(List<GroupCheck> checks) throws IOException {
    List<CompletableFuture<ReconfigureGroupReply>> replies = new ArrayList<>();
    for (GroupCheck group : checks) {
      replies.add(
          client
              .leaders()
              .call(
                  new RaftGroupId(group.group()),
                  RpcMethod.RECONFIGURE_GROUP,
                  ReconfigureGroupRequest.newBuilder()
                      .setGroup(group.group())
                      .setCheck(CheckReplicas.newBuilder().setBytesPerSecond(bytesPerSecond))
                      .build(),
                  ReconfigureGroupReply.class,
                  Deadline.in(client.scheduler(), AdminClient.DEFAULT_TIMEOUT)));
    }
    for (int i = 0; i < checks.size(); i++) {
      try {
        checks.get(i).started(AdminClient.await(replies.get(i)).getCheckIndex());
      } catch (ErrorCodeException e) {
        if (isDenied(e)) {
          throw e;
        }
        checks.get(i).failedToStart(String.valueOf(e.getMessage()));
      }
    }
  }

  private void await() throws IOException {
    List<Replica> before = List.of();
    long progressNanos = client.scheduler().nanoTime();
    long reportNanos = progressNanos;
    try (TerminalProgressBar bar = TerminalProgressBar.ofSteps("check", replicas().size())) {
      while (true) {
        poll();
        List<Replica> replicas = replicas();
        long now = client.scheduler().nanoTime();
        if (!replicas.equals(before)) {
          before = replicas;
          progressNanos = now;
        }
        if (isOver(replicas, Duration.ofNanos(now - progressNanos))
            && (new ClusterCheckReport(groups).hasPassed() || !followSplits())) {
          return;
        }
        long done = replicas.stream().filter(one -> one.result().isChecked()).count();
        String read =
            ByteSize.text(replicas.stream().mapToLong(one -> one.check().getDoneBytes()).sum())
                + " read";
        bar.show(done, "replicas, " + read);
        if (now - reportNanos >= REPORT_INTERVAL.toNanos()) {
          reportNanos = now;
          followSplits();
          retainMembers();
          if (!bar.isShown()) {
            System.err.printf(
                "curvefs: checked %d of %d replicas, %s%n", done, replicas.size(), read);
          }
        }
        client.pause(POLL_INTERVAL);
      }
    }
  }

  /** Returns whether no result can be expected to change, after this time without progress. */
  static boolean isOver(List<Replica> replicas, Duration withoutProgress) {
    return replicas.stream()
        .allMatch(one -> one.result().timeout().compareTo(withoutProgress) <= 0);
  }

  private List<Replica> replicas() {
    return groups.stream().flatMap(group -> group.replicas().stream()).toList();
  }

  /**
   * Refreshes the routing, and checks the successors of each split group in its place.
   *
   * @return whether that has started new checks
   */
  @CanIgnoreReturnValue
  private boolean followSplits() throws IOException {
    try {
      routing = client.route("", POLL_TIMEOUT);
    } catch (IOException e) {
      return false; // the check continues without the coordinator
    }
    GroupSplits splits = new GroupSplits(routing.getSplitsList());
    Map<Integer, Set<Integer>> members = members(routing);
    List<GroupCheck> successors =
        groups.stream()
            .map(check -> new RaftGroupId(check.group()))
            .filter(splits::isRetired)
            .flatMap(parent -> splits.successorsOf(parent).stream())
            .map(id -> new GroupCheck(id.value(), members.getOrDefault(id.value(), Set.of())))
            .toList();
    if (successors.isEmpty()) {
      return false;
    }
    groups.removeIf(check -> splits.isRetired(new RaftGroupId(check.group())));
    groups.addAll(successors);
    groups.sort(Comparator.comparingInt(GroupCheck::group));
    poll();
    start(successors);
    return true;
  }

  private void retainMembers() {
    Map<Integer, Set<Integer>> members = members(routing);
    groups.forEach(group -> group.retainMembers(members.getOrDefault(group.group(), Set.of())));
  }

  private void poll() {
    Map<HostPort, Integer> ids = new HashMap<>();
    for (ServerInfo server : routing.getServersList()) {
      ids.put(LeaderClient.address(server), server.getId());
    }
    Map<Integer, ServerStatsReply> reports = new HashMap<>();
    new RaftStatsClient(List.copyOf(ids.keySet()), client.transport())
        .replies(server -> POLL_TIMEOUT)
        .forEach((server, report) -> reports.put(ids.get(server), report));
    groups.forEach(group -> group.update(reports));
  }
}
