package io.curvefs.metaserver.state;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.proto.FenceSmallWrites;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.Mutation;
import io.curvefs.proto.Outcome;
import io.curvefs.proto.RequestId;
import org.junit.jupiter.api.Test;

class SmallWritesFenceTest {
  private final Machine machine = new Machine(1);

  private void fence(long epoch) {
    machine.apply(
        LogEntry.newBuilder()
            .setFenceSmallWrites(
                FenceSmallWrites.newBuilder().setFileSystem(Machine.FILE_SYSTEM).setEpoch(epoch)));
  }

  private Outcome.Kind mutate(long sequence, long epoch) {
    Mutation.Builder mutation =
        Mutation.newBuilder()
            .setFileSystem(Machine.FILE_SYSTEM)
            .setRequest(RequestId.newBuilder().setSession(Machine.SESSION).setSequence(sequence))
            .setSmallWritesEpoch(epoch);
    return machine.apply(LogEntry.newBuilder().setMutation(mutation)).getKind();
  }

  @Test
  void a_fence_rejects_only_new_entries_of_ended_epochs() {
    assertThat(mutate(1, 2)).isEqualTo(Outcome.Kind.APPLIED);
    fence(2);
    fence(1); // delayed, from an earlier leader of the coordinator

    assertThat(mutate(1, 2)).isEqualTo(Outcome.Kind.REPEATED);
    assertThat(mutate(2, 2)).isEqualTo(Outcome.Kind.CONFLICT);
    assertThat(mutate(2, 0)).isEqualTo(Outcome.Kind.APPLIED);
    assertThat(mutate(3, 3)).isEqualTo(Outcome.Kind.APPLIED);
  }

  @Test
  void the_key_of_the_fence_is_frozen() {
    assertThat(RowKeys.smallWritesFence(1)).containsExactly(0x54, 0, 0, 0, 1);
  }
}
