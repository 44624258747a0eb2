package io.curvefs.metaserver.membership;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.node.DataDirectory;
import io.curvefs.metaserver.node.RaftNames;
import io.curvefs.metaserver.node.RaftTags;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.GroupLoad;
import io.curvefs.proto.HelloReply;
import io.curvefs.proto.JoinServer;
import io.curvefs.proto.ServerInfo;
import io.curvefs.runtime.rpc.ClusterIdTag;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.LeaderClient;
import io.curvefs.runtime.rpc.ProtocolVersion;
import io.curvefs.runtime.rpc.RpcErrors;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletionException;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The handshake before a server takes part in its cluster. Checks that the running servers belong
 * to the same cluster, handles a change of this server's address, and requests admission for a new
 * server.
 *
 * @param self supplies this server's description, with its current name from the data directory
 * @param join see {@code MetaServerConfig.join}
 */
public record ClusterJoiner(
    Supplier<ServerInfo> self,
    List<HostPort> join,
    DataDirectory directory,
    KnownServers servers,
    EmptyReplicaGuard others,
    LeaderClient leaders) {
  private static final Logger log = LoggerFactory.getLogger(ClusterJoiner.class);

  /** Long enough for an election. */
  public static final Duration JOIN_TIMEOUT = Duration.ofSeconds(15);

  private static final Duration GREET_PAUSE = Duration.ofMillis(200);

  /**
   * The result of a handshake.
   *
   * @param isFormed whether this server, or one that responded, belongs to a cluster
   * @param replicas those of the other servers that share this one's Raft groups
   */
  public record Handshake(boolean isFormed, List<HostPort> unresponsive, List<GroupLoad> replicas) {
    /** A server stores its cluster's UUID before it hosts a data group, so no file can exist. */
    boolean provesNewCluster() {
      return !isFormed && unresponsive.isEmpty();
    }
  }

  /**
   * Runs the handshake, which may be repeated.
   *
   * @throws IOException with a one-line description of the problem and the fix
   */
  public Handshake handshake() throws IOException {
    if (directory.isJoining() && directory.clusterUuid().isEmpty()) {
      joinCluster();
    }
    Optional<HostPort> old = oldAddress(servers.all());
    if (old.isPresent()) {
      requireStopped(old.get());
    }
    boolean isFormed = !directory.clusterUuid().isEmpty();
    List<HostPort> unresponsive = new ArrayList<>();
    List<GroupLoad> replicas = new ArrayList<>();
    for (ServerInfo other : servers.others(self.get().getId())) {
      Optional<HelloReply> reply = others.greet(LeaderClient.address(other));
      if (reply.isPresent()) {
        requireSame(other, reply.get());
        requireSupported(reply.get().getServer());
        compareTags(other, reply.get());
        if (!reply.get().getClusterUuid().isEmpty()) {
          isFormed = true;
          adoptRaftNames(reply.get());
          if (reply.get().getRaftTag().equals(directory.raftTag())) {
            replicas.addAll(reply.get().getReplicasList());
          }
        }
      } else {
        unresponsive.add(LeaderClient.address(other));
      }
    }
    servers.recordSelfReport(self.get());
    return new Handshake(isFormed, unresponsive, replicas);
  }

  /**
   * Logs a Raft tag mismatch. It does not prevent startup, because either server may be the
   * misconfigured one, unless the cause is a rebuild.
   */
  private void compareTags(ServerInfo other, HelloReply reply) throws IOException {
    if (!directory.clusterUuid().isEmpty()
        && directory.clusterUuid().equals(reply.getClusterUuid())
        && !reply.getRaftTag().equals(directory.raftTag())) {
      requireSameRebuild(other, reply);
      log.error(
          "metaserver {} was first started with different --peers than this one, so they"
              + " share no Raft group. On the misconfigured server, move the data directory"
              + " aside and restart it",
          other.getId());
    }
  }

  /** Servers from before and after a rebuild would be two clusters that own the same objects. */
  private void requireSameRebuild(ServerInfo other, HelloReply reply) throws IOException {
    long ours = RaftTags.generation(directory.raftTag());
    long theirs = RaftTags.generation(reply.getRaftTag());
    if (ours != theirs) {
      throw new IOException(
          ("the cluster was rebuilt without the data of metaserver %d: stop that server, move its"
                  + " data directory aside, and start it with an empty one")
              .formatted(ours < theirs ? self.get().getId() : other.getId()));
    }
  }

  /** Returns this server's previous address, if it has changed. */
  private Optional<HostPort> oldAddress(List<ServerInfo> known) {
    ServerInfo now = self.get();
    return known.stream()
        .filter(server -> server.getId() == now.getId())
        .map(LeaderClient::address)
        .filter(address -> !address.equals(LeaderClient.address(now)))
        .findFirst();
  }

  /**
   * Checks that this server is not still running at its old address. Two servers with one name,
   * each with part of the log, would both vote.
   */
  private void requireStopped(HostPort old) throws IOException {
    int id = self.get().getId();
    Optional<HelloReply> there = others.greet(old);
    if (there.isPresent()
        && there.get().getServer().getId() == id
        && (directory.clusterUuid().isEmpty()
            || there.get().getClusterUuid().equals(directory.clusterUuid()))) {
      throw new IOException(
          ("metaserver %s is still running at %s: stop it there first, or start this one"
                  + " with another --id and --join")
              .formatted(id, old));
    }
  }

  private void requireSame(ServerInfo expected, HelloReply reply) throws ErrorCodeException {
    HostPort address = LeaderClient.address(expected);
    String theirs = reply.getClusterUuid();
    String ours = directory.clusterUuid();
    if (!theirs.isEmpty() && !ours.isEmpty() && !theirs.equals(ours)) {
      throw new ErrorCodeException(
          ErrorCode.OTHER_CLUSTER,
          "this data directory belongs to cluster %s, but %s belongs to cluster %s%s"
              .formatted(ours, address, theirs, HeartbeatSender.OTHER_CLUSTER_ADVICE));
    }
    // In an existing cluster, a server may have moved to another server's former address.
    if (ours.isEmpty() && reply.getServer().getId() != expected.getId()) {
      throw new ErrorCodeException(
          ErrorCode.OTHER_CLUSTER,
          "--peers says that server %s is at %s, but server %s responds there"
              .formatted(expected.getId(), address, reply.getServer().getId()));
    }
  }

  private static void requireSupported(ServerInfo running) throws ErrorCodeException {
    ProtocolVersion.requireSupported(
        running.getProtocol(),
        "metaserver " + running.getId() + " at " + LeaderClient.address(running));
  }

  /**
   * Adopts the cluster's Raft names if this is an initial server with an empty disk in an existing
   * cluster, meaning that the disk was replaced.
   */
  private void adoptRaftNames(HelloReply other) throws IOException {
    if (!directory.clusterUuid().isEmpty() || directory.has(RaftGroupId.COORDINATOR)) {
      return;
    }
    int id = self.get().getId();
    ServerInfo known =
        other.getServersList().stream()
            .filter(server -> server.getId() == id)
            .findFirst()
            .orElseThrow(
                () ->
                    new IOException(
                        ("the cluster in --peers is already running and has no metaserver %s: add it with"
                                + " --join %s instead of --peers")
                            .formatted(id, LeaderClient.address(other.getServer()))));
    Optional<HostPort> old = oldAddress(List.of(known));
    if (old.isPresent()) {
      requireStopped(old.get());
    }
    directory.adopt(other.getRaftTag(), RaftNames.of(known));
    servers.learn(other.getServersList());
  }

  private void joinCluster() throws IOException {
    HelloReply member = findMember();
    requireSupported(member.getServer());
    CoordinateRequest.Builder request =
        CoordinateRequest.newBuilder()
            .setCluster(ClusterIdTag.of(member.getClusterUuid()))
            .setJoinServer(JoinServer.newBuilder().setServer(self.get()));
    CoordinateReply reply;
    try {
      reply = leaders.scheduler().join(leaders.coordinate(request, JOIN_TIMEOUT));
    } catch (CompletionException e) {
      if (!(RpcErrors.unwrap(e) instanceof ErrorCodeException refused)) {
        throw e;
      }
      throw refused;
    }
    directory.adopt(member.getRaftTag(), directory.raftName());
    directory.joined(member.getClusterUuid());
    servers.update(reply.getRouting());
    log.info("this server has joined cluster {}", member.getClusterUuid());
  }

  /** Finds a server of the cluster to join. Retries, because all of them may still be starting. */
  private HelloReply findMember() throws IOException {
    Deadline deadline = Deadline.in(leaders.scheduler(), JOIN_TIMEOUT);
    while (true) {
      Optional<HelloReply> member =
          join.stream()
              .map(others::greet)
              .flatMap(Optional::stream)
              .filter(hello -> !hello.getClusterUuid().isEmpty())
              .findFirst();
      if (member.isPresent()) {
        return member.get();
      }
      if (deadline.hasPassed()) {
        throw noServerRespondsError(join);
      }
      leaders.scheduler().pause(GREET_PAUSE);
    }
  }

  public static IOException noServerRespondsError(List<HostPort> join) {
    return new IOException(
        "no metaserver responds at --join "
            + String.join(",", join.stream().map(HostPort::toString).toList())
            + ": specify a running one; 'curvefs cluster' lists them");
  }
}
