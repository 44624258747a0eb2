package io.curvefs.metaserver.gc;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.metaserver.space.AllocationRequest;
import io.curvefs.metaserver.space.VolumePool;
import io.curvefs.metaserver.state.BlockRangeProtoConverter;
import io.curvefs.metaserver.state.VolumeSpaceRows;
import io.curvefs.metaserver.testing.LocalGroup;
import io.curvefs.proto.AdmitSession;
import io.curvefs.proto.BlockGroup;
import io.curvefs.proto.Effect;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.HoldBlockGroups;
import io.curvefs.proto.HoldsReply;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.Mutation;
import io.curvefs.proto.RequestId;
import io.curvefs.proto.ReserveBlocks;
import io.curvefs.space.VolumeLayout;
import java.nio.file.Path;
import java.time.Duration;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(120)
@Tag("extended")
class QuarantineReleaserTest {
  private static final VolumePool POOL = new VolumePool(LocalGroup.FILE_SYSTEM, "fast");
  private static final FileSystem FILE_SYSTEM =
      FileSystem.newBuilder().setId(LocalGroup.FILE_SYSTEM).build();
  private static final long FIRST = 1L << 48;

  /** 64 GiB. */
  private static final int BLOCKS = 1 << 24;

  @TempDir Path directory;
  private LocalGroup local;
  private long nanos;
  private final QuarantineReleaser rested =
      new QuarantineReleaser(() -> nanos, fileSystem -> HoldsReply.getDefaultInstance());

  @BeforeEach
  void start() throws Exception {
    local = new LocalGroup(directory);
    HoldBlockGroups.Builder hold =
        HoldBlockGroups.newBuilder().setFileSystem(LocalGroup.FILE_SYSTEM);
    for (long block = 0; block < 2 * BLOCKS; block += VolumeLayout.GROUP_BLOCKS) {
      hold.addGroups(
          BlockGroup.newBuilder()
              .setPoolSet(POOL.poolSet())
              .setAddress(FIRST + block)
              .setBlocks(VolumeLayout.GROUP_BLOCKS));
    }
    local.apply(LogEntry.newBuilder().setHoldBlockGroups(hold));
  }

  @AfterEach
  void stop() {
    local.close();
  }

  /** What a session has reserved that ends now: one row. */
  private void rest(int session) throws Exception {
    ReserveBlocks.Builder reserve = ReserveBlocks.newBuilder();
    local
        .leadership()
        .space()
        .allocate(POOL, new AllocationRequest(BLOCKS, BLOCKS, 0, 1000, true))
        .forEach(range -> reserve.addRanges(BlockRangeProtoConverter.message(range)));
    local.apply(
        LogEntry.newBuilder().setAdmitSession(AdmitSession.newBuilder().setSession(session)));
    local.apply(
        LogEntry.newBuilder()
            .setMutation(
                Mutation.newBuilder()
                    .setFileSystem(LocalGroup.FILE_SYSTEM)
                    .setRequest(RequestId.newBuilder().setSession(session).setSequence(1))
                    .addEffects(Effect.newBuilder().setReserveBlocks(reserve))));
    local.expire(session);
  }

  private long resting() {
    return new VolumeSpaceRows(local.group().rows(), LocalGroup.FILE_SYSTEM)
        .heldBlockGroups().stream().mapToLong(held -> held.group().getQuarantined()).sum();
  }

  private boolean release() throws Exception {
    return rested.release(local.group(), local.leadership(), FILE_SYSTEM);
  }

  @Test
  void an_entry_ends_with_the_row_that_makes_it_64_gib() throws Exception {
    rest(1);
    rest(2);
    rested.sampleAppliedIndex(local.group(), local.leadership());
    nanos += Duration.ofMinutes(1).toNanos();
    assertThat(release()).as("a mount may discard them first").isFalse();
    assertThat(resting()).isEqualTo(2 * BLOCKS);
    local.discardRested();

    assertThat(release()).as("there is more").isTrue();
    assertThat(resting()).isEqualTo(BLOCKS);
    release();
    assertThat(resting()).isZero();
    assertThat(release()).isFalse();
  }
}
