package io.curvefs.metaserver.session;

import static io.curvefs.metaserver.session.RecentChanges.Verdict.TOUCHED;
import static io.curvefs.metaserver.session.RecentChanges.Verdict.UNKNOWN;
import static io.curvefs.metaserver.session.RecentChanges.Verdict.UNTOUCHED;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.id.InodeId;
import io.curvefs.metaserver.session.RecentChanges.Verdict;
import io.curvefs.metaserver.session.SessionOpenInodeTracker.FileKey;
import io.curvefs.proto.WritesSince;
import io.curvefs.slice.FileSpans;
import java.util.List;
import org.junit.jupiter.api.Test;

class RecentChangesTest {
  private static final FileKey FILE = new FileKey(1, new InodeId(7));
  private static final int OWN = 1;
  private static final int OTHER = 2;

  private final RecentChanges changes = new RecentChanges();

  private void change(int session, long version, long begin, long end) {
    changes.add(FILE, session, version - 1, version, List.of(FileSpans.of(begin, end)), true, true);
  }

  private Verdict compare(long since, long now, long begin, long end) {
    WritesSince.Builder writes = WritesSince.newBuilder().setVersion(since).addOwnSessions(OWN);
    return changes.compare(FILE, writes.addSpans(FileSpans.of(begin, end)).build(), now);
  }

  @Test
  void only_a_later_change_of_the_same_bytes_by_another_session_counts() {
    change(OTHER, 11, 0, 100);
    change(OWN, 12, 0, 100);
    change(OTHER, 13, 100, 200);

    assertThat(compare(11, 13, 0, 100)).isEqualTo(UNTOUCHED);
    assertThat(compare(11, 13, 0, 101)).isEqualTo(TOUCHED);
    assertThat(compare(10, 13, 0, 100)).isEqualTo(TOUCHED);
  }

  private boolean isOverwritten(long since, long offset) {
    WritesSince.Builder writes = WritesSince.newBuilder().setVersion(since).addOwnSessions(OWN);
    return changes.isOverwritten(FILE, writes.addSpans(FileSpans.of(offset, offset + 1)).build());
  }

  @Test
  void a_change_that_is_recorded_as_later_or_wider_than_it_was_proves_no_overwrite() {
    for (int version = 1; version <= 17; version++) {
      change(OTHER, version, 10 * version, 10 * version + 1);
    }
    changes.add(FILE, OTHER + OWN, 17, 18, List.of(FileSpans.of(500, 600)), false, true);

    assertThat(isOverwritten(0, 10)).isTrue();
    assertThat(isOverwritten(16, 170)).isTrue();
    assertThat(compare(1, 18, 10, 11)).isEqualTo(TOUCHED);
    assertThat(isOverwritten(1, 10)).isFalse();
    assertThat(isOverwritten(0, 500)).isFalse();
  }

  @Test
  void a_version_that_is_not_recorded_may_have_changed_anything() {
    assertThat(compare(10, 10, 0, 1)).isEqualTo(UNTOUCHED);
    assertThat(compare(10, 11, 0, 1)).isEqualTo(UNKNOWN);
    change(OTHER, 11, 5, 6);
    change(OTHER, 13, 5, 6);
    assertThat(compare(10, 13, 0, 1)).isEqualTo(UNKNOWN);

    change(OTHER, 12, 5, 6);

    assertThat(compare(10, 13, 0, 1)).isEqualTo(UNTOUCHED);
    assertThat(compare(9, 13, 0, 1)).isEqualTo(UNKNOWN);
    assertThat(compare(10, 14, 0, 1)).isEqualTo(UNKNOWN);
  }

  @Test
  void a_long_save_forgets_no_range_and_does_not_make_its_truncation_newer() {
    change(OTHER, 1, 0, Long.MAX_VALUE);
    for (long version = 2; version <= 10_000; version++) {
      change(OTHER, version, version * 100, version * 100 + 100);
    }

    assertThat(compare(1, 10_000, 0, 200)).isEqualTo(UNTOUCHED);
    for (long version = 2; version <= 10_000; version++) {
      assertThat(compare(version - 1, 10_000, version * 100, version * 100 + 1)).isEqualTo(TOUCHED);
    }
  }

  @Test
  void a_flood_of_new_files_displaces_only_files_that_are_not_shared() {
    change(OTHER, 11, 5, 6);
    for (int inode = 100; inode < 10_000; inode++) {
      changes.add(new FileKey(1, new InodeId(inode)), OTHER, 0, 1, List.of(), true, false);
    }

    assertThat(compare(10, 11, 0, 1)).isEqualTo(UNTOUCHED);
    assertThat(
            changes.compare(new FileKey(1, new InodeId(100)), WritesSince.getDefaultInstance(), 1))
        .isEqualTo(UNKNOWN);
  }
}
