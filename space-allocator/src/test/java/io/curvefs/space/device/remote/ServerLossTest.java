package io.curvefs.space.device.remote;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assertions.assertTimeoutPreemptively;

import io.curvefs.space.device.BlockDevice;
import io.curvefs.space.device.DeviceOptions;
import io.curvefs.space.device.DeviceTimeoutException;
import io.curvefs.space.device.LostWritesException;
import io.curvefs.space.device.open.BlockDeviceFactory;
import io.curvefs.space.device.testing.Blocks;
import io.curvefs.space.device.testing.NbdServer;
import io.curvefs.space.device.testing.SparseFile;
import io.curvefs.space.device.testing.TgtServer;
import io.curvefs.space.device.testing.VolumeServer;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Servers that die, come back, fall silent, grow. */
@Tag("extended")
@Tag("packages")
class ServerLossTest {
  private static final long BYTES = 64 << 20;
  private static final int BLOCK = BlockDevice.BLOCK_BYTES;

  @Test
  void a_command_that_cannot_be_sent_is_retried_without_waiting_for_a_timeout(
      @TempDir Path directory) throws IOException {
    DeviceOptions patient = DeviceOptions.DEFAULT.withTimeout(Duration.ofMinutes(10));
    try (NbdServer server = NbdServer.nbdkitOnSocket(directory, "memory", "64M");
        BlockDevice device = BlockDeviceFactory.open(server.uri(), patient)) {
      server.restart(); // on a Unix socket, the very next send fails
      ByteBuffer content = Blocks.random(BLOCK, 1);
      assertTimeoutPreemptively(Duration.ofSeconds(20), () -> device.write(content, 0));
      assertThat(Blocks.read(device, 0, BLOCK)).isEqualTo(content);
    }
  }

  abstract static class OverServer {
    @TempDir Path directory;

    private final ExecutorService threads = Executors.newCachedThreadPool();
    VolumeServer server;
    private BlockDevice device;

    /** Starts a server over the image, which is the same after a restart. */
    abstract VolumeServer start(Path image) throws IOException;

    /** Has the server notice that the image has grown. */
    abstract void notice() throws IOException;

    /** Has the server answer that was suspended. */
    void comeBack() throws IOException {
      server.process().resume();
    }

    private BlockDevice open(Duration timeout) throws IOException {
      return open(DeviceOptions.DEFAULT.withTimeout(timeout));
    }

    private BlockDevice open(DeviceOptions options) throws IOException {
      Path image = SparseFile.withSize(directory.resolve("image"), BYTES);
      server = start(image);
      device = BlockDeviceFactory.open(server.uri(), options);
      return device;
    }

    @AfterEach
    void end() {
      threads.shutdownNow();
      if (device != null) {
        device.close();
      }
      server.close();
    }

    @Test
    void a_killed_server_that_comes_back_is_found_again() throws Exception {
      open(Duration.ofSeconds(20));
      ByteBuffer content = Blocks.random(64 * BLOCK, 1);
      device.write(content, 0);
      device.flush();
      server.restart();
      assertThat(Blocks.read(device, 0, 64 * BLOCK)).isEqualTo(content);
      device.write(content, 1 << 20);
      device.flush();
      assertThat(device.epoch()).isZero();
    }

    @Test
    void an_operation_waits_for_a_server_that_is_away() throws Exception {
      open(Duration.ofSeconds(20));
      server.process().kill();
      Future<?> read = threads.submit(() -> Blocks.read(device, 0, BLOCK));
      Future<?> write =
          threads.submit(
              () -> {
                device.write(Blocks.random(BLOCK, 2), BLOCK);
                return null;
              });
      assertThat(read.isDone() || write.isDone()).isFalse();
      server.restart();
      read.get(60, TimeUnit.SECONDS);
      write.get(60, TimeUnit.SECONDS);
      assertThat(Blocks.read(device, BLOCK, BLOCK)).isEqualTo(Blocks.random(BLOCK, 2));
    }

    @Test
    void writes_that_were_not_flushed_when_the_server_died_are_reported_once() throws Exception {
      open(Duration.ofSeconds(20));
      long epoch = device.epoch();
      device.write(Blocks.random(BLOCK, 3), 0);
      server.restart();
      assertThatThrownBy(device::flush).hasRootCauseInstanceOf(LostWritesException.class);
      assertThatThrownBy(() -> device.flushSince(epoch)).isInstanceOf(LostWritesException.class);
      device.write(Blocks.random(BLOCK, 3), 0);
      device.flushSince(device.epoch());
    }

    @Test
    void writers_at_work_while_the_server_dies_lose_nothing_that_they_flushed() throws Exception {
      open(Duration.ofSeconds(20));
      AtomicBoolean stop = new AtomicBoolean();
      AtomicLong written = new AtomicLong();
      List<Future<?>> writers = new ArrayList<>();
      for (int i = 0; i < 8; i++) {
        long own = i;
        writers.add(
            threads.submit(
                () -> {
                  for (long round = 0; !stop.get(); round++) {
                    long epoch = device.epoch();
                    ByteBuffer content = Blocks.random(16 * BLOCK, own << 32 | round);
                    device.write(content, own * 16 * BLOCK);
                    try {
                      device.flushSince(epoch);
                    } catch (IOException e) {
                      continue; // again, as the contract says
                    }
                    assertThat(Blocks.read(device, own * 16 * BLOCK, 16 * BLOCK))
                        .isEqualTo(content);
                    written.incrementAndGet();
                  }
                  return null;
                }));
      }
      for (int i = 1; i <= 3; i++) {
        long enough = written.get() + 20;
        while (written.get() < enough && writers.stream().noneMatch(Future::isDone)) {
          LockSupport.parkNanos(1_000_000);
        }
        server.restart();
      }
      stop.set(true);
      for (Future<?> writer : writers) {
        writer.get(60, TimeUnit.SECONDS);
      }
    }

    @Test
    void a_server_that_stays_away_fails_each_operation_within_the_bound() throws Exception {
      open(Duration.ofSeconds(4));
      server.process().kill();
      long begin = System.nanoTime();
      assertThatThrownBy(() -> Blocks.read(device, 0, BLOCK))
          .isInstanceOf(DeviceTimeoutException.class)
          .hasMessageContainingAll(device.name(), "Check that");
      assertThatThrownBy(device::flush).isInstanceOf(IOException.class);
      assertThat(System.nanoTime() - begin).isLessThan(TimeUnit.SECONDS.toNanos(30));
      assertThat(device.epoch()).as("a flush failed").isOne();
    }

    @Test
    void a_server_that_falls_silent_fails_operations_within_the_bound_and_can_come_back()
        throws Exception {
      open(Duration.ofSeconds(4));
      ByteBuffer content = Blocks.random(BLOCK, 4);
      device.write(content, 0);
      device.flush();
      server.process().suspend();
      long begin = System.nanoTime();
      List<Future<?>> readers = new ArrayList<>();
      for (int i = 0; i < 8; i++) {
        readers.add(threads.submit(() -> Blocks.read(device, 0, BLOCK)));
      }
      for (Future<?> reader : readers) {
        assertThatThrownBy(() -> reader.get(60, TimeUnit.SECONDS))
            .hasCauseInstanceOf(DeviceTimeoutException.class);
      }
      assertThat(System.nanoTime() - begin).isLessThan(TimeUnit.SECONDS.toNanos(30));
      comeBack();
      assertThat(Blocks.read(device, 0, BLOCK)).isEqualTo(content);
    }

    /** A write that the server does not take before this host has slept past its bound. */
    private void writeAndSleep(ByteBuffer content, Work before, Work afterwards) throws Exception {
      AtomicLong leaseNanos = new AtomicLong();
      Semaphore looked = new Semaphore(0);
      Duration timeout = Duration.ofSeconds(60);
      open(
          DeviceOptions.DEFAULT
              .withTimeout(timeout)
              .withLeaseClock(
                  () -> {
                    looked.release();
                    return leaseNanos.get();
                  }));
      ByteBuffer old = Blocks.random(content.remaining(), 7);
      device.write(old, 0);
      device.flush();
      before.run();
      looked.drainPermits();
      Future<?> write =
          threads.submit(
              () -> {
                device.write(content, 0);
                return null;
              });
      looked.acquire(); // its time is running
      assertThatThrownBy(() -> write.get(100, TimeUnit.MILLISECONDS)).as("waits for the server");
      leaseNanos.set(timeout.toNanos() + 1);
      afterwards.run();
      assertThatThrownBy(() -> write.get(60, TimeUnit.SECONDS))
          .hasCauseInstanceOf(DeviceTimeoutException.class);
      assertThat(Blocks.read(device, 0, old.remaining())).isEqualTo(old);
    }

    private interface Work {
      void run() throws IOException;
    }

    @Test
    void a_write_is_not_repeated_after_this_host_has_slept() throws Exception {
      writeAndSleep(Blocks.random(BLOCK, 8), () -> server.process().kill(), () -> server.restart());
    }

    @Test
    void a_write_under_way_does_not_go_on_after_this_host_has_slept() throws Exception {
      writeAndSleep(
          Blocks.random(2048 * BLOCK, 9), // more than sockets hold
          () -> server.process().suspend(),
          () -> server.process().resume());
    }

    @Test
    void it_sees_that_the_device_has_grown() throws Exception {
      open(Duration.ofSeconds(20));
      device.write(Blocks.random(BLOCK, 5), 0);
      device.flush();
      SparseFile.withSize(directory.resolve("image"), 2 * BYTES);
      notice();
      assertThat(device.refreshSize()).isEqualTo(2 * BYTES);
      device.write(Blocks.random(BLOCK, 6), 2 * BYTES - BLOCK);
      assertThat(Blocks.read(device, 2 * BYTES - BLOCK, BLOCK)).isEqualTo(Blocks.random(BLOCK, 6));
      assertThat(Blocks.read(device, 0, BLOCK)).isEqualTo(Blocks.random(BLOCK, 5));
    }
  }

  @Nested
  class NbdTest extends OverServer {
    @Override
    VolumeServer start(Path image) throws IOException {
      return NbdServer.nbdkitOnPort(directory, "file", image.toString());
    }

    /** nbdkit 1.32 aborts when several of its late answers find their connection closed. */
    @Override
    void comeBack() throws IOException {
      server.restart();
    }

    /** nbdkit looks at the file for each connection. */
    @Override
    void notice() {}
  }

  @Nested
  @Tag("root")
  class IscsiTest extends OverServer {
    @Override
    VolumeServer start(Path image) throws IOException {
      return new TgtServer(directory, image);
    }

    @Override
    void notice() throws IOException {
      server.restart();
    }
  }
}
