package io.curvefs.metaserver.state;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.proto.ReuseRecord;
import io.curvefs.space.BlockSpans;
import io.curvefs.space.ReuseSlot;
import java.util.List;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;

class OverwriteRecordsTest {
  private static final int BYTES_MAX = ReuseSlot.FIRST.recordBytesMax();
  private static final long FIRST = 5L << 36;

  private static List<Long> everyTenth(long from, int count) {
    return LongStream.range(0, count).mapToObj(i -> from + 10 * i).toList();
  }

  private static long size(BlockSpans files) {
    return files.spans().stream().mapToLong(span -> span.to() - span.from()).sum();
  }

  @Test
  void a_year_of_backups_leaves_the_list_of_the_newest_exact() {
    ReuseRecord record = ReuseRecord.getDefaultInstance();
    for (int day = 1; day < 365; day++) {
      record = OverwriteRecords.plus(record, day, everyTenth(FIRST + 1000L * day, 100), BYTES_MAX);
    }
    record = OverwriteRecords.plus(record, 365, everyTenth(FIRST, 20_000), BYTES_MAX);

    assertThat(record.getSerializedSize()).isLessThanOrEqualTo(BYTES_MAX / 2);
    assertThat(size(OverwriteRecords.since(record, 365))).isEqualTo(20_000);
    assertThat(OverwriteRecords.since(record, 366).isEmpty()).isTrue();
    assertThat(OverwriteRecords.since(record, 300).overlaps(FIRST + 300_010, 1)).isTrue();
  }

  @Test
  void a_full_list_keeps_every_file() {
    List<Long> files = everyTenth(FIRST, 5000);
    ReuseRecord record = OverwriteRecords.plus(ReuseRecord.getDefaultInstance(), 7, files, 4000);

    BlockSpans listed = OverwriteRecords.since(record, 7);
    assertThat(files).allMatch(inode -> listed.overlaps(inode, 1));
    assertThat(listed.overlaps(FIRST - 1, 1)).isFalse();
  }

  @Test
  void the_overwrites_of_an_abandoned_history_do_not_count_for_the_next() {
    ReuseRecord record =
        OverwriteRecords.forked(
            OverwriteRecords.plus(ReuseRecord.getDefaultInstance(), 90, List.of(FIRST), BYTES_MAX),
            40);

    assertThat(size(OverwriteRecords.since(record, 40))).isOne();
    assertThat(size(OverwriteRecords.since(record, 41))).isZero();
  }
}
