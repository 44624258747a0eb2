package io.curvefs.metaserver.simulation;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.metaserver.raft.RaftHost;
import io.curvefs.metaserver.raft.ReplicatedLogContract;
import io.curvefs.metaserver.simulation.EntryHook.Step;
import io.curvefs.metaserver.simulation.SimulatedRaft.Uncommitted;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.NotLeaderException;
import io.curvefs.runtime.simulation.SimulatedNetwork;
import io.curvefs.runtime.simulation.SimulatedProcess;
import io.curvefs.runtime.simulation.Simulation;
import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.lang.reflect.Method;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.InvocationInterceptor;
import org.junit.jupiter.api.extension.ReflectiveInvocationContext;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Runs the contract against the simulated log, and tests the faults that only it offers. */
class SimulatedLogTest extends ReplicatedLogContract {
  private final Simulation simulation = new Simulation(1);
  private final SimulatedNetwork network = new SimulatedNetwork(simulation);
  private final SimulatedRaft raft = new SimulatedRaft(simulation, network);
  private int addressCount;

  @RegisterExtension
  final InvocationInterceptor inSimulation =
      new InvocationInterceptor() {
        @Override
        public void interceptTestMethod(
            Invocation<@Nullable Void> test,
            ReflectiveInvocationContext<Method> method,
            ExtensionContext context) {
          try (simulation) {
            simulation.run(() -> proceed(test));
          }
        }
      };

  private void proceed(InvocationInterceptor.Invocation<@Nullable Void> test) {
    try {
      test.proceed();
    } catch (Throwable failure) {
      simulation.fail(failure);
    }
  }

  @Override
  protected Scheduler scheduler() {
    return simulation.driver();
  }

  @Override
  protected HostPort newAddress() {
    return new HostPort("server" + ++addressCount, addressCount);
  }

  @Override
  protected RaftHost openHost(RaftHost.Config config) throws IOException {
    return raft.hosts(simulation.newProcess(config.name().host())).open(config);
  }

  @Test
  void an_isolated_leader_believes_that_it_leads_but_passes_no_barrier() throws Exception {
    List<HostPort> members = start(3);
    Server old = leader();
    members.forEach(member -> network.block(old.address.host(), member.host()));
    raft.depose(GROUP, Uncommitted.RANDOM);
    CompletableFuture<Long> stale = old.propose(7);
    Server next = leaderOtherThan(old);

    assertThat(await(next.propose(5))).isEqualTo(5);
    assertThat(old.group.leaderTerm()).isPositive();
    assertThatThrownBy(() -> await(old.group.readBarrier())).hasMessageContaining("no majority");
    assertThatThrownBy(() -> await(stale)).hasCauseInstanceOf(NotLeaderException.class);
    network.heal();
    awaitSum(old, 5);
  }

  @Test
  void the_next_leader_may_commit_a_proposal_that_failed() throws Exception {
    start(3);
    for (Uncommitted fate : List.of(Uncommitted.LOST, Uncommitted.COMMITTED)) {
      Server old = leader();
      CompletableFuture<Long> unknown = old.propose(5);
      raft.depose(GROUP, fate);

      assertThatThrownBy(() -> await(unknown)).hasCauseInstanceOf(NotLeaderException.class);
      assertThat(await(leaderOtherThan(old).propose(0)))
          .isEqualTo(fate == Uncommitted.LOST ? 0 : 5);
    }
  }

  @Test
  void a_leader_killed_after_any_step_from_the_commit_on_loses_nothing() throws Exception {
    List<HostPort> members = start(3);
    long expected = 0;
    for (Step fatal : List.of(Step.COMMITTED, Step.APPLIED, Step.ACKNOWLEDGED)) {
      Server old = leader();
      SimulatedProcess victim = raft.leader(GROUP).orElseThrow();
      raft.addHook(
          (step, group, entry, leader) -> {
            if (step == fatal && leader.equals(victim)) {
              leader.kill();
            }
          });
      CompletableFuture<Long> outcome = old.propose(5);
      expected += 5;

      assertThat(sum(leaderOtherThan(old))).isEqualTo(expected);
      assertThat(outcome.isDone()).isEqualTo(fatal == Step.ACKNOWLEDGED);
      old.start(members);
      awaitSum(old, expected);
    }
  }
}
