package io.curvefs.client.file.object;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.file.WriteKind;
import io.curvefs.slice.FileSpans;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;

class ServedExtentsTest {
  private static final WriteOrigin BASE = WriteOrigin.zeros(1);

  private final AtomicLong entries = new AtomicLong();

  private ServedExtents readScattered(int ranges) {
    ServedExtents file = new ServedExtents(entries);
    file.setTracked(true);
    for (long i = 0; i < ranges; i++) {
      file.onServed(FileSpans.of(2 * i, 2 * i + 1), BASE, 1);
    }
    return file;
  }

  private static WriteOrigin firstBase(ServedExtents file) {
    return file.onWritten(0, 1, WriteKind.MAPPED, () -> 0).get(0).value();
  }

  @Test
  void the_files_of_a_mount_share_one_limit() {
    List<ServedExtents> files = new ArrayList<>();
    for (int i = 0; i < 20; i++) {
      files.add(readScattered(10_000));
    }
    assertThat(entries.get()).isLessThan(270_000);
    assertThat(firstBase(files.get(0))).isEqualTo(BASE);
    assertThat(firstBase(files.get(19)).slice()).isNull();

    files.forEach(file -> file.setTracked(false));
    assertThat(entries.get()).isZero();
    assertThat(firstBase(readScattered(10_000))).isEqualTo(BASE);
  }

  @Test
  void a_file_that_another_mount_overwrites_keeps_its_ranges_despite_the_others() {
    ServedExtents file = readScattered(10_000);
    file.onChangedElsewhere(FileSpans.of(0, 1), 2, true);
    entries.addAndGet(1 << 18);
    file.onServed(FileSpans.of(30_000, 30_001), BASE, 2);

    assertThat(firstBase(file)).isEqualTo(BASE);
    assertThat(file.isOverwritten(0, 1)).isTrue();
  }

  @Test
  void a_file_that_another_mount_overwrites_forgets_its_ranges_only_after_a_drop() {
    ServedExtents file = readScattered(10_000);
    entries.addAndGet(1 << 18);
    assertThat(file.hasTooManyBases()).isFalse();
    file.onOtherWriter();
    file.onServed(FileSpans.of(30_000, 30_001), BASE, 2);
    assertThat(file.hasTooManyBases()).isTrue();

    file.onPagesDropped(2);

    assertThat(file.hasTooManyBases()).isFalse();
    assertThat(firstBase(file)).isEqualTo(WriteOrigin.UNKNOWN.at(2));
    assertThat(file.onWritten(30_000, 30_001, WriteKind.MAPPED, () -> 0).get(0).value())
        .isEqualTo(BASE);
  }

  @Test
  void overwritten_files_have_a_limit_too_and_keep_their_overwritten_ranges() {
    ServedExtents file = readScattered(10_000);
    file.onChangedElsewhere(FileSpans.of(0, 1), 2, true);
    entries.addAndGet(1 << 20);
    file.onServed(FileSpans.of(30_000, 30_001), BASE, 2);

    assertThat(firstBase(file).slice()).isNull();
    assertThat(file.isOverwritten(0, 1)).isTrue();
    assertThat(file.isOverwritten(1, 30_000)).isFalse();
  }

  @Test
  void only_a_range_that_may_have_been_served_has_an_unknown_base() {
    ServedExtents file = readScattered(1);
    assertThat(file.onWritten(10, 11, WriteKind.REWRITE, () -> 0).get(0).value())
        .isEqualTo(WriteOrigin.NONE);
    assertThat(readScattered(70_000).onWritten(0, 1, WriteKind.REWRITE, () -> 0).get(0).value())
        .isEqualTo(WriteOrigin.UNKNOWN.at(1));
  }

  @Test
  void replies_in_reverse_order_do_not_look_like_another_mounts_change() {
    OwnVersions own = new OwnVersions();
    own.startAt(5);
    own.add(6, 7);
    assertThat(own.unchangedSince(5)).isEqualTo(5);
    own.add(5, 6);
    assertThat(own.unchangedSince(5)).isEqualTo(7);
    assertThat(own.unchangedSince(4)).isEqualTo(4);
  }

  @Test
  void a_file_keeps_a_few_ranges_however_many_the_others_have() {
    entries.set(1 << 20);
    assertThat(firstBase(readScattered(50))).isEqualTo(BASE);
  }
}
