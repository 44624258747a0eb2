package io.curvefs.client.pagecache;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.meta.Attributes;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.runtime.time.Scheduler;
import org.junit.jupiter.api.Test;

class CachedVersionsTest {
  private static final InodeId FILE = new InodeId(7);

  private final PageCache cache = new PageCache(Kernel.NONE, Scheduler.SYSTEM, 100);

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
    cache.versions().recordAttributes(at(0));
    assertThat(cache.opens().record(at(0)).lengthIsCurrent()).isTrue();

    cache.changedLocally(FILE, 0, 1);
    cache.versions().recordAttributes(at(1));
    assertThat(cache.opens().record(at(1)).lengthIsCurrent()).isTrue();
  }

  @Test
  void opens_and_locks_trust_another_hosts_length_only_after_an_invalidation() {
    cache.versions().recordAttributes(at(1));
    cache.versions().recordAttributes(at(2));
    cache.versions().recordAttributes(at(2));
    assertThat(cache.opens().record(at(2)).lengthIsCurrent()).isFalse();
    CachedHandle handle = cache.open(FILE, at(2), null);
    cache.versions().recordUse(handle);
    assertThat(cache.versions().isCurrent(at(2))).isFalse();

    cache.versions().refreshLength(handle);
    cache.versions().recordAttributes(at(2));
    assertThat(cache.opens().record(at(2)).lengthIsCurrent()).isTrue();
    assertThat(cache.versions().isCurrent(at(2))).isTrue();
  }

  @Test
  void an_append_repeats_its_path_walk_only_if_the_kernel_never_got_the_length() {
    cache.versions().recordAttributes(at(1));
    assertThat(cache.versions().hasLength(at(2))).isFalse();

    cache.versions().recordAttributes(at(2));
    assertThat(cache.versions().hasLength(at(2))).isTrue();

    cache.changedLocally(FILE, 2, 3);
    assertThat(cache.versions().hasLength(at(3))).isTrue();
    assertThat(cache.opens().record(at(3)).lengthIsCurrent()).isFalse();
  }
}
