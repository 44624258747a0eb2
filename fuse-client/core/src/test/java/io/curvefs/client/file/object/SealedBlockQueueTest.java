package io.curvefs.client.file.object;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.page.PagePool;
import io.curvefs.client.file.AttributesToCommit;
import io.curvefs.client.file.DirtyMemoryLimiter;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Extent;
import io.curvefs.proto.Timestamp;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class SealedBlockQueueTest {
  /** What a metaserver takes of one request is more, but not very much. */
  private static final int REQUEST_BYTES = 16 << 20;

  private static final Timestamp NOW = Timestamp.getDefaultInstance();

  private final SealedBlockQueue blocks = new SealedBlockQueue();
  private final DirtyMemoryLimiter buffer =
      new DirtyMemoryLimiter(new PagePool(1 << 20), 1 << 20, Duration.ofSeconds(200));

  private static PendingBlock block(long sequence, int extents) {
    PendingBlock block = notUploaded(sequence, extents);
    block.uploaded();
    return block;
  }

  private static PendingBlock notUploaded(long sequence, int extents) {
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
    SliceBlockId id = new SliceBlockId(1L << 40, 0, extents);
    return PendingBlock.recovered(id, 0, all, 1, NOW, NOW, JournalPosition.of(1, sequence));
  }

  @Test
  void a_block_that_goes_through_is_seen_also_when_one_in_the_journal_follows() {
    blocks.add(block(1, 1));
    assertThat(blocks.hasWriteThrough()).isFalse();
    blocks.add(block(0, 1));
    blocks.add(block(2, 1));
    assertThat(blocks.hasWriteThrough()).isTrue();
    assertThat(blocks.writeThroughSuffix()).hasSize(2);
  }

  @Test
  void who_waits_for_what_was_sent_waits_for_nothing_that_is_sent_later() {
    PendingBlock first = block(0, 1);
    PendingBlock second = block(0, 1);
    blocks.add(first);
    blocks.add(second);
    long last = blocks.lastSequence();
    blocks.add(block(0, 1));
    assertThat(blocks.replace(Map.of(second, block(0, 1)), buffer)).hasSize(1);
    blocks.remove(List.of(first), BlockState.COMMITTED, buffer);
    assertThat(blocks.hasUpTo(last)).isTrue();
    assertThat(blocks.hasUpTo(last, PendingBlock::isWriteThrough)).isTrue();
    blocks.remove(List.of(blocks.all().get(0)), BlockState.COMMITTED, buffer);
    assertThat(blocks.hasUpTo(last)).isFalse();
    assertThat(blocks.hasUpTo(last, PendingBlock::isWriteThrough)).isFalse();
    assertThat(blocks.hasWriteThrough()).isTrue();
  }

  @Test
  void journaled_blocks_are_committed_in_batches_and_when_all_are_uploaded() {
    for (int i = 1; i <= 5; i++) {
      blocks.add(notUploaded(i, 1));
    }
    List<Integer> commits = new ArrayList<>();
    for (PendingBlock block : blocks.all()) {
      block.uploaded();
      if (blocks.isCommitDue(3)) {
        commits.add(blocks.committable().size());
        blocks.remove(blocks.committable(), BlockState.COMMITTED, buffer);
      }
    }
    assertThat(commits).containsExactly(3, 2);
    blocks.add(block(0, 1));
    assertThat(blocks.isCommitDue(3)).as("a write-through block waits for a flush").isFalse();
  }

  @Test
  void reads_find_the_blocks_that_remain_after_a_commit_a_replacement_and_a_drop() {
    List<PendingBlock> added = new ArrayList<>();
    for (int slice = 1; slice <= 4; slice++) {
      added.add(notUploaded(slice == 4 ? 0 : slice, 1).renamed(slice));
    }
    added.forEach(blocks::add);
    PendingBlock replacement = added.get(1).renamed(20);

    blocks.remove(added.subList(0, 1), BlockState.COMMITTED, buffer);
    assertThat(blocks.replace(Map.of(added.get(1), replacement), buffer)).hasSize(1);
    assertThat(blocks.undurable()).containsExactly(added.get(3));
    blocks.remove(blocks.writeThroughSuffix(), BlockState.DROPPED, buffer);

    assertThat(blocks.all()).containsExactly(replacement, added.get(2));
    assertThat(blocks.extents(0, true)).extracting(Extent::getSlice).containsExactly(20L, 3L);
    assertThat(blocks.extents(1, true)).isEmpty();
    assertThat(blocks.find(replacement.id())).isSameAs(replacement);
    assertThat(added).filteredOn(block -> blocks.find(block.id()) != null).hasSize(1);
    assertThat(blocks.hasWriteThrough()).isFalse();
  }

  @Test
  void a_block_rejects_illegal_transitions() {
    PendingBlock block = block(1, 1);
    assertThatThrownBy(block::uploaded).hasMessage("a block cannot go from READY to READY");
    block.end(BlockState.COMMITTED, buffer);
    assertThatThrownBy(() -> block.end(BlockState.OBSOLETE, buffer))
        .hasMessage("a block cannot go from COMMITTED to OBSOLETE");
  }

  @Test
  void an_upload_that_ends_after_its_file_was_removed_leaves_an_object_to_delete() {
    PendingBlock unsent = notUploaded(1, 1).renamed(7);
    PendingBlock sent = notUploaded(2, 1);
    for (PendingBlock block : List.of(unsent, sent)) {
      block.end(BlockState.OBSOLETE, buffer);
      block.uploaded();
      assertThat(block.isPending()).isFalse();
      assertThat(block.hasDeletableObject()).isEqualTo(block == unsent);
    }
  }

  @Test
  void many_extents_are_committed_in_several_requests() {
    int committed = 0;
    for (int i = 1; i <= 40; i++) {
      blocks.add(block(i, 50_000));
    }
    while (!blocks.isEmpty()) {
      List<PendingBlock> some = blocks.committable();
      assertThat(some).isNotEmpty();
      assertThat(
              PendingCommit.of(new InodeId(5), some, AttributesToCommit.NONE, NOW)
                  .request()
                  .build()
                  .getSerializedSize())
          .isLessThan(REQUEST_BYTES);
      blocks.remove(some, BlockState.COMMITTED, buffer);
      committed += some.size();
    }
    assertThat(committed).isEqualTo(40);
  }
}
