package io.curvefs.client.meta.lease;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.id.InodeId;
import java.time.Duration;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;

class KernelNameTrackerTest {
  private final AtomicLong now = new AtomicLong();

  @Test
  void each_inode_has_exactly_the_deadline_of_its_last_name() {
    KernelNameTracker tracker = new KernelNameTracker(now::get, 1000, false);
    Random random = new Random(1);
    long[] deadlines = new long[20];
    assertThat(tracker.millisLeft()).isZero();
    for (int step = 0; step < 2000; step++) {
      int added = random.nextInt(deadlines.length);
      assertThat(tracker.add(new InodeId(added + 1))).isTrue();
      deadlines[added] = now.get() + KernelNameTracker.LIFETIME_NANOS;
      now.addAndGet(random.nextInt(step % 20 == 0 ? 5000 : 400) * 1_000_000L);
      for (int i = 0; i < deadlines.length; i++) {
        assertThat(tracker.millisLeft(new InodeId(i + 1)))
            .isEqualTo(Math.max(0, deadlines[i] - now.get()) / 1_000_000)
            .isLessThanOrEqualTo(tracker.millisLeft());
      }
    }
  }

  @Test
  void another_hosts_removals_pause_pinning_for_as_long_as_they_hit_scanned_names() {
    KernelNameTracker tracker = new KernelNameTracker(now::get, 10, false);
    tracker.onRemoteRemoval(new InodeId(100));
    assertThat(tracker.add(new InodeId(1))).isTrue();
    tracker.onRemoteRemoval(new InodeId(1));
    for (int inode = 1; inode < 10; inode++) {
      now.addAndGet(4 * KernelNameTracker.LIFETIME_NANOS);
      tracker.onRemoteRemoval(new InodeId(inode));
      now.addAndGet(4 * KernelNameTracker.LIFETIME_NANOS);
      assertThat(tracker.add(new InodeId(inode + 1))).isFalse();
    }
    now.addAndGet(6 * KernelNameTracker.LIFETIME_NANOS);
    assertThat(tracker.add(new InodeId(1))).isTrue();
  }

  @Test
  void a_single_removal_by_another_host_pauses_pinning_only_briefly() {
    KernelNameTracker tracker = new KernelNameTracker(now::get, 10, false);
    assertThat(tracker.add(new InodeId(1))).isTrue();
    tracker.onRemoteRemoval(new InodeId(1));
    now.addAndGet(KernelNameTracker.LIFETIME_NANOS);
    assertThat(tracker.add(new InodeId(2))).as("when the removal returns").isFalse();
    now.addAndGet(KernelNameTracker.LIFETIME_NANOS);
    assertThat(tracker.add(new InodeId(2))).isTrue();
  }

  @Test
  void the_removal_of_a_private_name_pauses_pinning_only_if_it_has_to_wait() {
    KernelNameTracker tracker = new KernelNameTracker(now::get, 10, false);
    assertThat(tracker.addPrivate(new InodeId(1))).isTrue();
    assertThat(tracker.millisLeft(new InodeId(1))).isPositive();
    now.addAndGet(KernelNameTracker.LIFETIME_NANOS);
    tracker.onRemoteRemoval(new InodeId(1));
    assertThat(tracker.addPrivate(new InodeId(2))).isTrue();

    tracker.onRemoteRemoval(new InodeId(2));
    now.addAndGet(Duration.ofMinutes(9).toNanos());
    assertThat(tracker.add(new InodeId(3))).isTrue();
    assertThat(tracker.addPrivate(new InodeId(4))).isFalse();
    now.addAndGet(Duration.ofMinutes(1).toNanos());
    assertThat(tracker.addPrivate(new InodeId(4))).isTrue();
  }

  @Test
  void a_removal_reports_the_deadline_of_its_own_names() {
    KernelNameTracker tracker = new KernelNameTracker(now::get, 10, false);
    assertThat(tracker.addName(entry("pinned"))).isTrue();
    assertThat(tracker.beginRemoval(Set.of(entry("other")))).isZero();
    assertThat(tracker.millisLeftOfRemoved()).isZero();
    now.addAndGet(500_000_000);
    assertThat(tracker.beginRemoval(Set.of(entry("pinned"), entry("moved")))).isEqualTo(1500);
    now.addAndGet(500_000_000);
    assertThat(tracker.beginRemoval(Set.of(entry("moved")))).isEqualTo(1000);
    assertThat(tracker.millisLeftOfRemoved()).isEqualTo(1000);
    now.addAndGet(1_000_000_000);
    assertThat(tracker.beginRemoval(Set.of(entry("moved")))).isZero();
  }

  @Test
  void a_new_worker_assumes_that_every_name_is_pinned_and_being_removed() {
    KernelNameTracker tracker = new KernelNameTracker(now::get, 10, true);
    assertThat(tracker.millisLeftOfRemoved()).isEqualTo(2000);
    assertThat(tracker.beginRemoval(Set.of(entry("any")))).isEqualTo(2000);
  }

  private static EntryName entry(String name) {
    return new EntryName(InodeId.ROOT, ByteString.copyFromUtf8(name));
  }

  @Test
  void a_full_tracker_refuses_names_until_earlier_ones_expire() {
    KernelNameTracker tracker = new KernelNameTracker(now::get, 2, false);
    assertThat(tracker.add(new InodeId(1))).isTrue();
    assertThat(tracker.add(new InodeId(2))).isFalse();
    now.addAndGet(KernelNameTracker.LIFETIME_NANOS);
    assertThat(tracker.add(new InodeId(2))).isTrue();
  }
}
