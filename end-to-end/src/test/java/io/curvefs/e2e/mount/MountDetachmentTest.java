package io.curvefs.e2e.mount;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.control.MountControlClient;
import io.curvefs.client.mount.MountSupervisor;
import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.InProcessCommand;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A mount does not belong to whoever made it. */
@Tag("extended")
class MountDetachmentTest {
  @TempDir Path directory;

  @Test
  void it_has_no_signals_or_locks_of_its_maker_and_lasts_until_nobody_uses_it() throws IOException {
    Cluster cluster = SharedCluster.get();
    Path root = Files.createDirectory(directory.resolve("mount"));
    String said =
        Shell.bash(
            directory,
            "exec 9> lock; flock 9; %s %s/%s %s -o log_file=%s,cache_size=0,writeback_size=1G 2>&1"
                .formatted(
                    Checkout.MOUNT,
                    cluster.addresses(),
                    SharedCluster.newFileSystem(),
                    root,
                    directory.resolve("log")));
    assertThat(said)
        .isEqualTo(
            "mount.curvefs: warning: option writeback_size has no effect without option writeback\n");
    ProcessHandle process =
        ProcessHandle.of(MountControlClient.containing(root).pid()).orElseThrow();
    try (DirectoryStream<Path> inUse = Files.newDirectoryStream(root)) {
      assertThat(Shell.run("ps", "-o", "sid=", "-p", process.pid()).ok().out().strip())
          .as("its session")
          .isEqualTo(Long.toString(MountSupervisor.of(process).orElseThrow().pid()));
      Shell.run("flock", "-n", directory.resolve("lock"), "true").ok();

      assertThat(InProcessCommand.curvefs("umount", "--lazy", root).ok().err())
          .contains("in use")
          .doesNotContain("writing");
      assertThat(inUse).isEmpty();
    } finally {
      Shell.run("umount", "-l", root);
    }
    Mount.awaitEnd(process);
  }
}
