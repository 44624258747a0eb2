package io.curvefs.simulation;

import io.curvefs.client.meta.session.RpcFutures;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.RaftGroupId;
import io.curvefs.proto.CheckReplicas;
import io.curvefs.proto.HelloReply;
import io.curvefs.proto.HelloRequest;
import io.curvefs.proto.ReconfigureGroupReply;
import io.curvefs.proto.ReconfigureGroupRequest;
import io.curvefs.proto.ReplicaIntegrity;
import io.curvefs.proto.ReplicaIntegrity.State;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.RpcMethod;
import io.curvefs.runtime.simulation.Simulation;
import java.io.IOException;
import java.time.Duration;
import java.util.List;

/**
 * Has the replicas compare their digests under all faults. No simulated disk is damaged, so a
 * replica that differs or is repaired shows a false alarm, or a state machine that is not
 * deterministic.
 */
record ReplicaChecks(Scenario scenario) {
  private static final Duration TIMEOUT = Duration.ofSeconds(5);

  /** Runs in the driver. */
  void runDuringFaults() {
    Simulation simulation = scenario.simulation();
    while (scenario.hasFaults()) {
      simulation.driver().pause(simulation.between(Duration.ofSeconds(2), Duration.ofSeconds(15)));
      List<RaftGroupId> groups = scenario.cluster().groups();
      start(groups.get(simulation.random().nextInt(groups.size())));
    }
  }

  private void start(RaftGroupId group) {
    ReconfigureGroupRequest request =
        ReconfigureGroupRequest.newBuilder()
            .setGroup(group.value())
            .setCheck(CheckReplicas.getDefaultInstance())
            .build();
    Deadline deadline = Deadline.in(scenario.simulation().driver(), TIMEOUT);
    try {
      RpcFutures.await(
          scenario.simulation().driver(),
          scenario
              .admin()
              .leaders()
              .call(
                  group,
                  RpcMethod.RECONFIGURE_GROUP,
                  request,
                  ReconfigureGroupReply.class,
                  deadline));
    } catch (ErrorCodeException e) {
      scenario
          .simulation()
          .trace(() -> "the check of group " + group + " may not have started: " + e);
    }
  }

  /** Call it once all servers are ready. It avoids their metrics, which differ between runs. */
  void requireNoAlarm() throws IOException {
    if (scenario.cluster().hasDamageMarker()) {
      throw new AssertionError("a replica was marked as damaged, or repaired");
    }
    for (HostPort server : scenario.cluster().addresses()) {
      HelloReply hello =
          RpcFutures.await(
              scenario.simulation().driver(),
              scenario
                  .admin()
                  .transport()
                  .call(
                      server,
                      RpcMethod.HELLO,
                      HelloRequest.getDefaultInstance(),
                      HelloReply.class,
                      TIMEOUT));
      List<State> states =
          hello.getIntegrityList().stream().map(ReplicaIntegrity::getState).toList();
      if (states.contains(State.DAMAGED) || states.contains(State.DIFFERS)) {
        throw new AssertionError(server + " reports damage: " + hello.getIntegrityList());
      }
      if (states.contains(State.AGREES)) {
        scenario.simulation().count("replicas.compared");
      }
    }
  }
}
