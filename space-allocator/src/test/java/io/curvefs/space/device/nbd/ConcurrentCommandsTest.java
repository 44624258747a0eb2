package io.curvefs.space.device.nbd;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.space.device.BlockDevice;
import io.curvefs.space.device.DeviceOptions;
import io.curvefs.space.device.open.BlockDeviceFactory;
import io.curvefs.space.device.testing.Blocks;
import io.curvefs.space.device.testing.NbdServer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

@Tag("packages")
class ConcurrentCommandsTest {
  @TempDir Path directory;

  @Test
  void reads_of_many_threads_are_under_way_together_on_one_connection() throws Exception {
    int threads = 16;
    ExecutorService executor = Executors.newFixedThreadPool(threads);
    // The server answers no read until all have arrived.
    Path arrived = Files.createDirectory(directory.resolve("arrived"));
    String pread =
        "pread=cd %s; touch $4; while [ -e $4 ] && [ $(ls | wc -l) -lt %d ]; do sleep 0.1; done; head -c $3 /dev/zero"
            .formatted(arrived, threads);
    try (NbdServer server =
            NbdServer.nbdkitOnSocket(
                directory,
                "--threads=" + threads,
                "eval",
                "thread_model=echo parallel",
                "get_size=echo 64M",
                "pwrite=cat > /dev/null",
                "flush=exit 0",
                pread);
        BlockDevice device =
            BlockDeviceFactory.open(
                server.uri(),
                DeviceOptions.DEFAULT.withTimeout(Duration.ofMinutes(10)).withConnectionsMax(1))) {
      List<Future<?>> reads = new ArrayList<>();
      for (int i = 0; i < threads; i++) {
        long offset = i * 4096L;
        reads.add(executor.submit(() -> Blocks.read(device, offset, 4096)));
      }
      for (Future<?> read : reads) {
        read.get(60, TimeUnit.SECONDS);
      }
      assertThat(arrived.toFile().list()).hasSize(threads);
    } finally {
      executor.shutdownNow();
    }
  }
}
