package io.curvefs.simulation;

import static io.curvefs.simulation.ScriptedCluster.entry;
import static io.curvefs.simulation.ScriptedCluster.name;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.client.meta.namespace.NamespaceMutator;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.meta.session.RpcFutures;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.simulation.SimulatedRaft.Uncommitted;
import io.curvefs.proto.FileType;
import io.curvefs.proto.MutateReply;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.Target;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.rpc.RpcMethod;
import io.curvefs.runtime.time.Scheduler;
import java.time.Duration;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** A delivery of a mutation arrives after another delivery of it was answered. */
class LateDuplicateTest {
  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void a_refused_mutation_is_not_applied_once_it_would_succeed(boolean termChanges) {
    ScriptedCluster.run(
        1,
        test -> {
          MetaClient meta = test.observer.meta();
          NamespaceMutator mutator = test.observer.namespace().mutator();
          mutator.create(entry(InodeId.ROOT, "file", FileType.REGULAR));
          MutateRequest create =
              MutateRequest.newBuilder()
                  .setTarget(
                      Target.newBuilder()
                          .setGroup(meta.groupOf(InodeId.ROOT).value())
                          .setFileSystem(meta.fileSystem().getId())
                          .setSession(meta.session().value()))
                  .setSlot(1000)
                  .setSequence(1)
                  .setTime(meta.scheduler().now())
                  .setCreate(entry(InodeId.ROOT, "file", FileType.REGULAR))
                  .build();
          assertRefused(test.observer, create);

          mutator.unlink(InodeId.ROOT, name("file"));
          if (termChanges) {
            assertThat(test.raft.depose(meta.groupOf(InodeId.ROOT), Uncommitted.LOST)).isTrue();
          }

          assertRefused(test.observer, create);
          send(test.observer, create.toBuilder().setSequence(2).build());
        });
  }

  private static void assertRefused(SimulatedMount mount, MutateRequest request) {
    assertThatThrownBy(() -> send(mount, request))
        .isInstanceOfSatisfying(
            ErrorCodeException.class, e -> assertThat(e.errorCode()).isEqualTo(ErrorCode.EEXIST));
  }

  private static void send(SimulatedMount mount, MutateRequest request) throws ErrorCodeException {
    Scheduler scheduler = mount.process();
    RaftGroupId group = new RaftGroupId(request.getTarget().getGroup());
    Deadline deadline = Deadline.in(scheduler, Duration.ofSeconds(30));
    RpcFutures.await(
        scheduler,
        mount
            .admin()
            .leaders()
            .call(group, RpcMethod.MUTATE, request, MutateReply.class, deadline));
  }
}
