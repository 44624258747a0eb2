package io.curvefs.e2e.cache;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Random;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** A cache disk whose writes do not return: an image that fsfreeze(8) has frozen. */
@Timeout(300)
@Tag("long")
class HangingCacheDiskTest {
  @TempDir Path parent;

  private Path disk;
  private @Nullable Mount mount;

  @BeforeEach
  void makeDisk() throws Exception {
    disk = Files.createDirectory(parent.resolve("disk"));
    Shell.bash(
        parent,
        "truncate -s 256M image; mkfs.ext4 -q -F -m 0 image; mount -o loop image disk;"
            + " chmod 700 disk");
  }

  @AfterEach
  void takeDiskAway() {
    Shell.run("fsfreeze", "-u", disk);
    if (mount != null && mount.isMounted()) {
      mount.unmount();
    }
    Await.until(
        "the disk is in nobody's use",
        Duration.ofSeconds(60),
        () -> Shell.run("umount", disk).exit() == 0);
  }

  @Test
  void a_mount_begins_and_ends_while_it_hangs_and_uses_it_while_it_does_not() throws Exception {
    byte[] content = new byte[5 << 20];
    new Random(5).nextBytes(content);
    Cluster cluster = SharedCluster.get();
    Shell.run("fsfreeze", "-f", disk).ok();
    mount = cluster.mount(SharedCluster.newFileSystem(), "cache_dir=" + disk);
    assertThat(mount.log())
        .contains("cache directory " + disk + " is out of service until it works");
    Files.write(mount.path("file"), content);
    mount.dropCaches();
    assertThat(Files.readAllBytes(mount.path("file"))).isEqualTo(content);

    Shell.run("fsfreeze", "-u", disk).ok();
    Await.until(
        "the disk is in service",
        Duration.ofSeconds(60),
        () -> mount.log().contains("cache directory " + disk + " works now"));
    mount.dropCaches();
    assertThat(Files.readAllBytes(mount.path("file"))).isEqualTo(content);
    Await.until(
        "blocks on the disk",
        Duration.ofSeconds(60),
        () -> mount.counted("curvefs.cache.blocks{tier=disk}") > 0);

    Shell.run("fsfreeze", "-f", disk).ok();
    Files.write(mount.path("other"), content);
    mount.unmount();
    assertThat(mount.isMounted()).isFalse();
  }
}
