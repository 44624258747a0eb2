package io.curvefs.client.file.volume;

import static io.curvefs.client.file.volume.VolumeFixture.INODE;
import static io.curvefs.client.file.volume.VolumeFixture.filled;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.BlockExtent;
import io.curvefs.proto.ChunkBlocks;
import io.curvefs.proto.CommitBlocks;
import io.curvefs.space.BlockRange;
import io.curvefs.space.device.BlockDevice;
import io.curvefs.space.device.DeviceTimeoutException;
import io.curvefs.space.device.fault.FaultyDevice.Operation;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Future;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

/** What lost sessions and failing devices may not do to a file on a volume. */
@Timeout(120)
class VolumeFailuresTest {
  private final HeldBuffers held = new HeldBuffers();
  private final VolumeFixture on = new VolumeFixture(held::wrap);

  @AfterEach
  void end() {
    on.close();
  }

  // ---- lost sessions ----

  @Test
  void bytes_outlast_a_lease_that_is_in_doubt() throws IOException {
    on.write(0, filled(100_000, 1));
    on.meta.silent = true;
    on.flushFails();
    on.meta.silent = false;
    on.file.flush();
    assertThat(on.read(on.open(), 0, 200_000)).isEqualTo(filled(100_000, 1));
  }

  /** Until the latch is counted down. */
  private CountDownLatch allThreadsAreBusy() {
    CountDownLatch free = new CountDownLatch(1);
    AtomicInteger busy = new AtomicInteger();
    for (int i = 0; i < 8; i++) {
      on.transfers.submit(
          () -> {
            busy.incrementAndGet();
            return free.await(1, TimeUnit.MINUTES);
          });
    }
    on.await(() -> busy.get() == 8);
    return free;
  }

  private CountDownLatch outage() {
    CountDownLatch end = new CountDownLatch(1);
    on.meta.answer = end;
    on.meta.silent = true;
    return end;
  }

  @Test
  void bytes_outlast_a_lease_that_comes_in_doubt_while_the_device_is_slow() throws Exception {
    on.write(0, filled(6 << 20, 1));
    on.faults.hold(Operation.WRITE);
    Future<?> flush = on.background.submit(() -> flush(on.file));
    on.await(() -> on.faults.held(Operation.WRITE) == 4);
    CountDownLatch end = outage();
    on.faults.release(Operation.WRITE);
    on.await(() -> on.meta.waiting.get() == 1);
    on.meta.silent = false;
    end.countDown();
    flush.get();
    assertThat(on.read(on.open(), 0, 7 << 20)).isEqualTo(filled(6 << 20, 1));
  }

  @Test
  void bytes_outlast_a_lease_that_comes_in_doubt_while_they_queue_for_a_thread() throws Exception {
    CountDownLatch free = allThreadsAreBusy();
    on.write(0, filled(100_000, 1));
    Future<?> flush = on.background.submit(() -> flush(on.file));
    on.await(() -> !((ThreadPoolExecutor) on.transfers).getQueue().isEmpty());
    CountDownLatch end = outage();
    free.countDown();
    on.await(() -> on.meta.waiting.get() == 1);
    on.meta.silent = false;
    end.countDown();
    flush.get();
    assertThat(on.read(on.open(), 0, 200_000)).isEqualTo(filled(100_000, 1));
  }

  private static @Nullable Void flush(VolumeFile file) throws IOException {
    file.flush();
    return null;
  }

  @Test
  void all_who_flush_in_an_outage_wait_at_the_same_time() throws Exception {
    on.write(0, filled(100_000, 1));
    CountDownLatch end = outage();
    List<Future<?>> flushes = new ArrayList<>();
    for (int i = 0; i < 4; i++) {
      flushes.add(on.background.submit(() -> flush(on.file)));
    }
    on.await(() -> on.meta.waiting.get() == 4);
    end.countDown();
    for (Future<?> flush : flushes) {
      assertThatThrownBy(flush::get).hasRootCauseInstanceOf(ErrorCodeException.class);
    }
    on.meta.silent = false;
    on.file.flush();
    assertThat(on.read(on.open(), 0, 200_000)).isEqualTo(filled(100_000, 1));
  }

  @Test
  void what_was_lost_at_close_does_not_overtake_what_is_written_next() throws IOException {
    on.write(0, filled(100_000, 1));
    CountDownLatch end = outage();
    on.file.writes.flushOlderThan(Duration.ZERO);
    closeAndWriteAnew(end);
  }

  @Test
  void what_was_lost_at_close_is_not_committed_when_it_was_on_its_blocks() throws IOException {
    on.write(0, filled(100_000, 1));
    on.faults.hold(Operation.WRITE);
    on.file.writes.flushOlderThan(Duration.ZERO);
    on.await(() -> on.faults.held(Operation.WRITE) == 1);
    CountDownLatch end = outage();
    on.faults.release(Operation.WRITE);
    closeAndWriteAnew(end);
  }

  private void closeAndWriteAnew(CountDownLatch end) throws IOException {
    on.await(() -> on.meta.waiting.get() == 1);
    on.file.close();
    on.meta.silent = false;
    VolumeFile next = on.open();
    next.write(0, ByteBuffer.wrap(filled(50_000, 2)));
    next.flush();
    end.countDown();
    on.await(() -> on.meta.waiting.get() == 0 && !on.file.isDirty());
    assertThat(on.read(on.open(), 0, 200_000)).isEqualTo(filled(50_000, 2));
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void a_program_that_was_killed_in_a_partition_changes_only_an_unchanged_file(boolean isChanged)
      throws IOException {
    on.file.setWriters(hasLostSession -> hasLostSession);
    on.write(0, filled(10, 1));
    on.file.flush();
    on.write(0, filled(100_000, 1));
    on.meta.loseSession();
    if (isChanged) {
      VolumeFile successor = on.open();
      successor.write(0, ByteBuffer.wrap(filled(50_000, 2)));
      successor.flush();
      on.flushFails();
    } else {
      on.file.flush();
    }
    assertThat(on.read(on.open(), 0, 200_000))
        .isEqualTo(isChanged ? filled(50_000, 2) : filled(100_000, 1));
  }

  @Test
  void bytes_that_are_on_no_block_yet_outlast_their_session() throws IOException {
    on.write(0, filled(100_000, 1));
    on.meta.loseSession();
    on.file.flush();
    assertThat(on.read(on.open(), 0, 200_000)).isEqualTo(filled(100_000, 1));
  }

  @Test
  void bytes_on_reserved_blocks_of_a_lost_session_are_written_again_elsewhere() throws Exception {
    byte[] expected = filled(8 << 20, 1);
    on.write(0, expected); // is sent without a flush
    on.await(() -> !on.file.writes.uncommitted().isEmpty());
    BlockRange lost = on.file.writes.uncommitted().get(0).range();
    on.meta.loseSession();
    on.advance(Duration.ofMinutes(5));
    on.devices.write(
        lost.part(0, 2), ByteBuffer.allocateDirect(8192), isAnswered -> {}); // by their next owner
    on.device.forget();

    assertThat(on.read(on.file, 0, 8192)).isEqualTo(filled(8192, 1));
    on.write(0, filled(100, 2));
    on.file.flush();

    Arrays.fill(expected, 0, 100, (byte) 2);
    on.assertHolds(expected);
    assertThat(on.device.writes())
        .allMatch(written -> written.offset() >= lost.deviceOffset() + lost.bytes());
    assertThat(on.file.failures()).isZero();
  }

  @Test
  void bytes_outlast_a_session_that_expires_during_their_commit() throws IOException {
    on.write(0, filled(100_000, 1));
    on.meta.beforeChange =
        () -> {
          on.meta.beforeChange = () -> {};
          on.meta.loseSession();
        };
    on.file.flush();
    on.assertHolds(filled(100_000, 1));
  }

  @Test
  void a_file_larger_than_the_write_buffer_is_committed_to_make_room() throws IOException {
    for (int i = 0; i < 100; i++) {
      on.write((long) i << 20, filled(1 << 20, i));
    }
    on.file.flush();
    assertThat(Collections.frequency(on.meta.takeRequests(), "COMMIT")).isBetween(3, 8);
    assertThat(on.read(on.open(), 60 << 20, 1 << 20)).isEqualTo(filled(1 << 20, 60));
  }

  // ---- commits without an answer ----

  private void commitWithoutAnswer() throws IOException {
    on.write(0, filled(8192, 1));
    on.meta.losesAnswers = true;
    on.flushFails();
    on.meta.losesAnswers = false;
  }

  @Test
  void what_a_commit_without_an_answer_has_applied_is_not_written_again() throws IOException {
    commitWithoutAnswer();
    assertThat(on.file.isDirty()).isTrue();
    on.device.forget();
    on.file.flush();
    assertThat(on.device.writes()).isEmpty();
    assertThat(on.file.failures()).isZero();
    on.assertHolds(filled(8192, 1));
  }

  @Test
  void the_retry_of_a_commit_does_not_overwrite_newer_data() throws IOException {
    commitWithoutAnswer();
    VolumeFile elsewhere = on.open();
    elsewhere.write(0, ByteBuffer.wrap(filled(8192, 2)));
    elsewhere.flush();
    on.flushFails();
    assertThat(on.file.failures()).isEqualTo(1);
    on.assertHolds(filled(8192, 2));
  }

  /** Of three blocks, behind which the file ends. Meanwhile others may do something. */
  private Future<?> overwriteAfterLongInTheQueue(Runnable meanwhile) throws Exception {
    on.write(0, filled(12_000, 1));
    on.file.flush();
    on.device.forget();
    CountDownLatch free = allThreadsAreBusy();
    on.write(0, filled(12_000, 2));
    Future<?> flush = on.background.submit(() -> flush(on.file));
    on.await(() -> !((ThreadPoolExecutor) on.transfers).getQueue().isEmpty());
    meanwhile.run();
    on.advance(VolumeFixture.QUARANTINE.dividedBy(4));
    free.countDown();
    return flush;
  }

  @Test
  void a_write_that_a_device_kept_waiting_is_carried_out_once_the_blocks_are_known_to_be_there()
      throws Exception {
    overwriteAfterLongInTheQueue(on.meta::takeRequests).get();
    assertThat(on.meta.takeRequests()).containsExactly("CHUNKS", "COMMIT");
    on.assertHolds(filled(12_000, 2));
  }

  @Test
  void a_write_that_a_device_kept_waiting_spares_blocks_that_another_mount_has_freed()
      throws Exception {
    Future<?> flush = overwriteAfterLongInTheQueue(() -> on.meta.truncate(INODE, 0));
    assertThatThrownBy(flush::get).hasRootCauseInstanceOf(ErrorCodeException.class);
    assertThat(on.device.writes()).as("to what may be another file's").isEmpty();
  }

  /**
   * What another mount does before it makes the file longer: without a thread, for all are busy.
   */
  private void putCopyInPlaceOfLastBlock() {
    try {
      VolumeMetadataClient.BlockGrant copy = on.meta.reserve(INODE, "default", 1, 1, 0, 0);
      BlockRange place = copy.ranges().get(0);
      on.devices.write(place, ByteBuffer.allocateDirect(4096), isAnswered -> {});
      BlockExtent extent =
          BlockExtent.newBuilder().setChunkBlock(2).setCount(1).setAddress(place.address()).build();
      on.meta.commit(
          CommitBlocks.newBuilder()
              .setInode(INODE.value())
              .addChunks(ChunkBlocks.newBuilder().addBlocks(extent)),
          copy.session());
    } catch (IOException e) {
      throw new AssertionError(e);
    }
  }

  @Test
  void a_write_that_a_device_kept_waiting_goes_where_another_mount_has_put_the_last_block()
      throws Exception {
    overwriteAfterLongInTheQueue(this::putCopyInPlaceOfLastBlock).get();
    on.assertHolds(filled(12_000, 2));
  }

  /** Another mount makes the file 100 bytes longer within its last block: without a thread, too. */
  private void appendInPlace(int length) {
    try {
      int end = length / 4096;
      BlockRange last = on.meta.blocksOf(INODE).get(0).part(end, end + 1).range();
      ByteBuffer block = ByteBuffer.allocateDirect(4096);
      on.faults.read(block, last.deviceOffset());
      block.clear();
      block.put(length % 4096, filled(100, 3));
      on.devices.write(last, block, isAnswered -> {});
      on.meta.commit(
          CommitBlocks.newBuilder().setInode(INODE.value()).setLength(length + 100), null);
    } catch (IOException e) {
      throw new AssertionError(e);
    }
  }

  @Test
  void a_write_that_a_device_kept_waiting_spares_what_another_mount_has_appended_beside_it()
      throws Exception {
    overwriteAfterLongInTheQueue(() -> appendInPlace(12_000)).get();
    byte[] expected = filled(12_100, 2);
    Arrays.fill(expected, 12_000, 12_100, (byte) 3);
    on.assertHolds(expected);
  }

  @Test
  void zeros_behind_the_end_on_a_full_volume_spare_what_another_mount_has_appended_meanwhile()
      throws IOException {
    on.write(0, filled(100, 5));
    on.file.flush();
    VolumeFile later = on.open();
    later.write(1 << 20, ByteBuffer.wrap(filled(10, 6)));
    on.meta.grow(-200_000); // nothing is left for a copy of the last block
    on.pool.releaseSpare(true);
    AtomicBoolean appended = new AtomicBoolean();
    on.meta.whileAnswering =
        () -> {
          if (!appended.getAndSet(true)) {
            appendInPlace(100);
            on.advance(VolumeFixture.QUARANTINE.dividedBy(4)); // so it is asked again
          }
        };
    later.flush();
    byte[] expected = Arrays.copyOf(filled(100, 5), (1 << 20) + 10);
    Arrays.fill(expected, 100, 200, (byte) 3);
    Arrays.fill(expected, 1 << 20, expected.length, (byte) 6);
    assertThat(appended).isTrue();
    on.assertHolds(expected);
  }

  @Test
  void what_came_too_late_to_be_trusted_is_read_again() throws Exception {
    on.write(0, filled(4096, 1));
    on.file.flush();
    on.faults.hold(Operation.READ);
    Future<byte[]> read = on.background.submit(() -> on.read(on.file, 0, 4096));
    on.await(() -> on.faults.held(Operation.READ) == 1);
    on.meta.takeRequests();
    on.advance(VolumeFixture.QUARANTINE);
    on.faults.release(Operation.READ);
    assertThat(read.get()).isEqualTo(filled(4096, 1));
    assertThat(on.meta.takeRequests()).as("where the blocks are now").contains("CHUNKS");
  }

  // ---- failing devices ----

  @Test
  void what_could_not_be_flushed_is_not_committed() throws IOException {
    on.write(0, filled(100_000, 1));
    on.faults.failAll(Operation.FLUSH);
    on.flushFails();
    assertThat(on.meta.takeRequests()).doesNotContain("COMMIT");
  }

  @ParameterizedTest
  @EnumSource(names = {"WRITE", "FLUSH"})
  void bytes_stay_dirty_while_a_device_fails_and_are_retried_after_a_pause(Operation failing)
      throws IOException {
    on.write(0, filled(100_000, 1));
    on.faults.failAll(failing);
    on.flushFails();
    on.write(50_000, filled(100_000, 1));
    on.flushFails();
    on.faults.heal();
    on.advance(Duration.ofSeconds(10));
    on.file.writes.flushOlderThan(Duration.ofHours(1));
    on.await(() -> !on.file.isDirty());
    assertThat(on.file.failures()).isZero();
    assertThat(on.read(on.open(), 0, 200_000)).isEqualTo(filled(150_000, 1));
  }

  @Test
  void a_failed_write_gives_all_its_space_back() throws IOException {
    on.write(0, filled(100_000, 1));
    on.faults.failAll(Operation.WRITE);
    on.flushFails();
    on.faults.heal();
    on.file.close();
    on.advance(Duration.ofMinutes(1));
    on.pool.releaseAbandoned();
    on.pool.releaseSpare(true);
    assertThat(on.pool.blocks()).isZero();
    assertThat(on.meta.reservedBlocks()).isZero();
  }

  @Test
  void blocks_of_a_commit_without_an_answer_are_not_given_back_once_they_are_reserved_again()
      throws IOException {
    on.write(0, filled(4096, 1));
    on.meta.losesAnswers = true;
    on.flushFails();
    long freed = on.meta.blocksOf(INODE).get(0).address();
    on.meta.truncate(INODE, 0); // by another mount
    on.pool.releaseSpare(true);
    on.meta.reuse(freed); // the quarantine is shorter than the request was
    on.pool.earmark(INODE, 1, 1, 0, 0);

    on.advance(Duration.ofMinutes(1));
    on.pool.releaseAbandoned();
    assertThat(on.meta.reservedBlocks()).isEqualTo((int) on.pool.blocks());
    on.pool.unearmark(1);
  }

  @Test
  void a_file_that_is_closed_while_it_is_sent_leaves_no_space_behind() throws Exception {
    on.faults.hold(Operation.WRITE);
    on.write(0, filled(8 << 20, 1));
    on.await(() -> on.faults.held(Operation.WRITE) > 0);
    on.file.close();
    on.faults.heal();
    on.await(() -> !on.file.isDirty());
    on.advance(Duration.ofMinutes(1));
    on.pool.releaseAbandoned();
    on.pool.releaseSpare(true);
    assertThat(on.meta.reservedBlocks()).isZero();
  }

  /** Keeps the buffers of operations that it gives up, as a device that hangs does. */
  private static final class HeldBuffers {
    volatile boolean hangs;
    final List<Long> given = Collections.synchronizedList(new ArrayList<>());
    final List<Long> used = Collections.synchronizedList(new ArrayList<>());

    BlockDevice wrap(BlockDevice device) {
      return (BlockDevice)
          java.lang.reflect.Proxy.newProxyInstance(
              BlockDevice.class.getClassLoader(),
              new Class<?>[] {BlockDevice.class},
              (proxy, method, args) -> {
                if (method.getName().equals("read") || method.getName().equals("write")) {
                  long address = io.curvefs.runtime.libc.NativeMemory.address((ByteBuffer) args[0]);
                  if (hangs) {
                    given.add(address);
                    throw new DeviceTimeoutException("hangs");
                  }
                  used.add(address);
                }
                try {
                  return method.invoke(device, args);
                } catch (java.lang.reflect.InvocationTargetException e) {
                  throw e.getCause();
                }
              });
    }
  }

  @Test
  void memory_that_a_hanging_device_may_still_use_is_used_for_nothing_else() throws IOException {
    on.write(0, filled(4096, 1));
    on.file.flush();
    held.hangs = true;
    assertThatThrownBy(() -> on.read(on.file, 0, 4096)).isInstanceOf(DeviceTimeoutException.class);
    on.write(0, filled(4096, 2));
    on.flushFails();
    held.hangs = false;
    held.used.clear();
    for (int i = 0; i < 100; i++) {
      on.write(0, filled(4096, i));
      on.file.flush();
      on.read(on.file, 0, 4096);
    }
    assertThat(held.used).doesNotContainAnyElementsOf(held.given).hasSizeGreaterThan(100);
  }

  @Test
  void nothing_is_overwritten_that_may_be_another_files_before_a_kernel_has_carried_it_out()
      throws IOException {
    on.write(0, filled(4096, 1));
    on.file.flush();
    BlockRange freed = on.meta.blocksOf(INODE).get(0).range();
    on.device.forget();
    on.meta.truncate(INODE, 0); // by another mount
    on.advance(VolumeFixture.QUARANTINE.dividedBy(4));
    on.write(0, filled(4096, 2));
    on.file.flush();
    assertThat(on.device.writes())
        .singleElement()
        .satisfies(written -> assertThat(written.offset()).isNotEqualTo(freed.deviceOffset()));
  }

  @Test
  void who_overwrites_asks_four_times_in_a_quarantine_where_the_blocks_are() throws IOException {
    on.write(0, filled(1 << 20, 1));
    on.file.flush();
    on.meta.takeRequests();
    for (int i = 0; i < VolumeFixture.QUARANTINE.toSeconds(); i++) {
      on.advance(Duration.ofSeconds(1));
      on.write(0, filled(4096, 2));
      on.file.flush();
    }
    assertThat(Collections.frequency(on.meta.takeRequests(), "CHUNKS")).isEqualTo(4);
  }

  @Test
  void a_program_that_is_killed_while_its_write_out_waits_does_not_overwrite_its_successor()
      throws IOException {
    on.file.setWriters(hasLostSession -> hasLostSession);
    on.write(0, filled(50_000, 1));
    on.file.flush();
    on.write(0, filled(50_000, 2));
    VolumeFile successor = on.open();
    successor.write(0, ByteBuffer.wrap(filled(50_000, 3)));
    on.meta.beforeChange =
        () -> {
          on.meta.beforeChange = () -> {};
          on.meta.loseSession();
          assertThatCode(successor::flush).doesNotThrowAnyException();
        };
    on.flushFails();
    on.assertHolds(filled(50_000, 3));
    assertThat(on.file.isDirty()).isFalse();
  }

  @Test
  void a_write_out_that_fails_before_its_first_transfer_keeps_no_blocks() throws IOException {
    on.meta.scarce = true; // no blocks are reserved in the background
    on.write(0, filled(10, 1));
    on.file.flush();
    on.write(0, filled(20_000, 2));
    on.meta.losesAnswers = true;
    on.flushFails();
    on.meta.losesAnswers = false;
    on.file.flush();
    on.pool.releaseSpare(true);
    assertThat(on.meta.reservedBlocks()).isZero();
  }
}
