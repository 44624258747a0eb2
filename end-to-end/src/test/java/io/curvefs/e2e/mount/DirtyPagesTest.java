package io.curvefs.e2e.mount;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Storage;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** The dirty pages of a mapping count against a job's memory limit, so they must be few. */
@Timeout(300)
@Tag("extended")
class DirtyPagesTest {
  @Test
  void the_kernel_allows_a_mount_half_a_gibibyte_of_dirty_pages_or_its_default() {
    Mount mount = SharedCluster.get().mount(SharedCluster.newFileSystem(Storage.BUCKET));
    long percent = number(mount, "cat /sys/class/bdi/$(mountpoint -d .)/max_ratio");
    long hostBytes =
        number(mount, "sed -n 's/^nr_dirty_threshold //p' /proc/vmstat")
            * number(mount, "getconf PAGESIZE");
    mount.unmount();

    assertThat(hostBytes * percent / 100).isLessThanOrEqualTo(Math.max(512 << 20, hostBytes / 100));
  }

  private static long number(Mount mount, String script) {
    return Long.parseLong(Shell.bash(mount.root(), script).strip());
  }
}
