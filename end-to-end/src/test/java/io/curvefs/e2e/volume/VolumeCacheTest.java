package io.curvefs.e2e.volume;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Memcached;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.space.device.testing.NbdServer;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** The caches of a file system on an NBD volume, whose server logs each read. */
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

  private void assertThatAllHaveTheLocalData(Mount... mounts) {
    for (Mount mount : mounts) {
      assertThat(Shell.bash(mount.root(), EPOCH)).isEqualTo(Shell.bash(local, EPOCH));
    }
  }
}
