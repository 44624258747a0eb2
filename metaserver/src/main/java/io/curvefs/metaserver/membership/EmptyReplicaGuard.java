package io.curvefs.metaserver.membership;

import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.node.DataDirectory;
import io.curvefs.proto.CloseSessionRequest;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.EndLoans;
import io.curvefs.proto.HelloReply;
import io.curvefs.proto.HelloRequest;
import io.curvefs.proto.ParticipateReply;
import io.curvefs.proto.ParticipateRequest;
import io.curvefs.proto.ServerInfo;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.LeaderClient;
import io.curvefs.runtime.rpc.RpcMethod;
import io.curvefs.runtime.rpc.RpcTransport;
import java.time.Duration;
import java.util.Collection;
import java.util.HashSet;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Decides when a server may take part in a group for which it has no data on disk. The group may be
 * new, or the server may have acknowledged entries and then lost them. In that case its vote could
 * elect a lagging server, losing the entries that only the others have. So it stays out until the
 * others have committed an entry without it, which proves that a majority has all earlier entries.
 * Single-threaded.
 */
public final class EmptyReplicaGuard {
  private static final Logger log = LoggerFactory.getLogger(EmptyReplicaGuard.class);
  private static final Duration HELLO_TIMEOUT = Duration.ofSeconds(1);
  private static final Duration LEADER_TIMEOUT = Duration.ofSeconds(2);
  private static final int NO_SESSION = Integer.MAX_VALUE;

  private final Supplier<ServerInfo> self;
  private final DataDirectory directory;
  private final RpcTransport rpc;
  private final LeaderClient leaders;

  /** Groups whose wait has been logged. */
  private final Set<RaftGroupId> waiting = new HashSet<>();

  /** Groups that are moving here and whose wait has been logged. */
  private final Set<RaftGroupId> arriving = new HashSet<>();

  public EmptyReplicaGuard(
      Supplier<ServerInfo> self, DataDirectory directory, RpcTransport rpc, LeaderClient leaders) {
    this.self = self;
    this.directory = directory;
    this.rpc = rpc;
    this.leaders = leaders;
  }

  /**
   * Sends a hello request, which also gives this server's address to a server of the same cluster.
   * The result is empty if the server does not respond.
   */
  Optional<HelloReply> greet(HostPort other) {
    HelloRequest hello =
        HelloRequest.newBuilder()
            .setServer(self.get())
            .setClusterUuid(directory.clusterUuid())
            .build();
    return awaitOrEmpty(rpc.call(other, RpcMethod.HELLO, hello, HelloReply.class, HELLO_TIMEOUT));
  }

  private boolean coordinatorCommits() {
    CoordinateRequest.Builder noOp = // a no-op entry: closes a session that never existed
        CoordinateRequest.newBuilder()
            .setCloseSession(CloseSessionRequest.newBuilder().setSession(NO_SESSION));
    return awaitOrEmpty(leaders.coordinate(noOp, LEADER_TIMEOUT)).isPresent();
  }

  /**
   * Returns whether a data group may be started on this server now.
   *
   * @param others the addresses of its other members
   */
  public boolean mayStart(RaftGroupId group, Collection<HostPort> others) {
    // do not wait for the others: one may have failed before it started the group
    if (directory.isNew(group)) {
      return true;
    }
    // A sole member that has lost the group's directory must not replace it with an empty one.
    boolean isNew =
        !(others.isEmpty() && directory.mayHaveHosted(group))
            && others.stream()
                .map(this::greet)
                .allMatch(
                    reply ->
                        reply.isPresent() && !reply.get().getGroupsList().contains(group.value()));
    return isNew || directory.has(group) || mayRejoin(group);
  }

  /**
   * Like {@link #mayStart}, for a group that a split has created, which has rows even before its
   * first entry. A majority derived it, so the members that have never hosted it cannot elect each
   * other.
   */
  boolean mayStartChild(RaftGroupId group, Collection<HostPort> others) {
    return directory.has(group)
        || (directory.isNew(group) && !others.isEmpty())
        || mayRejoin(group);
  }

  /** Returns whether a member of an existing group may start an empty replica now. */
  boolean mayRejoin(RaftGroupId group) {
    if (othersCommit(group)) {
      return true;
    }
    warnOnce(group);
    return false;
  }

  /**
   * Returns whether this server may create an empty replica of a group that it is being added to.
   */
  boolean mayJoin(RaftGroupId group) {
    if (directory.has(group) || othersCommit(group)) {
      arriving.remove(group);
      return true;
    }
    if (arriving.add(group)) { // the members still have all data, so there is nothing to recover
      log.info("group {} is moving to this server: waiting for its leader to respond", group);
    }
    return false;
  }

  /**
   * Returns whether a majority of a group commits an entry while this server has no running
   * replica.
   */
  public boolean othersCommit(RaftGroupId group) {
    if (group.equals(RaftGroupId.COORDINATOR)) {
      return coordinatorCommits();
    }
    ParticipateRequest noOp = // a no-op entry: ends the loans of no file system
        ParticipateRequest.newBuilder()
            .setGroup(group.value())
            .setEndLoans(EndLoans.getDefaultInstance())
            .build();
    Deadline deadline = Deadline.in(leaders.scheduler(), LEADER_TIMEOUT);
    return awaitOrEmpty(
            leaders.call(group, RpcMethod.PARTICIPATE, noOp, ParticipateReply.class, deadline))
        .isPresent();
  }

  private <T> Optional<T> awaitOrEmpty(CompletableFuture<T> reply) {
    try {
      return Optional.of(leaders.scheduler().join(reply));
    } catch (CompletionException e) {
      return Optional.empty();
    }
  }

  private void warnOnce(RaftGroupId group) {
    if (waiting.add(group)) {
      log.warn(
          "no data of group {} on this server's disk: it rejoins once the other members have a"
              + " leader, so make sure that they all run. If a majority of the members lost their disks,"
              + " run 'curvefs cluster rebuild' on a surviving metaserver; see docs/operating/recover.md",
          group);
    }
  }
}
