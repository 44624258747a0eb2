package io.curvefs.metaserver.state;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.proto.ReuseRecord;
import io.curvefs.proto.VolumeHistory;
import io.curvefs.space.ReuseSlot;
import java.util.ArrayList;
import java.util.List;
import java.util.SplittableRandom;
import org.junit.jupiter.api.Test;

class ReuseRecordsTest {
  private static final int BYTES_MAX = new ReuseSlot(ReuseSlot.COUNT - 1).recordBytesMax();

  private ReuseRecord record = ReuseRecord.getDefaultInstance();

  private void release(long block, long freed, long unusedAt) {
    record =
        ReuseRecords.plus(
            record, List.of(new ReuseRecords.Released(block, 1, freed, unusedAt)), BYTES_MAX);
  }

  private boolean isLost(long block, long logIndex) {
    return ReuseRecords.releasedAfter(record, logIndex).overlaps(block, 1);
  }

  private long forkOf(int history, long logIndex) {
    return ReuseRecords.forkOf(
        record, VolumeHistory.newBuilder().setHistory(history).setRestoredAt(logIndex).build());
  }

  @Test
  void a_state_has_lost_only_the_blocks_that_were_freed_after_it() {
    release(5, 100, 0);

    assertThat(isLost(5, 99)).isTrue();
    assertThat(isLost(5, 100)).isFalse();
    assertThat(isLost(4, 99)).isFalse();
    assertThat(isLost(6, 99)).isFalse();
  }

  @Test
  void a_full_record_forgets_no_block_and_keeps_the_latest_exact() {
    SplittableRandom random = new SplittableRandom(1);
    List<ReuseRecords.Released> all = new ArrayList<>();
    for (int freed = 10; freed < 3000; freed++) {
      long block = 2L * random.nextInt(1 << 20);
      all.add(new ReuseRecords.Released(block, 1, freed, random.nextBoolean() ? 0 : freed - 5));
      if (freed % 100 == 99) {
        record =
            ReuseRecords.plus(
                record, all.subList(Math.max(0, all.size() - 100), all.size()), BYTES_MAX);
        assertThat(record.getSerializedSize()).isLessThanOrEqualTo(BYTES_MAX);
      }
    }

    assertThat(all).allMatch(one -> isLost(one.block(), one.freed() - 1));
    assertThat(isLost(all.get(all.size() - 1).block() + 1, 2998)).isFalse();
  }

  @Test
  void temporary_files_do_not_blur_the_record_for_the_backup_before_them() {
    for (int i = 0; i < 2000; i++) {
      release(2 * i, 101 + i, 100);
    }

    assertThat(ReuseRecords.releasedAfter(record, 100).isEmpty()).isTrue();
    assertThat(isLost(1999, 101)).as("a gap between merged ranges").isTrue();
    assertThat(isLost(3998, 1000)).as("for a rebuild").isTrue();
  }

  @Test
  void a_fork_limits_the_earlier_histories_and_leaves_the_new_one_clean() {
    release(5, 250, 0);
    record =
        ReuseRecords.forked(record, VolumeHistory.newBuilder().setFork(100).build(), BYTES_MAX);

    assertThat(forkOf(0, 50)).isEqualTo(50);
    assertThat(forkOf(0, 200)).isEqualTo(100);
    assertThat(forkOf(1, 200)).isEqualTo(200);
    assertThat(isLost(5, 100)).isTrue();
    assertThat(isLost(5, 150)).isFalse();
  }

  @Test
  void a_group_shares_nothing_with_a_restored_cluster_that_lacked_it() {
    record = ReuseRecords.unknownBefore(100, 1);
    record =
        ReuseRecords.forked(record, VolumeHistory.newBuilder().setGroups(3).build(), BYTES_MAX);

    assertThat(hasRunWithout(3, 1)).isTrue();
    assertThat(hasRunWithout(2, 0)).as("the cluster had it").isFalse();
    assertThat(hasRunWithout(3, 2)).as("it was added after that restore").isFalse();
  }

  private boolean hasRunWithout(int slot, int firstHistory) {
    return ReuseRecords.hasRunWithout(
        new ReuseSlot(slot),
        VolumeHistory.newBuilder().setRestoredAt(50).setFirstHistory(firstHistory).build(),
        record.getForkGroupsList());
  }

  @Test
  void a_rebuild_counts_the_exact_ranges_since_its_last_new_block() {
    release(1 << 20, 90, 0);
    VolumeHistory.Builder restored = VolumeHistory.newBuilder().setRestoredAt(5000);
    assertThat(ReuseRecords.lostBy(record, restored.build()).isEmpty()).isTrue();
    assertThat(ReuseRecords.lostBy(record, restored.setLastAddedAt(90).build()).isEmpty()).isTrue();
    assertThat(ReuseRecords.lostBy(record, restored.setLastAddedAt(89).build()).isEmpty())
        .isFalse();

    for (int i = 0; i < 1000; i++) {
      release(2 * i, 101 + i, 0);
    }
    assertThat(ReuseRecords.lostBy(record, restored.build()).spans())
        .as("no gap between merged ranges")
        .isNotEmpty()
        .allMatch(span -> span.to() - span.from() == 1);
  }

  @Test
  void a_damaged_record_loses_everything_before_it() {
    record = ReuseRecords.unknownBefore(100, 1);

    assertThat(isLost(1L << 40, 99)).isTrue();
    assertThat(isLost(1L << 40, 100)).isFalse();
  }
}
