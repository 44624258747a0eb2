package io.curvefs.simulation;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.client.meta.session.RpcFutures;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.runtime.rpc.ClientCredentials;
import io.curvefs.runtime.rpc.LeaderClient;
import io.curvefs.runtime.rpc.RpcTransport;
import io.curvefs.runtime.simulation.SimulatedProcess;
import java.time.Duration;

/** Sends requests to a simulated cluster without a session, as the commands do. */
public final class AdminClient {
  private static final Duration TIMEOUT = Duration.ofSeconds(60);

  private final SimulatedCluster cluster;
  private final SimulatedProcess process;
  private final RpcTransport transport;
  private final LeaderClient leaders;

  public AdminClient(SimulatedCluster cluster, SimulatedProcess process) {
    this.cluster = cluster;
    this.process = process;
    transport = cluster.network().of(process).connect(1, ClientCredentials.none());
    leaders =
        new LeaderClient(
            transport, group -> cluster.addresses(), process.newScheduledPool("admin", 1));
  }

  /** Returns a new client of the kind that the commands use. The caller closes it. */
  public io.curvefs.admin.support.AdminClient forCommands() {
    return new io.curvefs.admin.support.AdminClient(
        cluster.addresses(), ClientCredentials.none(), cluster.network().of(process));
  }

  public RpcTransport transport() {
    return transport;
  }

  public LeaderClient leaders() {
    return leaders;
  }

  /** Sends a request to the coordinator and waits for its reply. */
  @CanIgnoreReturnValue
  public CoordinateReply coordinate(CoordinateRequest.Builder request) throws ErrorCodeException {
    return RpcFutures.await(transport.scheduler(), leaders.coordinate(request, TIMEOUT));
  }
}
