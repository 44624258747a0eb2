package io.curvefs.metaserver.gc;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.tuple;

import io.curvefs.metaserver.group.WriteIntentIndex;
import io.curvefs.proto.EndWriteIntents;
import io.curvefs.proto.IntentBasis;
import io.curvefs.proto.MutateReply;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.Outcome;
import io.curvefs.proto.Reserve;
import io.curvefs.proto.Target;
import io.curvefs.proto.WriteIntent;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Which writer the leader makes the sole writer of a file's blocks. */
@Timeout(120)
class WriteIntentIndexTest extends SpaceFixture {
  private long file;
  private long first;
  private long version;

  /** Writer 1 reserves and commits ten blocks. */
  @BeforeEach
  void writeFile() throws Exception {
    file = create("f");
    Reserve.Builder reserve =
        Reserve.newBuilder().setInode(file).setBlocks(10).setBlocksMin(10).setIntent(intent(1));
    var blocks = mutate(MutateRequest.newBuilder().setReserve(reserve)).getReservedList();
    first = blocks.get(0).getAddress();
    version = commit(file, blocks).getInode().getDataVersion();
  }

  private static WriteIntent.Builder intent(long writer) {
    return WriteIntent.newBuilder().setWriter(writer).setSerial(1);
  }

  private MutateRequest.Builder overwrite(long writer, int block, long ofVersion) {
    return MutateRequest.newBuilder()
        .setPutWriteIntent(intent(writer).setSlot(1).addRanges(range(first + block, 1)))
        .setIntentBasis(IntentBasis.newBuilder().setInode(file).setDataVersion(ofVersion));
  }

  private boolean isSoleWriter(long writer, int block) throws Exception {
    return !mutate(overwrite(writer, block, version)).getSharedBlocks();
  }

  private void end(long writer) throws Exception {
    mutate(
        MutateRequest.newBuilder()
            .setEndWriteIntents(EndWriteIntents.newBuilder().setWriter(writer).setSerialMax(1)));
  }

  @Test
  void a_block_has_one_sole_writer_until_its_intents_end() throws Exception {
    assertThat(isSoleWriter(1, 0)).isTrue();
    assertThat(isSoleWriter(2, 5)).as("under the reservation's intent").isFalse();
    end(1);
    assertThat(isSoleWriter(2, 5)).isTrue();
    assertThat(isSoleWriter(3, 5)).isFalse();
    assertThat(isSoleWriter(4, 6)).isTrue();
  }

  @Test
  void a_writer_learns_the_blocks_of_which_another_may_change_a_part() throws Exception {
    end(1);
    MutateRequest.Builder whole = overwrite(2, 0, version);
    whole.getIntentBasisBuilder().setWholeBlocks(true);
    mutate(whole);
    assertThat(isSoleWriter(3, 1)).isTrue();
    assertThat(isSoleWriter(4, 0)).isFalse();

    MutateRequest.Builder all = overwrite(5, 0, version);
    all.getPutWriteIntentBuilder().addRanges(range(first + 1, 9));
    MutateReply reply = mutate(all);

    assertThat(reply.getSharedOnlyWithEndedSessions()).isFalse();
    assertThat(reply.getBlocksOfSoleWritersList())
        .extracting(range -> range.getAddress() - first, range -> range.getCount())
        .containsExactly(tuple(1L, 1));
  }

  @Test
  void a_writer_with_an_outdated_version_is_not_the_sole_one() throws Exception {
    assertThat(mutate(overwrite(1, 0, version - 1)).getSharedBlocks()).isTrue();
  }

  @Test
  void a_new_leader_knows_the_sole_writers_of_the_earlier_one() {
    MutateRequest request =
        overwrite(2, 0, version)
            .setTarget(Target.newBuilder().setFileSystem(FILE_SYSTEM.getId()))
            .build();
    WriteIntentIndex next = new WriteIntentIndex(local.group().rows());

    MutateReply reply = next.onApplied(request, Outcome.getDefaultInstance());
    assertThat(reply.getSharedBlocks()).isTrue();
    assertThat(reply.getBlocksOfSoleWritersList()).hasSize(1);
  }
}
