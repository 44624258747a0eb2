package io.curvefs.client.file.writeback;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.cache.SliceBlockId;
import io.curvefs.client.file.object.PendingBlock;
import io.curvefs.client.file.object.SealedBlockQueue;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Extent;
import io.curvefs.proto.Timestamp;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class SealedBlockQueueTest {
  /** What a metaserver takes of one request is more, but not very much. */
  private static final int REQUEST_BYTES = 16 << 20;

  private final SealedBlockQueue blocks = new SealedBlockQueue();
  private final JournaledBlockQueue staged = new JournaledBlockQueue(blocks);

  private static PendingBlock block(long sequence, int extents) {
    List<Extent> all = new ArrayList<>();
    for (int i = 0; i < extents; i++) {
      all.add(
          Extent.newBuilder()
              .setChunkOffset(1_000_000 + 2 * i)
              .setLength(1)
              .setSlice(1L << 40)
              .setSliceOffset(i)
              .setSliceLength(extents)
              .build());
    }
    PendingBlock block =
        new PendingBlock(
            new SliceBlockId(1L << 40, 0, extents),
            0,
            all,
            1,
            Timestamp.getDefaultInstance(),
            null);
    BlockJournalState.of(block).sequence = sequence;
    block.uploaded = true;
    return block;
  }

  @Test
  void a_block_that_goes_through_is_seen_also_when_one_in_the_journal_follows() {
    blocks.add(block(1, 1));
    assertThat(blocks.hasWriteThrough()).isFalse();
    blocks.add(block(0, 1));
    blocks.add(block(2, 1));
    assertThat(blocks.hasWriteThrough()).isTrue();
    assertThat(staged.mayAppendToJournal()).isFalse();
  }

  @Test
  void who_waits_for_what_was_sent_waits_for_nothing_that_is_sent_later() {
    PendingBlock first = block(0, 1);
    PendingBlock second = block(0, 1);
    blocks.add(first);
    blocks.add(second);
    long last = blocks.lastSequence();
    blocks.add(block(0, 1));
    staged.replace(Map.of(second, block(0, 1)));
    blocks.removeAll(List.of(first));
    assertThat(blocks.hasUpTo(last)).isTrue();
    assertThat(blocks.hasWriteThrough(last)).isTrue();
    blocks.removeAll(List.of(blocks.all().get(0)));
    assertThat(blocks.hasUpTo(last)).isFalse();
    assertThat(blocks.hasWriteThrough(last)).isFalse();
    assertThat(blocks.hasWriteThrough()).isTrue();
  }

  @Test
  void a_file_is_ready_as_it_was_when_it_was_closed_and_not_with_what_came_later() {
    List<PendingBlock> all = new ArrayList<>();
    for (int i = 1; i <= 5; i++) {
      PendingBlock block = block(i, 1);
      block.uploaded = false;
      all.add(block);
      blocks.add(block);
      if (i == 2 || i == 4) {
        staged.close();
      }
    }
    int[] ready = new int[5];
    for (int i = 0; i < 5; i++) {
      all.get(i).uploaded = true;
      ready[i] = staged.uploadedUpToClose();
    }
    assertThat(ready).containsExactly(0, 2, 2, 4, 4);
    assertThat(blocks.committable(staged.uploadedUpToClose())).isEqualTo(all.subList(0, 4));
  }

  @Test
  void many_extents_are_committed_in_several_requests() {
    int committed = 0;
    for (int i = 1; i <= 40; i++) {
      blocks.add(block(i, 50_000));
    }
    while (!blocks.isEmpty()) {
      List<PendingBlock> some = blocks.committable(Integer.MAX_VALUE);
      assertThat(some).isNotEmpty();
      assertThat(SealedBlockQueue.commit(new InodeId(5), some).build().getSerializedSize())
          .isLessThan(REQUEST_BYTES);
      blocks.removeAll(some);
      committed += some.size();
    }
    assertThat(committed).isEqualTo(40);
  }
}
