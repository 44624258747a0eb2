package io.curvefs.client.file.volume;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.runtime.time.Scheduler;
import io.curvefs.space.BlockRange;
import io.curvefs.space.VolumeLayout;
import io.curvefs.space.device.BlockDevice;
import io.curvefs.space.device.LostWritesException;
import io.curvefs.space.device.fault.FaultyDevice;
import io.curvefs.space.device.fault.RecordingDevice;
import io.curvefs.space.device.testing.MemoryDevice;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.ConcurrentLinkedDeque;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(
    value = 120,
    threadMode = Timeout.ThreadMode.SEPARATE_THREAD) // who waits for a lock is not interrupted
class VolumeDevicesTest {
  private static final int MIB = 1 << 20;

  @Test
  void a_volume_that_cannot_be_reached_keeps_no_flush_of_others_waiting() throws Exception {
    CountDownLatch tried = new CountDownLatch(1);
    CountDownLatch reached = new CountDownLatch(1);
    VolumeDevices devices =
        new VolumeDevices(
            number -> {
              if (number == 2) {
                tried.countDown();
                await(reached);
              }
              return new MemoryDevice(1 << 20);
            },
            new VolumeMeters(),
            Scheduler.SYSTEM);
    VolumeDevices.UnflushedVolumes written = new VolumeDevices.UnflushedVolumes();
    written.add(devices, new BlockRange(FakeVolumeMeta.VOLUME | 1, 1));
    Thread opens = new Thread(() -> open(devices));
    opens.setDaemon(true);
    opens.start();
    tried.await();
    devices.flush(written);
    reached.countDown();
    opens.join();
    devices.close();
  }

  @Test
  void a_volume_that_is_not_reached_is_tried_once_by_who_needs_room_and_counts_when_it_is_open()
      throws IOException {
    List<Integer> tried = new CopyOnWriteArrayList<>();
    AtomicBoolean there = new AtomicBoolean();
    VolumeDevices devices =
        new VolumeDevices(
            number -> {
              tried.add(number);
              if (number == 2 && !there.get()) {
                throw new IOException("no such device");
              }
              return new MemoryDevice(1 << 20);
            },
            new VolumeMeters(),
            Scheduler.SYSTEM);
    devices.openUntried(List.of(1, 2), Duration.ofDays(1));
    devices.openUntried(List.of(1, 2), Duration.ofDays(1));
    assertThat(tried).containsExactlyInAnyOrder(1, 2);
    assertThat(devices.reachableVolumes()).containsExactly(1);
    there.set(true);
    devices.open(2);
    assertThat(devices.reachableVolumes()).containsExactlyInAnyOrder(1, 2);
    devices.close();
  }

  @Test
  void who_needs_room_waits_once_and_not_for_long_for_a_volume_that_does_not_answer() {
    CountDownLatch answers = new CountDownLatch(1);
    VolumeDevices devices =
        new VolumeDevices(
            number -> {
              await(answers);
              return new MemoryDevice(1 << 20);
            },
            new VolumeMeters(),
            Scheduler.SYSTEM);
    devices.openUntried(List.of(2), Duration.ofMillis(1));
    devices.openUntried(List.of(2), Duration.ofDays(1));
    assertThat(devices.reachableVolumes()).isEmpty();
    answers.countDown();
    while (devices.reachableVolumes().isEmpty()) {
      LockSupport.parkNanos(1_000_000);
    }
    devices.close();
  }

  @Test
  void a_long_stream_is_flushed_as_it_goes_and_who_flushes_at_its_end_hears_if_that_failed()
      throws IOException {
    FaultyDevice faults = new FaultyDevice(new MemoryDevice(4 << 20));
    RecordingDevice device = new RecordingDevice(faults);
    VolumeDevices devices =
        new VolumeDevices(number -> device, new VolumeMeters(), Scheduler.SYSTEM);
    VolumeDevices.UnflushedVolumes written = new VolumeDevices.UnflushedVolumes();

    write(devices, written, VolumeDevices.UNFLUSHED_BYTES_MAX);
    assertThat(device.flushes()).isZero();
    write(devices, written, MIB);
    awaitFlushes(device, 1);
    devices.flush(written);

    faults.failAll(FaultyDevice.Operation.FLUSH);
    write(devices, written, VolumeDevices.UNFLUSHED_BYTES_MAX + MIB);
    awaitFlushes(device, 3);
    while (device.epoch() == 0) {
      LockSupport.parkNanos(1_000_000);
    }
    faults.heal();
    assertThatThrownBy(() -> devices.flush(written)).isInstanceOf(LostWritesException.class);
    devices.close();
  }

  @Test
  void a_volume_that_is_another_device_by_now_is_opened_anew_and_has_lost_what_was_not_flushed()
      throws Exception {
    FaultyDevice takenAway = new FaultyDevice(new MemoryDevice(4 << 20));
    MemoryDevice putBack = new MemoryDevice(4 << 20);
    Deque<BlockDevice> present = new ConcurrentLinkedDeque<>(List.of(takenAway, putBack));
    VolumeDevices devices =
        new VolumeDevices(number -> present.remove(), new VolumeMeters(), Scheduler.SYSTEM);
    VolumeDevices.UnflushedVolumes before = new VolumeDevices.UnflushedVolumes();
    write(devices, before, MIB);

    takenAway.failAll(FaultyDevice.Operation.READ);
    takenAway.failAll(FaultyDevice.Operation.WRITE);
    while (putBack.allocatedBlocks() == 0) {
      try {
        write(devices, new VolumeDevices.UnflushedVolumes(), MIB);
      } catch (IOException e) {
        TimeUnit.MILLISECONDS.sleep(1);
      }
    }
    assertThatThrownBy(() -> devices.flush(before)).isInstanceOf(LostWritesException.class);
    VolumeDevices.UnflushedVolumes after = new VolumeDevices.UnflushedVolumes();
    write(devices, after, MIB);
    devices.flush(after);

    devices.close();
  }

  @Test
  void a_volume_that_answers_where_it_was_is_kept_although_a_write_failed() throws Exception {
    FaultyDevice device = new FaultyDevice(new MemoryDevice(4 << 20, "one"));
    CountDownLatch looked = new CountDownLatch(1);
    Deque<BlockDevice> present =
        new ConcurrentLinkedDeque<>(List.of(device, new MemoryDevice(4 << 20, "one")));
    VolumeDevices devices =
        new VolumeDevices(
            number -> {
              BlockDevice next = present.remove();
              if (present.isEmpty()) {
                looked.countDown();
              }
              return next;
            },
            new VolumeMeters(),
            Scheduler.SYSTEM);
    VolumeDevices.UnflushedVolumes written = new VolumeDevices.UnflushedVolumes();
    write(devices, written, MIB);
    device.failNth(FaultyDevice.Operation.WRITE, 1);
    assertThatThrownBy(() -> write(devices, written, MIB)).isInstanceOf(IOException.class);
    looked.await();
    devices.flush(written);
    devices.close();
  }

  @Test
  @Tag("extended")
  void a_volume_counts_as_failed_from_an_error_until_it_has_answered_a_probe() throws Exception {
    FaultyDevice device = new FaultyDevice(new MemoryDevice(4 << 20, "one"));
    Deque<BlockDevice> present = new ConcurrentLinkedDeque<>(List.of(device));
    Semaphore answers = new Semaphore(0);
    VolumeDevices.DeviceOpener opener =
        number -> {
          if (present.isEmpty()) {
            answers.acquireUninterruptibly();
            return new MemoryDevice(4 << 20, "one");
          }
          return present.remove();
        };
    try (VolumeDevices devices = new VolumeDevices(opener, new VolumeMeters(), Scheduler.SYSTEM)) {
      device.failNth(FaultyDevice.Operation.WRITE, 1);
      assertThatThrownBy(() -> write(devices, new VolumeDevices.UnflushedVolumes(), MIB))
          .isInstanceOf(IOException.class);
      assertThat(devices.failedVolumes()).containsExactly(1);

      answers.release();
      while (!devices.failedVolumes().isEmpty()) {
        LockSupport.parkNanos(10_000_000);
      }
    }
  }

  private static void write(
      VolumeDevices devices, VolumeDevices.UnflushedVolumes written, long bytes)
      throws IOException {
    BlockRange range = new BlockRange(FakeVolumeMeta.VOLUME | 1, MIB / VolumeLayout.BLOCK_BYTES);
    ByteBuffer content = ByteBuffer.allocateDirect(MIB);
    for (long done = 0; done < bytes; done += MIB) {
      written.add(devices, range);
      devices.write(range, content, copy -> {});
    }
  }

  private static void awaitFlushes(RecordingDevice device, int count) {
    while (device.flushes() < count) {
      LockSupport.parkNanos(1_000_000);
    }
  }

  private static void open(VolumeDevices devices) {
    try {
      devices.open(2);
    } catch (IOException e) {
      throw new IllegalStateException(e);
    }
  }

  private static void await(CountDownLatch latch) throws IOException {
    try {
      latch.await();
    } catch (InterruptedException e) {
      throw new IOException(e);
    }
  }
}
