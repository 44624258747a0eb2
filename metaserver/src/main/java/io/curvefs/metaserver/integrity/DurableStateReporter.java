package io.curvefs.metaserver.integrity;

import io.curvefs.metaserver.node.DataDirectory;
import io.curvefs.proto.DurableStates;
import io.curvefs.proto.HelloReply;
import io.curvefs.proto.HelloRequest;
import io.curvefs.proto.ServerInfo;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.LeaderClient;
import io.curvefs.runtime.rpc.RpcErrors;
import io.curvefs.runtime.rpc.RpcMethod;
import io.curvefs.runtime.rpc.RpcTransport;
import java.time.Duration;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Tells the other servers what this one has on its disk, whenever that has changed. After a start,
 * it first asks each for the last report, so that {@link ReplicaHealth} finds the replicas that
 * have returned to an earlier state. Used by one thread at a time.
 *
 * <p>Invariant: <b>a report replaces another only after that one has been compared.</b>
 */
public final class DurableStateReporter {
  private static final Logger log = LoggerFactory.getLogger(DurableStateReporter.class);
  private static final Duration TIMEOUT = Duration.ofSeconds(2);
  private static final int REPORT_MILLIS = 1000;

  /** Shorter than an election timeout, because votes wait for the response. */
  private static final int RECALL_MILLIS = 200;

  private final ServerInfo self;
  private final DataDirectory directory;
  private final Supplier<List<ServerInfo>> others;
  private final RpcTransport rpc;
  private final ReplicaHealth health;

  /** What each server has of this one. A server that is absent has yet to be asked. */
  private final Map<Integer, DurableStates> held = new HashMap<>();

  /** At most one for each server. Each completes with what the server now has, if it responds. */
  private final Map<Integer, CompletableFuture<Optional<DurableStates>>> calls =
      new LinkedHashMap<>();

  public DurableStateReporter(
      ServerInfo self,
      DataDirectory directory,
      Supplier<List<ServerInfo>> others,
      RpcTransport rpc,
      ReplicaHealth health) {
    this.self = self;
    this.directory = directory;
    this.others = others;
    this.rpc = rpc;
    this.health = health;
  }

  /** Asks the running servers, and waits briefly for them. Call it before any replica starts. */
  public void recallAtStart(List<HostPort> unresponsive) {
    health.awaitReportsOf(others.get());
    for (ServerInfo server : others.get()) {
      if (!unresponsive.contains(LeaderClient.address(server))) {
        calls.put(server.getId(), recall(server));
      }
    }
    calls.values().forEach(rpc.scheduler()::join);
    collect();
  }

  /** Runs rounds until the thread is shut down, each followed by the given work. */
  public void start(ScheduledExecutorService thread, Runnable afterRound) {
    Runnable round =
        () -> {
          try {
            runRound();
            afterRound.run();
          } catch (RuntimeException e) {
            log.debug("cannot report the state of this disk", e);
          }
          start(thread, afterRound);
        };
    try {
      thread.schedule(
          round, health.awaitsReports() ? RECALL_MILLIS : REPORT_MILLIS, TimeUnit.MILLISECONDS);
    } catch (RejectedExecutionException e) {
      log.trace("the server is stopping");
    }
  }

  private void runRound() {
    collect();
    DurableStates now =
        DurableStates.newBuilder()
            .setRaftTag(directory.raftTag())
            .addAllReplicas(health.durableStates())
            .build();
    for (ServerInfo server : others.get()) {
      DurableStates before = held.get(server.getId());
      if (!calls.containsKey(server.getId()) && !now.equals(before)) {
        calls.put(server.getId(), before == null ? recall(server) : report(server, now));
      }
    }
  }

  private void collect() {
    for (int server : List.copyOf(calls.keySet())) {
      CompletableFuture<Optional<DurableStates>> call = calls.get(server);
      if (call != null && call.isDone()) {
        Optional<DurableStates> has = call.getNow(Optional.empty());
        calls.remove(server);
        if (has.isPresent() && (held.containsKey(server) || health.compare(server, has.get()))) {
          held.put(server, has.get());
        }
      }
    }
  }

  /** A server that rejects this one's token has no evidence to give, and must not block votes. */
  private CompletableFuture<Optional<DurableStates>> recall(ServerInfo server) {
    return send(server, HelloRequest.newBuilder().setRecall(true))
        .handle(
            (reply, failure) -> {
              if (failure != null) {
                return RpcErrors.isTransient(failure)
                    ? Optional.empty()
                    : Optional.of(DurableStates.getDefaultInstance());
              }
              return reply.getServer().getId() == server.getId()
                  ? Optional.of(reply.getRecalled())
                  : Optional.empty();
            });
  }

  private CompletableFuture<Optional<DurableStates>> report(ServerInfo server, DurableStates now) {
    return send(server, HelloRequest.newBuilder().setDurable(now))
        .handle((reply, failure) -> failure == null ? Optional.of(now) : Optional.empty());
  }

  private CompletableFuture<HelloReply> send(ServerInfo server, HelloRequest.Builder request) {
    return rpc.call(
        LeaderClient.address(server),
        RpcMethod.HELLO,
        request.setServer(self).setClusterUuid(directory.clusterUuid()).build(),
        HelloReply.class,
        TIMEOUT);
  }
}
