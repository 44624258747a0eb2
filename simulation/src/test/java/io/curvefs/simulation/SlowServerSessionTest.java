package io.curvefs.simulation;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.MessageLite;
import io.curvefs.error.ErrorCode;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.coordinator.table.CoordinatorTables;
import io.curvefs.metaserver.simulation.SimulatedRaft.Uncommitted;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.runtime.rpc.Network;
import io.curvefs.runtime.rpc.RpcErrors;
import io.curvefs.runtime.rpc.testing.InterceptedNetwork;
import io.curvefs.runtime.simulation.SimulatedProcess;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import org.junit.jupiter.api.Test;

/** Slow metaservers expire the session of a dead host, and of no other. */
class SlowServerSessionTest {
  private static final Duration OVERLOAD = Duration.ofMinutes(1);
  private static final Duration NEVER = Duration.ofDays(1);

  /** How long the response to a request is delayed. The request itself arrives at once. */
  private Function<MessageLite, Duration> delays = request -> Duration.ZERO;

  private boolean isRoutingOutdated;

  private SimulatedMount mount(ScriptedCluster test) throws Exception {
    SimulatedProcess host = test.simulation.newProcess("host", 0);
    Network network =
        new InterceptedNetwork(
            test.cluster.network().of(host),
            (request, timeout, send) -> {
              Duration delay = delays.apply(request);
              CompletableFuture<MessageLite> reply = send.get().thenApply(this::withEpoch);
              return CompletableFuture.supplyAsync(
                      () -> delay.compareTo(timeout) < 0,
                      host.after(delay.compareTo(timeout) < 0 ? delay : timeout))
                  .thenCompose(
                      isInTime ->
                          isInTime ? reply : RpcErrors.failedWith(ErrorCode.TIMED_OUT, "too slow"));
            });
    return test.await(
        test.start(
            host,
            () -> {
              SimulatedMount mount =
                  SimulatedMount.connect(
                      test.cluster,
                      Scenario.FILE_SYSTEM,
                      host,
                      SimulatedMount.options(false, Scenario.LIVENESS_BOUND),
                      network);
              ScriptedCluster.chmod(mount, InodeId.ROOT, 0700); // starts the open-file reports
              return mount;
            }));
  }

  private MessageLite withEpoch(MessageLite reply) {
    return isRoutingOutdated && reply instanceof CoordinateReply lease && lease.getLeaseMillis() > 0
        ? lease.toBuilder().setRoutingEpoch(lease.getRoutingEpoch() + 1).build()
        : reply;
  }

  private static boolean isHeartbeat(MessageLite request) {
    return request instanceof CoordinateRequest coordinate && coordinate.hasHeartbeat();
  }

  private static SessionId session(ScriptedCluster test, SimulatedMount mount) throws Exception {
    return test.await(test.start(mount.process(), mount.meta()::session));
  }

  private static boolean isLive(ScriptedCluster test, SessionId session) {
    return new CoordinatorTables(test.cluster.rows(RaftGroupId.COORDINATOR))
        .isLive(session.value());
  }

  private static void assertLivesAsLongAsItsHost(
      ScriptedCluster test, SimulatedMount mount, SessionId session) {
    test.pause(OVERLOAD);
    assertThat(isLive(test, session)).as("the session of a live host").isTrue();

    mount.process().kill();
    test.pause(Duration.ofSeconds(25));
    assertThat(isLive(test, session)).as("the session of a dead host").isFalse();
  }

  @Test
  void heartbeats_do_not_wait_for_the_routing_and_the_reports_of_open_files() {
    ScriptedCluster.run(
        1,
        test -> {
          SimulatedMount mount = mount(test);
          SessionId session = session(test, mount);

          isRoutingOutdated = true;
          // The routing arrives at its second attempt, and no report is ever acknowledged.
          boolean[] isRetry = {true};
          delays =
              request -> {
                if (request instanceof CoordinateRequest coordinate && coordinate.hasGetRouting()) {
                  isRetry[0] = !isRetry[0];
                  return isRetry[0] ? Duration.ofMillis(3700) : NEVER;
                }
                return isHeartbeat(request) ? Duration.ofMillis(7900) : NEVER;
              };

          assertLivesAsLongAsItsHost(test, mount, session);
        });
  }

  @Test
  void the_session_for_slice_ids_is_renewed_while_no_heartbeat_is_acknowledged() {
    ScriptedCluster.run(
        1,
        test -> {
          SimulatedMount mount = mount(test);
          SessionId session =
              test.await(test.start(mount.process(), () -> mount.meta().sliceSession(1)));

          delays = request -> NEVER;

          assertLivesAsLongAsItsHost(test, mount, session);
        });
  }

  @Test
  void heartbeats_reach_the_leader_while_the_other_members_do_not_respond() {
    ScriptedCluster.run(
        3,
        test -> {
          SimulatedServer last = test.cluster.servers().get(2);
          while (!test.raft.leader(RaftGroupId.COORDINATOR).equals(Optional.of(last.process()))) {
            test.raft.depose(RaftGroupId.COORDINATOR, Uncommitted.COMMITTED);
            test.pause(Duration.ofSeconds(3));
          }
          SimulatedMount mount = mount(test);
          SessionId session = session(test, mount);

          for (SimulatedServer follower : test.cluster.servers().subList(0, 2)) {
            test.cluster.network().block(follower.name(), mount.process().name());
          }
          delays = request -> Duration.ofSeconds(5);

          assertLivesAsLongAsItsHost(test, mount, session);
        });
  }
}
