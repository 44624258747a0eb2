package io.curvefs.e2e.volume;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.control.MountControlClient;
import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Memcached;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Storage;
import io.curvefs.space.device.testing.NbdServer;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** The caches of a file system on volumes. An NBD server's log counts the reads of a volume. */
@Timeout(300)
@Tag("extended")
class VolumeCacheTest {
  private static final String NAME = "cached-volume";
  private static final String EPOCH = "md5sum data/*";
  private static final String CHANGES =
      """
    printf new | dd of=data/large bs=1 seek=5000000 conv=notrunc status=none
    truncate -s 10 data/1; truncate -s 30000 data/1; fallocate -p -o 100 -l 20000 data/2
    """;

  @TempDir Path local;

  /** Leaves out the checks of the volume's header. */
  private long deviceReads() throws IOException {
    return Files.readAllLines(local.resolve("requests")).stream()
        .filter(line -> line.contains(" Read id=") && !line.contains(" offset=0x0 "))
        .count();
  }

  @Test
  void after_a_warmup_no_host_reads_the_device_until_a_file_changes() throws IOException {
    Cluster cluster = SharedCluster.get();
    Shell.bash(
        local,
        "mkdir data; head -c 9000000 /dev/urandom > data/large; for i in $(seq 20); do head -c 30000 /dev/urandom > data/$i; done");
    try (NbdServer volume =
            NbdServer.nbdkitOnSocket(
                local, "--filter=log", "memory", "1G", "logfile=" + local.resolve("requests"));
        Memcached memcached = Memcached.start("-m", "64")) {
      cluster.createOnVolumes(NAME, volume.uri());
      Mount warm = cluster.unmounted(NAME);
      Mount other = cluster.unmounted(NAME, "cache_size=0");
      Mount.mountAll(warm, other);
      Shell.run("cp", "-r", local.resolve("data"), other.root()).ok();
      assertThat(Shell.run(Checkout.CURVEFS, "warmup", other.path("data")).err())
          .contains("cache_dir=", "cachecluster bind");

      cluster.cacheCluster("add", NAME, memcached.address()).ok();
      cluster.cacheCluster("bind", NAME, "--fs", NAME).ok();
      Shell.run(Checkout.CURVEFS, "warmup", warm.path("data")).ok();
      long reads = deviceReads();
      assertThat(reads).isGreaterThan(20);
      other.dropCaches();
      assertThatAllHaveTheLocalData(warm, other);
      assertThat(deviceReads()).isEqualTo(reads);
      assertThat(warm.counted("curvefs.cache.hits{tier=disk}")).isGreaterThan(20);
      assertThat(other.counted("curvefs.cache.hits{tier=memcached}")).isGreaterThan(20);

      Shell.bash(local, CHANGES);
      Shell.bash(other.root(), CHANGES);
      assertThatAllHaveTheLocalData(warm, other);
      Mount.unmountAll(warm, other);
      cluster.fs("delete", NAME, "--yes").ok();
    }
  }

  @Test
  @Tag("long")
  void no_tier_serves_overwritten_data_after_a_restore_or_a_rebuild() throws IOException {
    try (Cluster cluster = new Cluster(1, List.of("--groups", "1"));
        Memcached memcached = Memcached.start("-m", "64")) {
      cluster.createFileSystem(Storage.VOLUME, NAME);
      cluster.cacheCluster("add", NAME, memcached.address()).ok();
      cluster.cacheCluster("bind", NAME, "--fs", NAME).ok();
      Mount pinned = cluster.unmounted(NAME, "nomemcached");
      Mount shared = cluster.unmounted(NAME, "cache_size=0");
      Mount writer = cluster.unmounted(NAME, "cache_size=0", "nomemcached");
      Mount.mountAll(pinned, shared, writer);
      Shell.bash(writer.root(), "head -c 9000000 /dev/urandom > db; sync db");
      Path data = cluster.dataDirectory(1);
      Path backup = local.resolve("backup");
      cluster.run(List.of("backup", backup.toString())).ok();

      for (String event : List.of("restore", "second restore", "rebuild")) {
        Shell.run(Checkout.CURVEFS, "warmup", "--pin", pinned.path("db")).ok();
        Shell.run(Checkout.CURVEFS, "warmup", "--storage", "memcached", shared.path("db")).ok();
        assertThatReadsHit(pinned, "disk", writer);
        assertThatReadsHit(shared, "memcached", writer);
        if (event.equals("rebuild")) { // the survivor misses the overwrite
          cluster.metaserver(1).kill();
          Shell.run("cp", "-a", data, local.resolve("survivor")).ok();
          cluster.startMetaserver(1);
        }
        Shell.bash(writer.root(), "dd if=/dev/urandom of=db bs=1M count=8 conv=notrunc,fsync");
        String overwritten = Shell.bash(writer.root(), "md5sum db");

        long sessions = sessions(pinned) + sessions(shared) + sessions(writer);
        cluster.metaserver(1).kill();
        Files.move(data, local.resolve("lost before the " + event));
        if (event.equals("rebuild")) {
          Shell.run("mv", local.resolve("survivor"), data).ok();
          Shell.run(Checkout.CURVEFS, "cluster", "rebuild", "--data-dir", data, "--yes").ok();
        } else {
          Shell.run(Checkout.CURVEFS, "restore", backup, "--data-dir", data).ok();
        }
        cluster.startMetaserver(1);
        Await.until(
            "new sessions",
            Duration.ofMinutes(1),
            () -> sessions(pinned) + sessions(shared) + sessions(writer) >= sessions + 3);

        List<Mount> mounts = List.of(writer, pinned, shared);
        if (!event.equals("rebuild")) { // the file no longer has the data of the backup
          for (Mount mount : mounts) {
            assertThat(Shell.tryBash(mount.root(), "md5sum db").err())
                .as(event)
                .contains("Input/output error");
          }
        }
        cluster.run(List.of("fsck", NAME, "--accept-reused")).ok();
        for (Mount mount : mounts) {
          assertThat(Shell.bash(mount.root(), "md5sum db")).as(event).isEqualTo(overwritten);
        }
      }
    }
  }

  private static long sessions(Mount mount) {
    return mount.log().lines().filter(line -> line.matches(".*session \\d+ of file.*")).count();
  }

  /** Also leaves the file in the mount's memory and in the kernel's page cache. */
  private static void assertThatReadsHit(Mount mount, String tier, Mount uncached)
      throws IOException {
    String hits = "curvefs.cache.hits{tier=" + tier + "}";
    MountControlClient.containing(mount.root()).dropMemory();
    double before = mount.counted(hits);
    Shell.bash(mount.root(), "dd if=db of=/dev/null bs=1M iflag=direct");
    assertThat(Shell.bash(mount.root(), "md5sum db"))
        .isEqualTo(Shell.bash(uncached.root(), "md5sum db"));
    assertThat(mount.counted(hits)).isGreaterThan(before);
  }

  private void assertThatAllHaveTheLocalData(Mount... mounts) {
    for (Mount mount : mounts) {
      assertThat(Shell.bash(mount.root(), EPOCH)).isEqualTo(Shell.bash(local, EPOCH));
    }
  }
}
