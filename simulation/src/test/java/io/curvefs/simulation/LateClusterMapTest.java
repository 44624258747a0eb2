package io.curvefs.simulation;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.simulation.EntryHook.Step;
import io.curvefs.metaserver.simulation.SimulatedRaft.Uncommitted;
import io.curvefs.proto.CreateBatch;
import io.curvefs.proto.FileType;
import io.curvefs.runtime.simulation.SimulatedProcess;
import java.time.Duration;
import java.util.Optional;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** A child's leader or a mount learns of a split later than the others. */
@Tag("extended")
class LateClusterMapTest {
  @Test
  void a_mutation_waits_until_the_leader_knows_that_its_group_has_the_partition() {
    ScriptedCluster.run(
        3,
        test -> {
          test.create(InodeId.ROOT, "admits the session", FileType.REGULAR);
          test.pause(Duration.ofSeconds(5));
          RaftGroupId parent = test.observer.meta().groupOf(InodeId.ROOT);
          SimulatedProcess coordinator = test.raft.leader(RaftGroupId.COORDINATOR).orElseThrow();
          SimulatedProcess late =
              test.cluster.servers().stream()
                  .map(Machine::process)
                  .filter(server -> !server.equals(coordinator))
                  .findFirst()
                  .orElseThrow();
          var unused =
              test.after(
                  Step.COMMITTED,
                  entry -> entry.getCoordinator().hasCommitSplit(),
                  () -> test.cluster.network().block(late.name(), coordinator.name()));
          new Splits(test.cluster, test.admin).split(parent);
          test.until(
              "the late server leads the child",
              () -> {
                RaftGroupId child = test.observer.meta().groupOf(InodeId.ROOT);
                test.raft.depose(child, Uncommitted.LOST);
                return !child.equals(parent) && test.raft.leader(child).equals(Optional.of(late));
              });
          test.simulation
              .driver()
              .after(Duration.ofSeconds(3))
              .execute(test.cluster.network()::heal);

          CreateBatch.Builder batch = CreateBatch.newBuilder().setParent(InodeId.ROOT.value());
          batch
              .addEntriesBuilder()
              .setName(ScriptedCluster.name("file"))
              .getInodeBuilder()
              .setType(FileType.REGULAR);

          assertThat(test.observer.namespace().batches().create(batch.build())).isNotNull();
          test.checkRows();
        });
  }

  @Test
  void a_mount_with_the_old_routing_waits_through_an_outage_of_the_coordinator() {
    ScriptedCluster.run(
        3,
        test -> {
          SimulatedProcess host = test.simulation.newProcess("host", 0);
          SimulatedMount mount = test.mount(host, false);
          test.pause(Duration.ofSeconds(5));
          String coordinator = test.raft.leader(RaftGroupId.COORDINATOR).orElseThrow().name();
          test.cluster.network().block(coordinator, host.name());
          new Splits(test.cluster, test.admin).split(mount.meta().groupOf(InodeId.ROOT));
          test.simulation
              .driver()
              .after(Duration.ofSeconds(30))
              .execute(test.cluster.network()::heal);

          assertThat(test.cluster.tables().splits()).hasSize(1);
          assertThat(
                  test.await(
                          test.start(host, () -> mount.namespace().freshAttributes(InodeId.ROOT)))
                      .id())
              .isEqualTo(InodeId.ROOT);
        });
  }
}
