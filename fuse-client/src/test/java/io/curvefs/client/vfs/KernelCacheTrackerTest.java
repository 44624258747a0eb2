package io.curvefs.client.vfs;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.meta.Attributes;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import org.junit.jupiter.api.Test;

class KernelCacheTrackerTest {
  private static final InodeId FILE = new InodeId(7);

  private final KernelCacheTracker tracker = new KernelCacheTracker(100);

  private static Attributes at(long dataVersion) {
    return Attributes.of(
        Inode.newBuilder()
            .setId(FILE.value())
            .setType(FileType.REGULAR)
            .setDataVersion(dataVersion)
            .build());
  }

  @Test
  void a_file_that_only_this_mount_changes_needs_no_invalidation() {
    tracker.recordAttributes(at(0));
    assertThat(tracker.recordOpen(at(0)).lengthIsCurrent()).isTrue();

    tracker.changedLocally(FILE, 1);
    tracker.recordAttributes(at(1));
    assertThat(tracker.recordOpen(at(1)).lengthIsCurrent()).isTrue();
  }

  @Test
  void opens_and_locks_trust_another_hosts_length_only_after_an_invalidation() {
    tracker.recordAttributes(at(1));
    tracker.recordAttributes(at(2));
    tracker.recordAttributes(at(2));
    assertThat(tracker.recordOpen(at(2)).lengthIsCurrent()).isFalse();
    tracker.recordFirstUse(FILE, 2);
    assertThat(tracker.isCurrent(at(2))).isFalse();

    tracker.refreshLength(FILE, 2, () -> {});
    tracker.recordAttributes(at(2));
    assertThat(tracker.recordOpen(at(2)).lengthIsCurrent()).isTrue();
    assertThat(tracker.isCurrent(at(2))).isTrue();
  }

  @Test
  void an_append_repeats_its_path_walk_only_if_the_kernel_never_got_the_length() {
    tracker.recordAttributes(at(1));
    assertThat(tracker.hasLength(at(2))).isFalse();

    tracker.recordAttributes(at(2));
    assertThat(tracker.hasLength(at(2))).isTrue();

    tracker.changedLocally(FILE, 3);
    assertThat(tracker.hasLength(at(3))).isTrue();
    assertThat(tracker.recordOpen(at(3)).lengthIsCurrent()).isFalse();
  }
}
