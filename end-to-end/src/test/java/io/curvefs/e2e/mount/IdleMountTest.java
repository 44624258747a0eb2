package io.curvefs.e2e.mount;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import java.nio.file.Path;
import java.time.Duration;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** An idle mount gives up what its last work needed, and still works afterwards. */
@Tag("long")
class IdleMountTest {
  private static final int THREADS = 2;

  /** Ignores the exit status of grep, which fails if a listed thread has exited since. */
  private static int requestThreads(Path process) {
    return Integer.parseInt(
        Shell.tryBash(process, "grep -shx 'fuse-[0-9]*' task/*/comm | wc -l").out().strip());
  }

  @Test
  void surplus_request_threads_exit_without_a_further_request() {
    Mount mount = SharedCluster.get().mount(SharedCluster.newFileSystem(), "threads=" + THREADS);
    Path process = Path.of("/proc/" + mount.pid());
    Shell.bash(mount.root(), "for i in {1..16}; do head -c 2M /dev/urandom > $i & done; wait");
    String sums = Shell.bash(mount.root(), "cksum *");
    assertThat(requestThreads(process)).isGreaterThan(THREADS);

    Await.until(
        "the surplus threads have exited",
        Duration.ofMinutes(3),
        () -> {
          Thread.sleep(1000);
          return requestThreads(process) == THREADS;
        });

    mount.dropCaches();
    assertThat(Shell.bash(mount.root(), "cksum *")).isEqualTo(sums);
    mount.upgrade().ok();
    assertThat(Shell.bash(mount.root(), "cksum *")).isEqualTo(sums);
  }
}
