package io.curvefs.metaserver.raft;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.id.RaftGroupId;
import org.junit.jupiter.api.Test;

class LogRetentionTest {
  private static final long GIB = 1L << 30;

  private long snapshotIndex = 100;
  private long nextIndex = 1;
  private long logBytes = GIB;
  private final LogRetention retention =
      new LogRetention(
          new RaftGroupId(1), () -> snapshotIndex, () -> nextIndex, () -> logBytes, () -> 10 * GIB);

  @Test
  void a_snapshot_waits_until_each_member_has_an_entry_after_the_previous_one() {
    assertThat(retention.postponesSnapshot()).as("during the copy").isTrue();
    nextIndex = 101;
    assertThat(retention.postponesSnapshot()).as("right after the copy").isTrue();
    nextIndex = 102;
    assertThat(retention.postponesSnapshot()).isFalse();
  }

  @Test
  void the_first_snapshot_truncates_nothing_and_never_waits() {
    snapshotIndex = 0;
    assertThat(retention.postponesSnapshot()).isFalse();
  }

  @Test
  void the_kept_log_never_fills_the_disk() {
    logBytes = 10 * GIB - LogRetention.RESERVED_BYTES;
    assertThat(retention.postponesSnapshot()).isFalse();
    logBytes--;
    assertThat(retention.postponesSnapshot()).isTrue();
  }

  @Test
  void a_new_member_needs_more_than_the_snapshot_unless_there_is_no_more() {
    assertThat(retention.catchUpMargin(100)).isZero();
    assertThat(retention.catchUpMargin(101)).isZero();
    assertThat(retention.catchUpMargin(600)).isEqualTo(499);
    assertThat(retention.catchUpMargin(1_000_000)).isEqualTo(1000);
  }
}
