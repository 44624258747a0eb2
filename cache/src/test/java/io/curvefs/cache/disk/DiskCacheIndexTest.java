package io.curvefs.cache.disk;

import static io.curvefs.cache.disk.TierFixture.small;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.cache.DiskCacheEntryId;
import io.curvefs.cache.FileContentVersionId;
import io.curvefs.cache.HeldSpace;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.Threads;
import io.curvefs.cache.WarmupHold;
import io.curvefs.cache.disk.DiskCacheIndex.SpaceClaimResult;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Threads that write, delete and hold one block at the same time. */
@Timeout(120)
class DiskCacheIndexTest {
  private static final long ROOM = 2 * 4096;
  private static final int JOB = 1;

  private final DiskCacheIndex index =
      new DiskCacheIndex(1000, Runnable::run, new MovableClock(), RemovedFiles.NONE);

  private void write(SliceBlockId id) throws Exception {
    assertThat(index.claim(id, ROOM, 1000, false)).isEqualTo(SpaceClaimResult.GRANTED);
    index.recordWritten(id, null);
  }

  /** Asks from another thread, which waits for this one. */
  private static <T> Future<T> waits(Callable<T> ask) {
    AtomicReference<Thread> asking = new AtomicReference<>();
    Future<T> answer =
        Threads.<T>startAll(
                1,
                i ->
                    () -> {
                      asking.set(Thread.currentThread());
                      return ask.call();
                    })
            .get(0);
    Threads.until(
        () ->
            answer.isDone()
                || (asking.get() != null && asking.get().getState() == Thread.State.WAITING));
    assertThat(answer.isDone()).as("it does not wait").isFalse();
    return answer;
  }

  @Test
  void the_space_of_a_job_counts_a_whole_file_once_for_all_its_blocks() {
    FileContentVersionId file = new FileContentVersionId(7, 1, 64 << 20);
    long fileBytes = DiskCacheIndex.chargedBytes(file);
    for (DiskCacheEntryId id : List.of(file, file, small(1))) {
      assertThat(index.hold(id, JOB)).isTrue();
    }
    assertThat(index.hold(small(2), JOB + 1)).isTrue();
    HeldSpace both = new HeldSpace(fileBytes + 4096, DiskCacheIndex.weight(file) + 1);

    assertThat(index.heldBy(JOB)).isEqualTo(both);
    index.releaseHold(file, JOB);
    assertThat(index.heldBy(JOB)).isEqualTo(both);
    index.releaseHold(file, JOB);
    assertThat(index.heldBy(JOB)).isEqualTo(new HeldSpace(4096, 1));
    index.release(JOB);
    assertThat(index.heldBy(JOB)).isEqualTo(HeldSpace.NONE);
  }

  @Test
  void a_block_that_is_being_evicted_cannot_be_held() throws Exception {
    write(small(1));
    write(small(2));
    assertThat(index.takeVictim()).isEqualTo(small(1));
    assertThat(index.hold(small(1), JOB)).isFalse();
    assertThat(index.bytes()).as("until its file is gone").isEqualTo(ROOM);
    index.remove(small(1)); // somebody who reads it finds the file gone
    index.deletionEnded(small(1), false);
    assertThat(index.contains(small(1))).isFalse();
    assertThat(index.bytes()).isEqualTo(4096);
    assertThat(index.heldBytes()).isZero();
    assertThat(index.hold(small(2), JOB)).isTrue();
    assertThat(index.takeVictim()).isNull();
  }

  @Test
  void a_block_that_could_not_be_deleted_stays_known_and_others_go_before_it() throws Exception {
    write(small(1));
    write(small(2));
    index.deletionEnded(take(1), true);
    assertThat(index.contains(small(1))).isTrue();
    assertThat(index.bytes()).isEqualTo(ROOM);
    index.deletionEnded(take(2), false);
    index.deletionEnded(take(1), false);
    assertThat(index.bytes()).isZero();
  }

  private SliceBlockId take(int expected) {
    assertThat(index.takeVictim()).isEqualTo(small(expected));
    return small(expected);
  }

  @Test
  void two_who_want_to_write_one_block_take_turns() throws Exception {
    assertThat(index.claim(small(1), ROOM, 1000, false)).isEqualTo(SpaceClaimResult.GRANTED);
    assertThat(index.hold(small(1), JOB)).isFalse();
    Future<SpaceClaimResult> second = waits(() -> index.claim(small(1), ROOM, 1000, true));
    index.recordWritten(small(1), new WarmupHold(JOB, true));
    assertThat(second.get(60, TimeUnit.SECONDS)).isEqualTo(SpaceClaimResult.KNOWN);
    assertThat(index.heldBytes()).isEqualTo(4096);
  }

  @Test
  void who_wants_to_write_a_block_waits_until_it_is_deleted() throws Exception {
    write(small(1));
    index.beginDeletion(small(1));
    Future<SpaceClaimResult> claim = waits(() -> index.claim(small(1), ROOM, 1000, false));
    index.deletionEnded(small(1), false);
    assertThat(claim.get(60, TimeUnit.SECONDS)).isEqualTo(SpaceClaimResult.GRANTED);
  }

  @Test
  void what_must_have_room_waits_for_the_room_that_others_are_making() throws Exception {
    SliceBlockId large = new SliceBlockId(1, 0, 5000);
    write(large);
    assertThat(index.takeVictim()).isEqualTo(large);
    assertThat(index.claim(small(3), ROOM, 1000, false)).isEqualTo(SpaceClaimResult.REFUSED);
    Future<SpaceClaimResult> claim = waits(() -> index.claim(small(2), ROOM, 1000, true));
    index.deletionEnded(large, false);
    assertThat(claim.get(60, TimeUnit.SECONDS)).isEqualTo(SpaceClaimResult.GRANTED);
  }

  @Test
  void a_file_that_finds_no_room_beside_what_is_held_has_nothing_evicted() throws Exception {
    for (int i = 0; i < 3; i++) {
      index.claim(small(i), 1 << 30, 6, true);
      index.recordWritten(small(i), new WarmupHold(JOB, false));
    }
    index.claim(small(3), 1 << 30, 6, true);
    index.recordWritten(small(3), null);
    FileContentVersionId file = new FileContentVersionId(1, 1, 1 << 20); // counts as four
    assertThat(index.claim(file, 1 << 30, 6, true)).isEqualTo(SpaceClaimResult.REFUSED);
  }

  @Test
  void a_released_block_that_is_being_deleted_is_in_no_queue() throws Exception {
    write(small(1));
    assertThat(index.hold(small(1), JOB)).isTrue();
    index.beginDeletion(small(1));
    index.release(JOB);
    assertThat(index.takeVictim()).isNull();
    index.deletionEnded(small(1), false);
    assertThat(List.of(index.bytes(), index.heldBytes())).containsOnly(0L);
  }

  /** As {@code warmup --order} does over a set that is larger than the cache. */
  @Test
  void a_job_that_gives_up_what_was_read_is_not_remembered_block_by_block() throws Exception {
    for (int i = 0; i < 100_000; i++) {
      assertThat(index.claim(small(i), ROOM, 1000, true)).isEqualTo(SpaceClaimResult.GRANTED);
      index.recordWritten(small(i), new WarmupHold(JOB, false));
      if (i > 0) {
        index.beginDeletion(small(i - 1));
        index.deletionEnded(small(i - 1), false);
      }
    }
    assertThat(index.recordedHolds()).isLessThan(2000);
    index.release(JOB);
    assertThat(index.heldBytes()).isZero();
    assertThat(index.takeVictim()).isEqualTo(small(99_999));
  }

  @Test
  void no_hold_is_forgotten_while_others_go() throws Exception {
    for (int i = 0; i < 5000; i++) {
      assertThat(index.claim(small(i), 1L << 40, 10_000, true)).isEqualTo(SpaceClaimResult.GRANTED);
      index.recordWritten(small(i), new WarmupHold(JOB, false));
      if (i % 3 == 0) {
        index.beginDeletion(small(i));
        index.deletionEnded(small(i), false);
      }
    }
    index.release(JOB);
    assertThat(index.heldBytes()).isZero();
    int queued = 0;
    for (DiskCacheEntryId next = index.takeVictim(); next != null; next = index.takeVictim()) {
      queued++;
    }
    assertThat(queued).isEqualTo(index.files()).isEqualTo(5000 - 1667);
  }

  @Test
  void a_buffered_hit_does_not_restore_a_deleted_block() throws Exception {
    write(small(1));
    take(1);
    index.recordHit(small(1));
    index.deletionEnded(small(1), false);
    index.recordPlainHit(small(2));
    assertThat(index.isPlain(small(2))).isTrue();
    index.recordAbsent(small(2));
    assertThat(index.blocks()).isZero();
    assertThat(index.isPlain(small(2))).isFalse();
  }

  @Test
  void accesses_beyond_the_capacity_of_the_buffer_are_dropped() {
    DiskCacheIndex stalled =
        new DiskCacheIndex(1000, task -> {}, new MovableClock(), RemovedFiles.NONE);
    for (int i = 0; i < AccessBuffer.CAPACITY + 10; i++) {
      stalled.recordHit(small(i));
    }
    assertThat(stalled.blocks()).isEqualTo(AccessBuffer.CAPACITY);
  }
}
