package io.curvefs.e2e.posix;

import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** The kernel's page cache stays coherent with the writes of its own host. */
@Timeout(300)
@Tag("extended")
class KernelPageCacheDropperTest {
  @Test
  void readers_that_reopen_a_growing_log_never_see_zeros() {
    String race =
        """
        import os, sys, time
        path, end = sys.argv[1], time.time() + 5
        log = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_APPEND)
        def write(): os.write(log, b'x' * 32)
        def sync(): os.fsync(log)
        def read():
            with open(path, 'rb', buffering=0) as f:
                assert 0 not in os.pread(f.fileno(), 16384, max(0, os.fstat(f.fileno()).st_size - 4096))
        for work in write, sync, read, read, read:
            if os.fork() == 0:
                while time.time() < end: work()
                os._exit(0)
        sys.exit(any([os.wait()[1] for _ in range(5)]))
        """;
    Mount mount = SharedCluster.get().mount(SharedCluster.newFileSystem());
    Shell.run("python3", "-c", race, mount.path("log")).ok();
  }
}
