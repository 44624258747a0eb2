package io.curvefs.metaserver.gc;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.error.ErrorCode;
import io.curvefs.metaserver.testing.MemoryBlockGroups;
import io.curvefs.proto.BlockRange;
import io.curvefs.proto.EndWriteIntents;
import io.curvefs.proto.GetHeldSpace;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.Reserve;
import io.curvefs.proto.ReturnBlocks;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.WriteIntent;
import io.curvefs.proto.WriterHold;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(120)
class WithheldSpaceTest extends SpaceFixture {
  private static final long WRITER = -7;

  private static WriteIntent.Builder intent(int slot, long serial) {
    return WriteIntent.newBuilder().setWriter(WRITER).setSlot(slot).setSerial(serial);
  }

  private void put(WriteIntent.Builder intent) throws Exception {
    mutate(MutateRequest.newBuilder().setPutWriteIntent(intent));
  }

  private void end(EndWriteIntents.Builder end) throws Exception {
    mutate(MutateRequest.newBuilder().setEndWriteIntents(end.setWriter(WRITER)));
  }

  private void passQuarantine() throws Exception {
    pass(1);
    releaseRested();
    pass(1000 * REST_SECONDS);
    releaseRested();
  }

  private List<WriterHold> holds() throws Exception {
    return read(ReadRequest.newBuilder().setGetHeldSpace(GetHeldSpace.getDefaultInstance()))
        .getWriterHoldsList();
  }

  @Test
  void only_the_blocks_of_an_intent_outlast_the_quarantine_until_it_ends() throws Exception {
    long file = create("f");
    List<BlockRange> blocks = reserve(file, 100, 100).getReservedList();
    commit(file, blocks);
    long first = blocks.get(0).getAddress();
    put(intent(0, 2).addRanges(range(first + 10, 20)));
    put(intent(0, 1).addRanges(range(first, 1))); // arrives late
    put(intent(1, 3).addRanges(range(first + 15, 2)).setUnanswered(true));
    long free = free();
    mutate(
        MutateRequest.newBuilder()
            .setSetAttributes(SetAttributes.newBuilder().setInode(file).setLength(0)));

    passQuarantine();
    assertThat(free() - free).isEqualTo(80);
    long index = index();
    passQuarantine();
    assertThat(index()).as("held space costs no entries").isEqualTo(index);

    end(EndWriteIntents.newBuilder().setSerialMax(3).addKeep(2));
    releaseRested();
    assertThat(free() - free).isEqualTo(80);

    end(EndWriteIntents.newBuilder().setSerialMax(3));
    releaseRested();
    assertThat(free() - free).isEqualTo(98);
    assertThat(holds()).extracting(WriterHold::getWithheld).containsExactly(2L);

    end(EndWriteIntents.newBuilder().addSerials(3));
    releaseRested();
    assertThat(free() - free).isEqualTo(100);
  }

  @Test
  void the_reservation_of_an_ended_session_is_held() throws Exception {
    mutate(
        MutateRequest.newBuilder()
            .setReserve(
                Reserve.newBuilder()
                    .setInode(create("f"))
                    .setBlocks(50)
                    .setBlocksMin(50)
                    .setIntent(intent(0, 1))));
    assertThat(holds()).isEmpty();

    local.expire(SESSION);
    passQuarantine();

    assertThat(usage().getQuarantined()).isEqualTo(50);
    assertThat(holds()).extracting(WriterHold::getWithheld).containsExactly(50L);
  }

  @Test
  void a_writer_does_not_wait_for_held_space() throws Exception {
    use(new MemoryBlockGroups(1, GROUP_BLOCKS));
    long file = create("f");
    List<BlockRange> all = reserve(file, GROUP_BLOCKS, GROUP_BLOCKS).getReservedList();
    put(intent(0, 1).addAllRanges(all).setUnanswered(true));
    mutate(
        MutateRequest.newBuilder()
            .setReturnBlocks(ReturnBlocks.newBuilder().addAllRanges(all).setQuarantine(true)));
    assertRefused(ErrorCode.SPACE_QUARANTINED, () -> reserve(file, 1, 1));

    passQuarantine();

    assertRefused(ErrorCode.ENOSPC, () -> reserve(file, 1, 1));
  }
}
