package io.curvefs.metaserver.state;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.id.InodeId;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.metaserver.testing.MemoryRows;
import io.curvefs.proto.Inode;
import io.curvefs.proto.Partition;
import io.curvefs.proto.PreparedTransaction;
import io.curvefs.proto.TransactionId;
import java.util.Objects;
import java.util.Random;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class InodeNumberingTest {
  private static final long START = (3L << InodeId.PARTITION_SHIFT) + 1;
  private static final long FIRST = InodeId.baseOf(3) + 1;
  private static final int DAY = 86_400;
  private static final int NOW = 400 * DAY;
  private static final long PER_SECOND = 16_000;
  private static final byte[] KEY = RowKeys.partition(1, 3);

  private final WriteSet rows = new WriteSet(new MemoryRows());

  private static Partition at(long next) {
    return Partition.newBuilder().setNextInode(next).build();
  }

  private Partition restored(Partition saved, int seconds) {
    rows.put(KEY, saved.toBuilder());
    InodeNumbering.markRolledBack(rows, seconds);
    return Objects.requireNonNull(rows.get(KEY, Partition.parser()));
  }

  @Test
  void numbers_are_consecutive_except_for_the_first_after_a_restore() {
    assertThat(InodeNumbering.next(at(START), false, NOW)).isEqualTo(FIRST);
    Partition restored = restored(at(FIRST + 9), NOW - DAY);
    long next = InodeNumbering.next(restored, true, NOW);
    assertThat(next).isGreaterThan(FIRST + 9 + DAY * PER_SECOND);

    Partition used = restored.toBuilder().setNextInode(next + 1).build();
    assertThat(InodeNumbering.next(used, true, NOW + DAY)).isEqualTo(next + 1);
  }

  @Test
  void a_backup_of_a_restored_partition_that_is_still_unchanged_keeps_the_earlier_time() {
    Partition twice = restored(restored(at(FIRST + 9), NOW - 4 * DAY), NOW);

    assertThat(InodeNumbering.next(twice, true, NOW)).isGreaterThan(FIRST + 4 * DAY * PER_SECOND);
  }

  @Test
  void a_prepared_directory_that_commits_after_the_restore_does_not_cancel_the_skip() {
    PreparedTransaction.Builder prepared = PreparedTransaction.newBuilder().setFileSystem(1);
    prepared
        .addEffectsBuilder()
        .getInsertInodeBuilder()
        .setInode(Inode.newBuilder().setId(FIRST + 9));
    rows.put(RowKeys.prepared(TransactionId.getDefaultInstance(), 0), prepared);

    Partition committed =
        restored(at(FIRST + 9), NOW - DAY).toBuilder().setNextInode(FIRST + 10).build();

    assertThat(InodeNumbering.next(committed, true, NOW)).isGreaterThan(FIRST + DAY * PER_SECOND);
  }

  @Test
  void a_history_does_not_begin_among_the_numbers_of_an_earlier_one_that_it_does_not_know() {
    Random random = new Random(1);
    for (int trial = 0; trial < 10_000; trial++) {
      int seconds = random.nextInt(1, DAY);
      long earlier = InodeNumbering.next(restoredOrLoaded(random), true, NOW);
      long later = InodeNumbering.next(restoredOrLoaded(random), true, NOW + seconds);

      assertThat(later < earlier || later > earlier + seconds * PER_SECOND)
          .as("trial %d: %d, and %d after %d s", trial, earlier, later, seconds)
          .isTrue();
    }
  }

  private Partition restoredOrLoaded(Random random) {
    return random.nextBoolean()
        ? at(START)
        : restored(at(FIRST + random.nextInt(1 << 20)), NOW - random.nextInt(30 * DAY));
  }

  @Test
  void forty_restores_of_nightly_backups_leave_a_hundred_million_numbers() {
    long next = FIRST + 9;
    for (int now = NOW; now < NOW + 40 * 1_000_003; now += 1_000_003) {
      next = InodeNumbering.next(restored(at(next), now - DAY), true, now) + 1;
    }

    assertThat(new InodeId(next + 100_000_000).partition()).isEqualTo(3);
  }

  /** Returns the least distance between the low halves of the partitions' first numbers. */
  private static long narrowestGap(int partitions, boolean isLoaded) {
    long[] lows =
        IntStream.range(0, partitions)
            .mapToObj(index -> at(((long) index << InodeId.PARTITION_SHIFT) + 1))
            .mapToLong(unused -> InodeNumbering.next(unused, isLoaded, NOW) & 0xFFFF_FFFFL)
            .sorted()
            .toArray();
    long gap = lows[0] + (1L << 32) - lows[partitions - 1];
    for (int i = 1; i < partitions; i++) {
      gap = Math.min(gap, lows[i] - lows[i - 1]);
    }
    return gap;
  }

  @ParameterizedTest
  @CsvSource({"12, 28", "24, 27", "32, 27", "33, 26", "1024, 22"})
  void the_partitions_divide_the_low_32_bits_among_them(int partitions, int bitsEach) {
    assertThat(narrowestGap(partitions, false)).isEqualTo(1L << bitsEach);
  }

  @Test
  void the_partitions_of_a_loaded_file_system_begin_far_apart_in_their_low_32_bits() {
    assertThat(narrowestGap(24, true)).isGreaterThanOrEqualTo(1L << 26);
  }

  @Test
  void a_partition_that_was_numbered_from_its_start_continues_at_its_base_and_never_goes_back() {
    assertThat(InodeNumbering.next(at(START + 9), false, NOW)).isEqualTo(FIRST);
    assertThat(InodeNumbering.next(at(FIRST + 9), false, NOW)).isEqualTo(FIRST + 9);
  }

  @Test
  void a_restore_from_before_the_move_to_the_base_skips_what_was_numbered_there() {
    for (int now = NOW; now < NOW + 2 * DAY; now += 1000) {
      assertThat(InodeNumbering.next(restored(at(START + 9), now - 3600), true, now))
          .isGreaterThan(FIRST + 3600 * PER_SECOND);
    }
  }

  @Test
  void a_partition_whose_skip_ended_below_its_base_does_not_move_among_lost_numbers() {
    assertThat(InodeNumbering.next(at(START + 9), true, NOW)).isEqualTo(START + 9);
  }
}
