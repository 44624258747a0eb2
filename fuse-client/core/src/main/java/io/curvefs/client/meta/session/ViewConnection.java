package io.curvefs.client.meta.session;

import io.curvefs.id.RaftGroupId;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.ViewGroup;
import io.curvefs.proto.ViewRead;
import io.curvefs.proto.ViewReply;
import io.curvefs.proto.ViewRequest;
import io.curvefs.runtime.rpc.ClusterIdTag;
import io.curvefs.runtime.rpc.LeaderClient;
import io.curvefs.runtime.rpc.RpcMethod;
import io.curvefs.runtime.rpc.RpcTransport;
import io.curvefs.runtime.time.Scheduler;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ScheduledExecutorService;

/**
 * Sends the requests of consistent views of the file system, which need no session. Thread-safe.
 */
public final class ViewConnection {
  private final RpcTransport rpc;
  private final LeaderClient leaders;
  private final MountRoutingTable routes;
  private final ScheduledExecutorService timer;

  ViewConnection(
      RpcTransport rpc,
      LeaderClient leaders,
      MountRoutingTable routes,
      ScheduledExecutorService timer) {
    this.rpc = rpc;
    this.leaders = leaders;
    this.routes = routes;
    this.timer = timer;
  }

  public Scheduler scheduler() {
    return rpc.scheduler();
  }

  /** Returns the timer for renewals, which stops when the {@link MetaClient} is closed. */
  public ScheduledExecutorService timer() {
    return timer;
  }

  /** Asks the coordinator to open, renew or close a view. */
  public CompletableFuture<ViewReply> coordinate(ViewRequest.Builder request, Duration timeout) {
    return leaders
        .coordinate(
            CoordinateRequest.newBuilder()
                .setCluster(ClusterIdTag.of(routes.cluster()))
                .setView(request.setFileSystem(routes.fileSystem().getId())),
            timeout)
        .thenApply(CoordinateReply::getView);
  }

  /** Sends a request to the server that holds a group's rows of a view. */
  public CompletableFuture<ReadReply> read(
      ViewGroup group, ViewRead.Builder read, Duration timeout) {
    ReadRequest request =
        ReadRequest.newBuilder()
            .setTarget(routes.target(new RaftGroupId(group.getGroup()), 0))
            .setView(read)
            .setKnowsPending(true)
            .build();
    return rpc.call(
        LeaderClient.address(group.getServer()), RpcMethod.READ, request, ReadReply.class, timeout);
  }
}
