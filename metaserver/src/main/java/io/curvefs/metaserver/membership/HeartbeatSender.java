package io.curvefs.metaserver.membership;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.RaftGroupId;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.group.LeaderState;
import io.curvefs.metaserver.node.DataDirectory;
import io.curvefs.metaserver.node.DiskSpace;
import io.curvefs.metaserver.node.RaftNames;
import io.curvefs.metaserver.raft.RaftHost;
import io.curvefs.metaserver.service.SessionLivenessQuery;
import io.curvefs.proto.CallerIdentity;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.GroupInfo;
import io.curvefs.proto.PendingWrite;
import io.curvefs.proto.Routing;
import io.curvefs.proto.ServerHeartbeatRequest;
import io.curvefs.proto.ServerInfo;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.LeaderClient;
import io.curvefs.runtime.rpc.ProtocolVersion;
import io.curvefs.runtime.rpc.RpcErrors;
import io.curvefs.runtime.rpc.UnnumberedPeers;
import io.curvefs.slice.FormatVersion;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Sends a heartbeat with this server's status to the coordinator every second, and applies the
 * cluster state in the response.
 */
public final class HeartbeatSender implements SessionLivenessQuery {
  private static final Logger log = LoggerFactory.getLogger(HeartbeatSender.class);
  private static final int HEARTBEAT_MILLIS = 1000;

  /**
   * Delay of the early heartbeat after an election. A new leader waits for all sessions until the
   * coordinator reports which ones have no leases.
   */
  private static final int SETTLE_MILLIS = 50;

  /** The least time between heartbeats for unknown sessions. Each response lists all sessions. */
  private static final int SESSION_LIST_MILLIS = 50;

  private static final Duration RESPONSE_TIMEOUT = Duration.ofSeconds(5);

  /** Must not suggest emptying a data directory, which would lose its data. */
  static final String OTHER_CLUSTER_ADVICE =
      ": is the disk of each server's --data-dir mounted? If so, set --peers to the"
          + " servers of its own cluster";

  private final ServerInfo self;
  private final DataDirectory directory;
  private final LeaderClient leaders;
  private final KnownServers servers;
  private final ClusterMap map;
  private final HostedGroups groups;
  private final Supplier<DiskSpace> diskSpace;
  private final EmptyReplicaGuard emptyReplicaGuard;
  private final LocalReplicaReconciler replicaReconciler;
  private final RaftHost raft;
  private final HeartbeatAuthState keys;
  private final Consumer<String> fatal;
  private final LongSupplier nanoTime;
  private final long started;
  private final ThrottledQuery<CoordinateReply> sessionList;

  private final AtomicLong heartbeatsSent = new AtomicLong();

  /** The number of the heartbeat whose response is in the map. A slower, older one is dropped. */
  @GuardedBy("this")
  private long heartbeatInMap;

  private volatile AfterHeartbeat afterHeartbeat = () -> {};

  /** The leader states for which lease holders were last requested from the coordinator. */
  private volatile Set<LeaderState> settling = Set.of();

  /**
   * Creates the sender.
   *
   * @param nanoTime the monotonic clock that measures this server's uptime
   * @param fatal stops the process, for example if this server does not belong to the cluster
   */
  public HeartbeatSender(
      ServerInfo self,
      DataDirectory directory,
      LeaderClient leaders,
      KnownServers servers,
      ClusterMap map,
      HostedGroups groups,
      Supplier<DiskSpace> diskSpace,
      EmptyReplicaGuard emptyReplicaGuard,
      LongSupplier nanoTime,
      RaftHost raft,
      HeartbeatAuthState keys,
      Consumer<String> fatal) {
    this.keys = keys;
    this.sessionList =
        new ThrottledQuery<>(
            this::sendHeartbeat, leaders.scheduler().after(Duration.ofMillis(SESSION_LIST_MILLIS)));
    this.self = self;
    this.directory = directory;
    this.leaders = leaders;
    this.servers = servers;
    this.map = map;
    this.groups = groups;
    this.diskSpace = diskSpace;
    this.emptyReplicaGuard = emptyReplicaGuard;
    this.nanoTime = nanoTime;
    this.started = nanoTime.getAsLong();
    this.replicaReconciler =
        new LocalReplicaReconciler(
            self, leaders, map, directory.founders(), groups, emptyReplicaGuard);
    this.raft = raft;
    this.fatal = fatal;
  }

  /** Work that needs a current cluster map. It must not wait for another server. */
  @FunctionalInterface
  public interface AfterHeartbeat {
    void run() throws IOException;
  }

  public void start(ScheduledExecutorService thread, AfterHeartbeat work) {
    afterHeartbeat = work;
    groups.onLeadership(
        () -> {
          try {
            thread.schedule(this::settleNewLeaders, SETTLE_MILLIS, TimeUnit.MILLISECONDS);
          } catch (RejectedExecutionException e) {
            log.debug("no early heartbeat, because the server is stopping");
          }
        });
    thread.scheduleWithFixedDelay(this::runRound, 0, HEARTBEAT_MILLIS, TimeUnit.MILLISECONDS);
  }

  private void settleNewLeaders() {
    if (!settling.containsAll(groups.awaitingLeaseRecovery())) {
      runRound();
    }
  }

  private void runRound() {
    try {
      leaders.scheduler().join(sendHeartbeat());
      directory.markRetired(map.splits().retired());
      hostNewGroups();
      if (replicaReconciler.reconcile()) {
        leaders
            .scheduler()
            .join(sendHeartbeat()); // the coordinator is waiting for the report of the new replica
      }
      afterHeartbeat.run();
    } catch (IOException e) { // local disk failure
      fatal.accept(String.valueOf(e.getMessage()));
    } catch (RuntimeException e) {
      Throwable cause = RpcErrors.unwrap(e);
      if (RpcErrors.hasCode(cause, ErrorCode.OTHER_CLUSTER)) {
        fatal.accept("this metaserver may not join: " + cause.getMessage() + OTHER_CLUSTER_ADVICE);
      } else if (RpcErrors.hasCode(cause, ErrorCode.NO_MEMBER)) {
        fatal.accept(String.valueOf(cause.getMessage()));
      } else if (RpcErrors.isAuthFailure(cause) && keys.key() == null) {
        log.error(
            "the other metaservers require authentication, and this one has no cluster key."
                + " If it belongs to their cluster, start it with an empty --data-dir and an admin"
                + " token in --token-file");
      } else {
        log.debug("the coordinator does not respond: {}", String.valueOf(cause));
      }
    }
  }

  /** Completes when the map has every change that was committed before this call. */
  public CompletableFuture<?> refresh() {
    return sessionList.get();
  }

  private CompletableFuture<CoordinateReply> sendHeartbeat() {
    long number = heartbeatsSent.incrementAndGet();
    Set<LeaderState> unsettled = groups.awaitingLeaseRecovery();
    settling = unsettled;
    DiskSpace disk = diskSpace.get();
    ServerHeartbeatRequest.Builder heartbeat =
        ServerHeartbeatRequest.newBuilder()
            .setServer(self)
            .setClusterUuid(directory.clusterUuid())
            .addAllGroups(groups.loads())
            .setUpMillis(Duration.ofNanos(nanoTime.getAsLong() - started).toMillis())
            .setDiskBytes(disk.totalBytes())
            .setDiskFreeBytes(disk.freeBytes())
            .setRoutingEpoch(map.epoch())
            .setWatchesSettings(true);
    keys.ownToken().ifPresent(heartbeat::setOwnToken);
    return leaders
        .coordinate(CoordinateRequest.newBuilder().setServerHeartbeat(heartbeat), RESPONSE_TIMEOUT)
        .thenCompose(this::usable)
        .thenApply(
            reply -> {
              applyReply(number, reply);
              if (!unsettled.isEmpty()) {
                Set<SessionId> holders = ClusterMap.mayHaveLeases(reply);
                unsettled.forEach(leadership -> leadership.leases().settle(holders));
              }
              return reply;
            });
  }

  /**
   * Passes a response only if this server may act on it. It accepts no write before the first,
   * because it knows no file system until then.
   */
  private CompletableFuture<CoordinateReply> usable(CoordinateReply reply) {
    Routing routing = reply.getRouting();
    try {
      ProtocolVersion.requireSupported(routing);
    } catch (ErrorCodeException e) {
      return RpcErrors.failedWith(ErrorCode.NO_MEMBER, String.valueOf(e.getMessage()));
    }
    return routing.getFormatVersion() >= FormatVersion.PREVIOUS
        ? CompletableFuture.completedFuture(reply)
        : UnnumberedPeers.raiseFormat(leaders, routing, RESPONSE_TIMEOUT)
            .thenCompose(raised -> sendHeartbeat());
  }

  private synchronized void applyReply(long number, CoordinateReply reply) {
    try {
      if (directory.clusterUuid().isEmpty()) {
        directory.joined(reply.getRouting().getClusterUuid());
      }
      boolean hasGrown =
          reply.getRouting().getServersList().stream()
              .anyMatch(server -> !server.getDirectory().isEmpty());
      if (reply.getFileSystemTableCount() > 0 || hasGrown) {
        // before the map lists the file system, and so before anything is stored in it
        directory.markUsed();
      }
      keys.revoke(reply.getRevokedTokensList());
      keys.follow(reply.getKeyStatus());
      raft.recordFormat(reply.getRouting().getFormatVersion());
      servers.update(reply.getRouting());
    } catch (IOException e) {
      fatal.accept(String.valueOf(e.getMessage()));
      return;
    }
    raft.limitSnapshotRate(reply.getMoveBytesPerSecond());
    if (number > heartbeatInMap) {
      heartbeatInMap = number;
      map.update(reply);
    }
  }

  private void hostNewGroups() throws IOException {
    int last = 0;
    boolean all = true;
    for (GroupInfo group : map.groups()) {
      RaftGroupId id = new RaftGroupId(group.getId());
      last = Math.max(last, id.value());
      if (groups.find(id) == null && group.getServersList().contains(self.getId())) {
        all &= hostNew(group);
      }
    }
    if (all && last > 0) {
      directory.markHostedUpTo(last);
    }
  }

  /**
   * Starts a new group if that is allowed now. Its configuration is unknown until every member has
   * registered its address.
   */
  private boolean hostNew(GroupInfo group) throws IOException {
    List<ServerInfo> members = map.servers(group);
    List<HostPort> others =
        members.stream()
            .filter(member -> member.getId() != self.getId())
            .map(LeaderClient::address)
            .toList();
    RaftGroupId id = new RaftGroupId(group.getId());
    boolean isChild = !map.splits().originOf(id).equals(id);
    boolean may =
        members.size() == group.getServersCount()
            && (isChild
                ? emptyReplicaGuard.mayStartChild(id, others)
                : emptyReplicaGuard.mayStart(id, others));
    if (may) {
      groups.ensure(id, members.stream().map(RaftNames::of).toList());
    }
    return may;
  }

  /**
   * Returns whether the session is live. The cluster map may be a second old, so an unknown session
   * may just be new. In that case the response to a fresh heartbeat decides.
   */
  @Override
  public CompletableFuture<Boolean> isLive(SessionId session) {
    return map.isLive(session)
        ? CompletableFuture.completedFuture(true)
        : sessionList
            .get()
            .thenApply(reply -> reply.getLiveSessionsList().contains(session.value()));
  }

  @Override
  public CompletableFuture<Set<Long>> lostWriters(int fileSystem, List<PendingWrite> marks) {
    return map.journals().lostWriters(fileSystem, marks).isEmpty()
        ? CompletableFuture.completedFuture(Set.of())
        : refresh().thenApply(refreshed -> map.journals().lostWriters(fileSystem, marks));
  }

  /**
   * Like {@link ClusterMap#session(int)}. The response to a fresh heartbeat decides if the session
   * is unknown or foreign to the caller, because it may be new or have just changed its token.
   */
  public CompletableFuture<Optional<LiveSession>> findSession(int session, CallerIdentity caller) {
    Optional<LiveSession> known = map.session(session);
    return known.isPresent() && !known.get().isForeignTo(caller)
        ? CompletableFuture.completedFuture(known)
        : sessionList.get().thenApply(reply -> LiveSession.find(session, reply));
  }
}
