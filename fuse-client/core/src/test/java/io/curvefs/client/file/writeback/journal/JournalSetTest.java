package io.curvefs.client.file.writeback.journal;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.cache.SliceBlockId;
import io.curvefs.client.testing.LossySegments;
import io.curvefs.id.InodeId;
import io.curvefs.proto.BlockPlacement;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.LongStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class JournalSetTest extends JournalFixture {
  private static final int LARGE = SliceBlockId.BYTES_MAX;

  private final List<LossySegments> disks = new ArrayList<>();
  private final List<Journal> all = new ArrayList<>();
  private JournalSet journals;

  @BeforeEach
  void openEightDisks() throws IOException {
    for (int i = 0; i < 8; i++) {
      disks.add(new LossySegments());
      all.add(open(disks.get(i), 6 << 20));
    }
    journals = new JournalSet(all, false);
  }

  @AfterEach
  void close() throws IOException {
    disks.forEach(disk -> disk.hang(false));
    journals.close();
  }

  private Journal choose(long inode, int bytes) {
    SliceBlockId id = new SliceBlockId(1, 0, bytes);
    return journals.choose(
        new NewBlock(
            new InodeId(inode),
            id,
            0,
            List.of(),
            bytes,
            at(1),
            -1,
            -1,
            BlockPlacement.AT_OFFSET,
            -1,
            0));
  }

  @Test
  void eight_shards_take_eight_disks_and_a_small_file_returns_to_its_own() {
    List<Journal> chosen = new ArrayList<>();
    for (int shard = 1; shard <= 8; shard++) {
      chosen.add(choose(8L * shard, LARGE));
      assertThat(choose(3, 100)).isSameAs(all.get(3));
    }
    assertThat(chosen).containsExactlyElementsOf(all);
  }

  @Test
  void files_avoid_a_lost_disk() {
    all.get(0).setLost(true);
    assertThat(LongStream.rangeClosed(1, 8).mapToObj(inode -> choose(inode, LARGE)))
        .hasSameElementsAs(all.subList(1, 8));
    assertThat(choose(8, 100)).isSameAs(all.get(1));
  }

  @Test
  void files_avoid_a_nearly_full_disk_until_it_has_room_again() throws IOException {
    LossySegments roomy = new LossySegments();
    LossySegments full = new LossySegments();
    roomy.setAvailableBytes(1L << 40);
    full.setAvailableBytes(0);
    Journal avoided = open(full, Journal.FOLLOW_DISK);
    journals.close();
    journals = new JournalSet(List.of(open(roomy, Journal.FOLLOW_DISK), avoided), false);
    for (int inode = 1; inode <= 2; inode++) {
      assertThat(choose(inode, LARGE)).isNotNull().isNotSameAs(avoided);
      assertThat(choose(inode, 100)).isNotNull().isNotSameAs(avoided);
    }

    full.setAvailableBytes(1L << 40);
    while (choose(1, LARGE) != avoided) {
      Thread.onSpinWait(); // its own thread measures the disk
    }
  }

  @Test
  void a_much_larger_disk_does_not_take_all_shards() throws IOException {
    journals.close();
    all.clear();
    for (long terabytes : new long[] {8, 1}) {
      LossySegments disk = new LossySegments();
      disk.setAvailableBytes(terabytes << 40);
      all.add(open(disk, Journal.FOLLOW_DISK));
    }
    journals = new JournalSet(all, false);

    assertThat(List.of(choose(1, LARGE), choose(2, LARGE))).isEqualTo(all);
  }

  @Test
  void a_fixed_size_limits_all_disks_together_and_one_file_may_use_all_of_it() throws Exception {
    disks.get(2).hang(true);
    assertThat(put(all.get(2), 1, new byte[LARGE])).isNotNull();

    assertThat(choose(2, LARGE)).isNull();
    assertThat(put(all.get(3), 2, new byte[LARGE])).isNull();
    assertThat(all.get(3).isHalfFull()).isTrue();
    assertThat(journals.usage().storedBytesMax()).isEqualTo(6 << 20);
  }
}
