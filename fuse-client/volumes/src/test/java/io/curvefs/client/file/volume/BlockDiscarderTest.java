package io.curvefs.client.file.volume;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.client.state.MountState;
import io.curvefs.proto.BlockRange;
import io.curvefs.proto.Discard;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.space.device.fault.FaultyDevice.Operation;
import java.time.Duration;
import java.util.Collections;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.function.LongSupplier;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

class BlockDiscarderTest {
  private final VolumeFixture on = new VolumeFixture();

  @AfterEach
  void end() {
    on.close();
  }

  private BlockDiscarder discarder() {
    return new BlockDiscarder(
        on.meta, on.devices, on.intents, on.freshness, Scheduler.SYSTEM, on.nanos::get);
  }

  private static ByteString key(int block) {
    return ByteString.copyFromUtf8("row " + block);
  }

  private void offer(int block, int count) {
    on.meta.offer(
        Discard.newBuilder()
            .setKey(key(block))
            .setRange(
                BlockRange.newBuilder().setAddress(FakeVolumeMeta.VOLUME | block).setCount(count))
            .build());
  }

  @Test
  void neighbours_are_discarded_together_and_then_told() {
    offer(300, 5);
    offer(100, 20);
    offer(120, 30);
    discarder().runRound();
    assertThat(on.device.discards().stream().map(range -> range.length() / 4096))
        .containsExactly(50L, 5L);
    assertThat(on.meta.done()).containsExactlyInAnyOrder(key(300), key(100), key(120));
  }

  @Test
  void a_long_range_is_discarded_in_pieces_as_long_as_there_is_time() {
    int piece = 1 << 14;
    offer(0, 4 * piece);
    long each = VolumeFixture.QUARANTINE.dividedBy(8).toNanos();
    LongSupplier clock = () -> on.nanos.get() + on.device.discards().size() * each;
    BlockMapTtl freshness = new BlockMapTtl(VolumeFixture.QUARANTINE, clock);
    new BlockDiscarder(on.meta, on.devices, on.intents, freshness, Scheduler.SYSTEM, clock)
        .runRound();
    assertThat(on.device.discards()).hasSize(2).allMatch(range -> range.length() == piece * 4096L);
  }

  @Test
  void a_slow_device_is_given_no_more_than_it_can_do_in_time() {
    int ranges = 1000;
    for (int i = 0; i < ranges; i++) {
      offer(10 * i, 5);
    }
    long each = Duration.ofMillis(50).toNanos(); // all of them take longer than the quarantine
    LongSupplier clock = () -> on.nanos.get() + on.device.discards().size() * each;
    BlockMapTtl freshness = new BlockMapTtl(VolumeFixture.QUARANTINE, clock);
    new BlockDiscarder(on.meta, on.devices, on.intents, freshness, Scheduler.SYSTEM, clock)
        .runRound();
    assertThat(on.device.discards()).hasSize(ranges);
  }

  @Test
  void an_answer_that_took_too_long_discards_nothing() {
    offer(100, 20);
    on.meta.whileHanding = () -> on.advance(VolumeFixture.QUARANTINE.dividedBy(4));
    discarder().runRound();
    assertThat(on.device.discards()).isEmpty();
  }

  @Test
  void what_a_device_may_still_be_discarding_is_not_told_to_be_done() {
    offer(100, 20);
    on.faults.failAll(Operation.DISCARD);
    discarder().runRound();
    on.advance(Duration.ofSeconds(10));
    assertThat(on.faults.fired(Operation.DISCARD)).isEqualTo(1);
    assertThat(on.meta.done()).isEmpty();
  }

  private Future<?> holdFirstOfTwoDiscards(BlockDiscarder discarder) throws Exception {
    offer(100, 20);
    offer(300, 20);
    on.faults.hold(Operation.DISCARD);
    Future<?> round = on.background.submit(discarder::runRound);
    on.await(() -> on.faults.held(Operation.DISCARD) == 1);
    return round;
  }

  @Test
  void an_upgrade_during_a_discard_leaves_no_space_held() throws Exception {
    BlockDiscarder discarder = discarder();
    on.state.register(discarder);
    Future<?> round = holdFirstOfTwoDiscards(discarder);
    FutureTask<MountState> upgrade = new FutureTask<>(on.state::afterUpgrade);
    Thread thread = new Thread(upgrade);
    thread.start();
    on.await(() -> upgrade.isDone() || thread.getState() == Thread.State.TIMED_WAITING);
    on.faults.heal();
    round.get();

    on.intents(upgrade.get(), 2).maintain();

    assertThat(on.intentStore.blocks()).isZero();
    assertThat(on.device.discards()).hasSize(1);
  }

  @Test
  void discards_continue_after_an_abandoned_upgrade() {
    BlockDiscarder discarder = discarder();
    offer(100, 20);
    discarder.flushAhead();
    discarder.runRound();
    assertThat(on.device.discards()).isEmpty();

    discarder.resume();
    discarder.runRound();

    assertThat(on.device.discards()).hasSize(1);
  }

  @Test
  void an_unmount_starts_no_further_discard() throws Exception {
    BlockDiscarder discarder = discarder();
    Future<?> round = holdFirstOfTwoDiscards(discarder);

    discarder.close();
    on.faults.heal();
    round.get();

    assertThat(on.device.discards()).hasSize(1);
  }

  @Test
  void who_has_nothing_to_discard_asks_every_ten_seconds() {
    BlockDiscarder discarder = discarder();
    for (int second = 0; second < 60; second++) {
      discarder.runRound();
      on.advance(Duration.ofSeconds(1));
    }
    assertThat(Collections.frequency(on.meta.takeRequests(), "DISCARDS")).isEqualTo(6);
  }

  @Test
  void who_waits_for_blocks_asks_in_the_next_round() {
    BlockDiscarder discarder = discarder();
    discarder.runRound();
    on.meta.takeRequests();
    discarder.requestImmediatePoll();
    discarder.runRound();
    discarder.runRound();
    assertThat(Collections.frequency(on.meta.takeRequests(), "DISCARDS")).isEqualTo(1);
  }
}
