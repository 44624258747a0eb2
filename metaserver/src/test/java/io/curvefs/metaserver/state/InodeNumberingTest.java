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
import org.junit.jupiter.api.Test;

class InodeNumberingTest {
  private static final long FIRST = (3L << InodeId.PARTITION_SHIFT) + 1;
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
    assertThat(InodeNumbering.next(at(FIRST), false, NOW)).isEqualTo(FIRST);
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
        ? at(FIRST)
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
}
