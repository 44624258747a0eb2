package io.curvefs.client.file.volume;

import static io.curvefs.client.file.volume.VolumeFixture.INODE;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.read.ListAppender;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.runtime.time.Scheduler;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.Future;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.slf4j.LoggerFactory;

@Timeout(120)
class ReservedBlockPoolTest {
  private final VolumeFixture on = new VolumeFixture();
  private final ReservedBlockPool pool = on.pool;

  @AfterEach
  void end() {
    on.close();
  }

  private ReservedBlockPool poolOn(FakeVolumeMeta meta, Runnable shortage) {
    return new ReservedBlockPool(
        meta,
        2,
        "default",
        VolumeFixture.QUARANTINE,
        on.background,
        shortage,
        on.spaceWaits,
        Scheduler.SYSTEM,
        on.nanos::get);
  }

  private static int promise(ReservedBlockPool from, int count) throws ErrorCodeException {
    return from.earmark(INODE, count, count, 0, 0);
  }

  @Test
  void what_was_promised_is_there_to_be_taken() throws ErrorCodeException {
    promise(pool, 10);
    ReservedRanges taken = pool.take(10, 0);
    assertThat(taken.ranges().stream().mapToInt(range -> range.count()).sum()).isEqualTo(10);
  }

  @Test
  void the_next_blocks_come_right_behind() throws ErrorCodeException {
    promise(pool, 20);
    ReservedRanges first = pool.take(10, 0);
    long last = first.ranges().get(0).address() + 9;
    assertThat(pool.take(10, last).ranges().get(0).address()).isEqualTo(last + 1);
  }

  @Test
  void many_writers_at_once_do_not_each_ask() throws Exception {
    List<Future<?>> writers = new ArrayList<>();
    for (int i = 0; i < 4; i++) {
      writers.add(
          on.transfers.submit(
              () -> {
                for (int j = 0; j < 500; j++) {
                  promise(pool, 16);
                  pool.take(16, 0);
                }
                return null;
              }));
    }
    for (Future<?> writer : writers) {
      writer.get();
    }
    // 125 MiB in steps from 1 MiB to 64 MiB
    assertThat(Collections.frequency(on.meta.takeRequests(), "RESERVE")).isLessThanOrEqualTo(12);
  }

  @Test
  void blocks_of_a_lost_session_are_not_given_out() throws ErrorCodeException {
    promise(pool, 10);
    on.meta.loseSession();
    assertThatThrownBy(() -> pool.take(10, 0)).isInstanceOf(ErrorCodeException.class);
    promise(pool, 10);
    assertThat(on.meta.isCurrent(pool.take(10, 0).session())).isTrue();
  }

  @Test
  void what_a_session_has_reserved_stays_known_while_its_lease_may_have_run_out()
      throws ErrorCodeException {
    promise(pool, 10);
    ReservedRanges taken = pool.take(5, 0);
    on.meta.silent = true;
    assertThatThrownBy(() -> promise(pool, 1)).isInstanceOf(ErrorCodeException.class);
    assertThatThrownBy(() -> pool.take(5, 0)).isInstanceOf(ErrorCodeException.class);
    pool.abandon(taken, Duration.ZERO);
    on.advance(Duration.ofSeconds(6));
    pool.releaseAbandoned();
    pool.releaseSpare(true);
    assertThat(on.meta.reservedBlocks()).isPositive();

    on.meta.silent = false; // the same session goes on
    pool.releaseAbandoned();
    pool.releaseSpare(true);
    assertThat(on.meta.reservedBlocks()).isZero();
  }

  @Test
  void writers_wait_for_space_at_the_same_time_when_nobody_answers() throws Exception {
    on.meta.silent = true;
    assertThat(refusals(4, pool, on.meta, Duration.ofSeconds(60))).hasSize(4);
    assertThat(on.meta.takeRequests()).containsExactly("RESERVE", "RESERVE");
  }

  @Test
  void writers_hear_at_the_same_time_that_a_volume_is_full() throws Exception {
    FakeVolumeMeta full = new FakeVolumeMeta(0);
    full.closes = true;
    ReservedBlockPool other = poolOn(full, () -> on.advance(Duration.ofMillis(600)));
    assertThat(refusals(8, other, full, Duration.ofMillis(1)))
        .hasSize(8)
        .containsOnly(ErrorCode.ENOSPC);
    // Three of the first, until closes show; another writer may ask while it pauses.
    assertThat(full.takeRequests()).as("not one for each writer").hasSizeBetween(3, 7);
  }

  /**
   * What so many writers are told who begin to wait together.
   *
   * @param first how long the first request takes
   */
  private List<ErrorCode> refusals(
      int count, ReservedBlockPool from, FakeVolumeMeta meta, Duration first)
      throws InterruptedException {
    List<Thread> writers = new ArrayList<>();
    List<ErrorCode> refusals = Collections.synchronizedList(new ArrayList<>());
    meta.whileReserving =
        () -> {
          on.await(
              () -> writers.stream().filter(ReservedBlockPoolTest::isWaiting).count() >= count - 1);
          meta.whileReserving = () -> {};
          on.advance(first);
        };
    for (int i = 0; i < count; i++) {
      writers.add(
          new Thread(
              () -> {
                try {
                  promise(from, 1);
                } catch (ErrorCodeException e) {
                  refusals.add(e.errorCode());
                }
              }));
    }
    writers.forEach(Thread::start);
    for (Thread writer : writers) {
      writer.join();
    }
    return refusals;
  }

  private static boolean isWaiting(Thread thread) {
    return thread.getState() == Thread.State.TIMED_WAITING;
  }

  @Test
  void space_that_is_not_promised_comes_back_when_nobody_writes() throws ErrorCodeException {
    promise(pool, 10);
    on.advance(Duration.ofSeconds(6));
    pool.releaseSpare(false);
    assertThat(pool.blocks()).isEqualTo(10);
    pool.take(10, 0);
  }

  @Test
  void who_waits_for_blocks_that_are_reserved_has_this_mount_settle_its_own()
      throws ErrorCodeException {
    FakeVolumeMeta full = new FakeVolumeMeta(0);
    full.rests = true;
    ReservedBlockPool other = poolOn(full, () -> full.grow(10));
    promise(other, 10);
    assertThat(other.take(10, 0).ranges()).hasSize(1);
  }

  @Test
  void waits_for_quarantined_blocks_are_counted_and_a_long_one_is_logged_once_a_minute()
      throws ErrorCodeException {
    Logger logger = (Logger) LoggerFactory.getLogger(SpaceWaitReporter.class);
    ListAppender<ILoggingEvent> events = new ListAppender<>();
    events.start();
    logger.addAppender(events);
    List<Integer> warnings = new ArrayList<>();
    try {
      for (int seconds : List.of(1, 5, 5, 60)) {
        FakeVolumeMeta full = new FakeVolumeMeta(0);
        full.rests = true;
        Runnable release =
            () -> {
              on.advance(Duration.ofSeconds(seconds));
              full.grow(1);
            };
        on.advance(Duration.ofSeconds(10));
        promise(poolOn(full, release), 1);
        warnings.add(events.list.size());
      }
    } finally {
      logger.detachAppender(events);
    }

    assertThat(on.spaceWaits.waitedSeconds()).isEqualTo(71);
    assertThat(warnings).containsExactly(0, 1, 1, 2);
    assertThat(events.list.get(0).getFormattedMessage())
        .contains("'default'", "quarantine for " + VolumeFixture.QUARANTINE.toSeconds() + " s");
  }

  @Test
  void files_that_others_close_all_the_time_keep_no_writer_waiting_on_a_full_volume() {
    FakeVolumeMeta full = new FakeVolumeMeta(0);
    full.closes = true;
    ReservedBlockPool other = poolOn(full, () -> on.advance(Duration.ofMillis(600)));
    assertThatThrownBy(() -> promise(other, 1))
        .isInstanceOfSatisfying(
            ErrorCodeException.class, e -> assertThat(e.errorCode()).isEqualTo(ErrorCode.ENOSPC));
    assertThat(full.takeRequests()).as("until closes show").hasSize(3);
  }

  /** Until there are none. */
  private static int takeAll(ReservedBlockPool from, int atOnce, int soon) {
    int all = 0;
    try {
      while (true) {
        int count = from.earmark(INODE, atOnce, soon, 0, 0);
        from.take(count, 0);
        all += count;
      }
    } catch (ErrorCodeException e) {
      assertThat(e.errorCode()).isEqualTo(ErrorCode.ENOSPC);
    }
    return all;
  }

  @Test
  void a_full_volume_is_full_at_the_last_block() {
    assertThat(takeAll(pool, 64, 64)).isEqualTo(100_000);
  }

  @Test
  void scarce_blocks_are_given_out_to_the_last_though_a_write_needs_more() {
    FakeVolumeMeta full = new FakeVolumeMeta(107);
    full.scarce = true;
    assertThat(takeAll(poolOn(full, () -> {}), 16, 160)).isEqualTo(107);
    assertThat(full.takeRequests().size()).as("half as many each time").isLessThan(40);
  }
}
