package io.curvefs.simulation;

import static io.curvefs.simulation.ScriptedCluster.name;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.simulation.EntryHook.Step;
import io.curvefs.metaserver.simulation.SimulatedRaft.Uncommitted;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Outcome;
import io.curvefs.proto.ParticipateReply;
import io.curvefs.proto.ParticipateRequest;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.rpc.RpcMethod;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** A second delivery of a PREPARE arrives after its transaction has committed. */
class LatePrepareTest {
  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void a_committed_transaction_is_not_prepared_again(boolean leaderChanges) {
    ScriptedCluster.run(
        3,
        test -> {
          InodeId from = test.create(InodeId.ROOT, "from", FileType.DIRECTORY);
          InodeId to = from;
          for (int i = 0; groupOf(test, to).equals(groupOf(test, from)); i++) {
            to = test.create(InodeId.ROOT, "to" + i, FileType.DIRECTORY);
          }
          RaftGroupId participant = groupOf(test, to);
          test.create(from, "file", FileType.REGULAR);
          List<ParticipateRequest> prepares = new ArrayList<>();
          test.raft.addHook(
              (step, group, entry, leader) -> {
                if (step == Step.COMMITTED && group.equals(participant) && entry.hasPrepare()) {
                  prepares.add(
                      ParticipateRequest.newBuilder()
                          .setGroup(group.value())
                          .setTime(entry.getTime())
                          .setPrepare(entry.getPrepare())
                          .build());
                }
              });
          var mutator = test.observer.namespace().mutator();
          mutator.rename(from, name("file"), to, name("moved"));
          mutator.rename(to, name("moved"), to, name("moved again"));
          test.until(
              "the second rename has finished in all groups",
              () ->
                  test.cluster.dataGroups().stream()
                      .allMatch(
                          group ->
                              test.cluster
                                  .rows(group)
                                  .scan(RowKeys.prepared(), null, 1)
                                  .isEmpty()));
          if (leaderChanges) {
            var old = test.raft.leader(participant);
            while (test.raft.leader(participant).equals(old)) {
              test.raft.depose(participant, Uncommitted.LOST);
              test.until("an election ends", () -> test.raft.leader(participant).isPresent());
            }
          }

          ParticipateReply reply =
              test.await(
                  test.admin
                      .leaders()
                      .call(
                          participant,
                          RpcMethod.PARTICIPATE,
                          prepares.get(0),
                          ParticipateReply.class,
                          Deadline.in(test.simulation.driver(), Scenario.LIVENESS_BOUND)));

          assertThat(reply.getOutcome().getKind()).isEqualTo(Outcome.Kind.CONFLICT);
          assertThat(test.cluster.rows(participant).scan(RowKeys.prepared(), null, 1)).isEmpty();
          test.checkRows();
        });
  }

  private static RaftGroupId groupOf(ScriptedCluster test, InodeId inode) throws Exception {
    return test.observer.meta().groupOf(inode);
  }
}
