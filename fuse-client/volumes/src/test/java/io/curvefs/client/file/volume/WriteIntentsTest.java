package io.curvefs.client.file.volume;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.client.state.MountState;
import io.curvefs.id.SessionId;
import io.curvefs.proto.WriteIntent;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.space.BlockRange;
import io.curvefs.space.VolumeNumber;
import io.curvefs.space.device.BlockDevice;
import io.curvefs.space.device.UnansweredWriteListener;
import io.curvefs.space.device.fault.FaultyDevice;
import io.curvefs.space.device.testing.MemoryDevice;
import java.io.IOException;
import java.lang.reflect.Proxy;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

@Timeout(60)
class WriteIntentsTest {
  private static final int BLOCK = 4096;
  private static final int FILE_BLOCKS = 256;

  private final AtomicBoolean isAnswered = new AtomicBoolean();
  private final VolumeFixture on = new VolumeFixture();

  @BeforeEach
  void writeFile() throws IOException {
    on.write(0, VolumeFixture.filled(FILE_BLOCKS * BLOCK, 1));
    on.file.flush();
    passQuarantine(on.intents);
    assertThat(on.intentStore.blocks()).isZero();
    on.intentStore.requests.set(0);
  }

  @AfterEach
  void close() {
    on.close();
  }

  private void passQuarantine(WriteIntents intents) throws IOException {
    on.advance(VolumeFixture.QUARANTINE);
    intents.maintain();
  }

  private void overwrite(int block) throws IOException {
    on.write((long) block * BLOCK, VolumeFixture.filled(BLOCK, 2));
    on.file.flush();
  }

  @Test
  void many_overwrites_share_one_intent() throws IOException {
    for (int block = 0; block < FILE_BLOCKS; block += 8) {
      overwrite(block);
    }

    assertThat(on.intentStore.requests).hasValue(1);
    assertThat(on.intentStore.blocks()).isEqualTo(FILE_BLOCKS);
  }

  @Test
  void an_unmount_ends_an_intent_whose_request_arrived_after_its_end() throws IOException {
    WriteIntent.Builder late = WriteIntent.newBuilder().setWriter(1).setSerial(1);
    late.addRangesBuilder().setAddress(1L << 48).setCount(1);
    on.intentStore.put(on.meta.groupOf(VolumeFixture.INODE), late.build(), null);

    assertThat(on.intents.stop()).isTrue();
    on.intents.maintain();

    assertThat(on.intentStore.blocks()).isZero();
  }

  @Test
  void nothing_is_written_without_an_intent() throws IOException {
    on.intentStore.isReachable = false;

    assertThatThrownBy(() -> overwrite(3)).isInstanceOf(IOException.class);

    on.assertHolds(VolumeFixture.filled(FILE_BLOCKS * BLOCK, 1));
  }

  @Test
  void a_new_session_does_not_rely_on_intents_that_an_admin_may_have_ended() throws IOException {
    overwrite(1);
    on.intentStore.session = new SessionId(2);
    overwrite(1);

    assertThat(on.intentStore.requests).hasValue(2);
  }

  @Test
  void a_failed_write_keeps_only_its_blocks_even_after_a_retry_and_an_unmount() throws IOException {
    on.faults.failNth(FaultyDevice.Operation.WRITE, 1);
    assertThatThrownBy(() -> overwrite(3)).isInstanceOf(IOException.class);
    on.file.flush();

    passQuarantine(on.intents);
    assertThat(on.intents.stop()).isTrue();
    on.intents.maintain();

    assertThat(on.intentStore.blocks()).isEqualTo(1);
  }

  @Test
  void the_next_worker_keeps_the_blocks_of_a_write_that_was_in_flight_on_a_connection()
      throws Exception {
    on.faults.hold(FaultyDevice.Operation.WRITE);
    Future<?> writer =
        on.background.submit(
            () -> {
              overwrite(3);
              return null;
            });
    on.await(() -> on.faults.held(FaultyDevice.Operation.WRITE) == 1);
    passQuarantine(on.intents);
    assertThat(on.intentStore.blocks()).as("while the write runs").isEqualTo(FILE_BLOCKS);

    on.intents(on.state.afterCrash(), 2).maintain();

    assertThat(on.intentStore.blocks()).isEqualTo(1);
    on.faults.heal();
    writer.get();
  }

  @Test
  void the_next_worker_ends_the_intents_of_completed_writes() throws IOException {
    overwrite(3);

    on.intents(on.state.afterCrash(), 2).maintain();

    assertThat(on.intentStore.blocks()).isZero();
  }

  @Test
  void the_late_reply_of_a_write_ends_its_intent() throws IOException {
    BlockRange range = BlockRange.of(new VolumeNumber(1), 5, 1);
    try (VolumeDevices devices = localDevices(listener -> listener.onUnanswered(isAnswered::get))) {
      WriteIntents intents = intents(devices, MountState.inMemory(), 2);
      write(intents, range);
      passQuarantine(intents);
      assertThat(intents.mayReach(List.of(range))).isTrue();
      assertThat(on.intentStore.blocks()).isEqualTo(1);

      isAnswered.set(true);
      passQuarantine(intents);

      assertThat(intents.mayReach(List.of(range))).isFalse();
      assertThat(on.intentStore.blocks()).isZero();
    }
  }

  @ParameterizedTest
  @CsvSource({"false, 0", "true, 1"})
  void a_system_call_of_a_crashed_worker_is_over_unless_it_was_given_up(boolean isGivenUp, int held)
      throws IOException {
    MountState state = MountState.inMemory();
    List<MountState> crashed = new ArrayList<>();
    try (VolumeDevices devices =
        localDevices(
            listener -> {
              if (isGivenUp) {
                listener.onUnanswered(() -> false);
              }
              crashed.add(state.afterCrash());
            })) {
      write(intents(devices, state, 2), BlockRange.of(new VolumeNumber(1), 5, 1));

      intents(devices, crashed.get(0), 3).maintain();

      assertThat(on.intentStore.blocks()).isEqualTo(held);
    }
  }

  private static void write(WriteIntents intents, BlockRange range) throws IOException {
    try (WriteIntents.Permit permit = intents.permit(1, range, List::of)) {
      permit.write(range, ByteBuffer.allocateDirect(BLOCK));
    }
  }

  private WriteIntents intents(VolumeDevices devices, MountState state, long writer) {
    return new WriteIntents(
        on.intentStore,
        devices,
        state,
        WriteIntent.newBuilder().setWriter(writer).build(),
        VolumeFixture.QUARANTINE,
        on.nanos::get);
  }

  /** Returns a volume of the kernel, whose writes only run an action. */
  private static VolumeDevices localDevices(Consumer<UnansweredWriteListener> onWrite) {
    BlockDevice memory = new MemoryDevice(4 << 20, (byte) 0);
    BlockDevice device =
        (BlockDevice)
            Proxy.newProxyInstance(
                BlockDevice.class.getClassLoader(),
                new Class<?>[] {BlockDevice.class},
                (proxy, method, arguments) ->
                    switch (method.getName()) {
                      case "completesWritesOnExit" -> true;
                      case "write" -> {
                        onWrite.accept((UnansweredWriteListener) arguments[2]);
                        yield null;
                      }
                      default -> method.invoke(memory, arguments);
                    });
    return new VolumeDevices(number -> device, new VolumeMeters(), Scheduler.SYSTEM);
  }
}
