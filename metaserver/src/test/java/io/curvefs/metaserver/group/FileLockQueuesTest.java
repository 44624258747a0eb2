package io.curvefs.metaserver.group;

import static io.curvefs.proto.FileLock.Type.EXCLUSIVE;
import static io.curvefs.proto.FileLock.Type.NONE;
import static io.curvefs.proto.FileLock.Type.SHARED;
import static io.curvefs.proto.LockTurn.POLL_AGAIN;
import static io.curvefs.proto.LockTurn.YOUR_TURN;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.group.FileLockQueues.Admission;
import io.curvefs.metaserver.session.SessionOpenInodeTracker.FileKey;
import io.curvefs.posix.LockList;
import io.curvefs.proto.FileLock;
import io.curvefs.proto.LockTurn;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Each test starts with an exclusive lock of session 1. */
class FileLockQueuesTest {
  private static final FileKey FILE = new FileKey(1, new InodeId(2));

  private record Timeout(Duration delay, Runnable task) {}

  private List<FileLock> held = List.of();
  private final List<Timeout> timeouts = new ArrayList<>();
  private final FileLockQueues queues =
      new FileLockQueues(file -> held, (delay, task) -> timeouts.add(new Timeout(delay, task)));

  private static FileLock lock(int session, FileLock.Type type) {
    return FileLock.newBuilder().setSession(session).setType(type).build();
  }

  private void apply(int session, FileLock.Type type) {
    assertThat(queues.begin(FILE, lock(session, type), true))
        .isCompletedWithValue(Admission.ADMITTED);
    finish(lock(session, type));
  }

  private void finish(FileLock change) {
    held = LockList.with(held, change);
    queues.end(FILE, change);
  }

  private CompletableFuture<LockTurn> await(int session) {
    return queues.await(FILE, lock(session, EXCLUSIVE));
  }

  private void elapse(Duration delay) {
    List<Timeout> due = timeouts.stream().filter(one -> one.delay.equals(delay)).toList();
    timeouts.removeAll(due);
    due.forEach(one -> one.task.run());
  }

  @BeforeEach
  void hold() {
    apply(1, EXCLUSIVE);
  }

  @Test
  void each_release_wakes_only_the_oldest_of_a_thousand_waiters() {
    var turns = IntStream.range(0, 1000).mapToObj(i -> await(i + 2)).toList();
    for (int i = 0; i < turns.size(); i++) {
      assertThat(turns.get(i)).isNotDone();
      apply(i + 1, NONE);
      assertThat(turns.get(i)).isCompletedWithValue(YOUR_TURN);
      assertThat(queues.begin(FILE, lock(i + 1, EXCLUSIVE), true))
          .isCompletedWithValue(Admission.DENIED);
      apply(i + 2, EXCLUSIVE);
    }
    assertThat(queues.waiters()).isZero();
  }

  @Test
  void all_readers_wake_when_the_session_of_the_holder_ends() {
    var turns = IntStream.range(2, 10).mapToObj(i -> queues.await(FILE, lock(i, SHARED))).toList();
    var writer = await(10);
    held = List.of();
    queues.removeSession(new SessionId(1));
    turns.forEach(turn -> assertThat(turn).isCompletedWithValue(YOUR_TURN));
    assertThat(writer).isNotDone();
  }

  @Test
  void the_loser_of_a_race_is_never_admitted() {
    apply(1, NONE);
    assertThat(queues.begin(FILE, lock(2, EXCLUSIVE), false))
        .isCompletedWithValue(Admission.ADMITTED);
    var loser = queues.begin(FILE, lock(3, EXCLUSIVE), false);
    assertThat(loser).isNotDone();
    finish(lock(2, EXCLUSIVE));
    assertThat(loser).isCompletedWithValue(Admission.RETRY);
    assertThat(queues.begin(FILE, lock(3, EXCLUSIVE), false))
        .isCompletedWithValue(Admission.DENIED);
  }

  @Test
  void a_dead_host_costs_one_turn_and_a_cancelled_wait_none() {
    var cancelled = await(4);
    var dead = await(2);
    var alsoDead = queues.await(FILE, lock(2, EXCLUSIVE).toBuilder().setOwner(7).build());
    var live = await(3);
    queues.cancel(FILE, lock(4, EXCLUSIVE));
    apply(1, NONE);
    assertThat(cancelled).isCompletedWithValue(POLL_AGAIN);
    assertThat(dead).isCompletedWithValue(YOUR_TURN);
    assertThat(live).isNotDone();
    elapse(FileLockQueues.TURN);
    assertThat(alsoDead).isCompletedWithValue(POLL_AGAIN);
    assertThat(live).isCompletedWithValue(YOUR_TURN);
  }

  @Test
  void only_waiters_that_renew_keep_their_places() {
    var turns = List.of(await(2), await(3), await(4));
    elapse(LockList.WAIT_RENEWAL_PERIOD);
    turns.forEach(turn -> assertThat(turn).isCompletedWithValue(POLL_AGAIN));
    var last = await(4);
    var first = await(3);
    elapse(FileLockQueues.RENEWAL);
    apply(1, NONE);
    assertThat(first).isCompletedWithValue(YOUR_TURN);
    assertThat(last).isNotDone();
  }

  @Test
  void the_end_of_the_term_releases_present_and_late_requests() {
    var present = await(2);
    queues.close();
    assertThat(present).isCompletedWithValue(POLL_AGAIN);
    assertThat(await(3)).isCompletedWithValue(POLL_AGAIN);
  }
}
