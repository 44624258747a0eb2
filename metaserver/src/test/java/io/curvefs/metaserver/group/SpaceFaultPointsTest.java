package io.curvefs.metaserver.group;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.proto.ChangeLinks;
import io.curvefs.proto.CommitBlocks;
import io.curvefs.proto.DropBlockGroups;
import io.curvefs.proto.Effect;
import io.curvefs.proto.ExpireSession;
import io.curvefs.proto.FreeChunks;
import io.curvefs.proto.HoldBlockGroups;
import io.curvefs.proto.InsertDentry;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.Mutation;
import io.curvefs.proto.PunchHole;
import io.curvefs.proto.ReleaseQuarantine;
import io.curvefs.proto.RemoveDentry;
import io.curvefs.proto.ReserveBlocks;
import io.curvefs.proto.ReturnBlocks;
import io.curvefs.proto.SetAttributes;
import org.junit.jupiter.api.Test;

class SpaceFaultPointsTest {
  private static SpaceFaultPoints of(Effect.Builder... effects) {
    Mutation.Builder mutation = Mutation.newBuilder();
    for (Effect.Builder effect : effects) {
      mutation.addEffects(effect);
    }
    return SpaceFaultPoints.of(LogEntry.newBuilder().setMutation(mutation).build());
  }

  @Test
  void entries_about_blocks_pass_the_points_that_are_named_after_them() {
    LogEntry.Builder entry = LogEntry.newBuilder();
    assertThat(of(Effect.newBuilder().setReserveBlocks(ReserveBlocks.newBuilder())))
        .isEqualTo(SpaceFaultPoints.RESERVE);
    assertThat(of(Effect.newBuilder().setCommitBlocks(CommitBlocks.newBuilder())))
        .isEqualTo(SpaceFaultPoints.COMMIT);
    assertThat(of(Effect.newBuilder().setReturnBlocks(ReturnBlocks.newBuilder())))
        .isEqualTo(SpaceFaultPoints.RETURN);
    assertThat(of(Effect.newBuilder().setPunchHole(PunchHole.newBuilder())))
        .isEqualTo(SpaceFaultPoints.FREE);
    assertThat(of(Effect.newBuilder().setSetAttributes(SetAttributes.newBuilder().setLength(0))))
        .isEqualTo(SpaceFaultPoints.FREE);
    assertThat(SpaceFaultPoints.of(entry.setFreeChunks(FreeChunks.newBuilder()).build()))
        .isEqualTo(SpaceFaultPoints.RECLAIM);
    assertThat(
            SpaceFaultPoints.of(entry.setReleaseQuarantine(ReleaseQuarantine.newBuilder()).build()))
        .isEqualTo(SpaceFaultPoints.RELEASE);
    assertThat(SpaceFaultPoints.of(entry.setExpireSession(ExpireSession.newBuilder()).build()))
        .isEqualTo(SpaceFaultPoints.EXPIRE);
    assertThat(SpaceFaultPoints.of(entry.setHoldBlockGroups(HoldBlockGroups.newBuilder()).build()))
        .isEqualTo(SpaceFaultPoints.HOLD);
    assertThat(SpaceFaultPoints.of(entry.setDropBlockGroups(DropBlockGroups.newBuilder()).build()))
        .isEqualTo(SpaceFaultPoints.DROP);
  }

  @Test
  void an_unlink_frees_wherever_it_is_among_the_effects_and_a_create_passes_no_point() {
    assertThat(
            of(
                Effect.newBuilder().setRemoveDentry(RemoveDentry.newBuilder()),
                Effect.newBuilder().setChangeLinks(ChangeLinks.newBuilder().setDelta(-1))))
        .isEqualTo(SpaceFaultPoints.FREE);
    assertThat(of(Effect.newBuilder().setInsertDentry(InsertDentry.newBuilder()))).isNull();
    assertThat(of()).isNull();
  }
}
