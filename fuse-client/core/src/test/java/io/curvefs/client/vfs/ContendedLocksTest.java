package io.curvefs.client.vfs;

import static io.curvefs.client.vfs.WritebackFixture.awaitThat;
import static io.curvefs.proto.FileLock.Type.EXCLUSIVE;
import static io.curvefs.proto.FileLock.Type.NONE;
import static io.curvefs.proto.FileLock.Type.SHARED;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.client.meta.locks.LockClient;
import io.curvefs.client.meta.session.HeldFileLocks;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.error.ErrorCode;
import io.curvefs.id.InodeId;
import io.curvefs.id.ServerId;
import io.curvefs.posix.LockList;
import io.curvefs.proto.FileLock;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.Semaphore;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** The cost of a lock that many want. Each test starts with an exclusive lock on another mount. */
@Timeout(300)
class ContendedLocksTest extends OnLocalMount {
  private LocalMount holder;
  private HeldFileLocks claim;
  private InodeId file;
  private long handle;

  private static final class Waiter implements FileLocks.LockWaiter {
    final CompletableFuture<Boolean> result = new CompletableFuture<>();
    volatile boolean isSignalled;
    volatile Runnable onPoll = () -> {};

    @Override
    public boolean isInterrupted() {
      onPoll.run();
      return isSignalled;
    }

    @Override
    public void granted() {
      result.complete(true);
    }

    @Override
    public void failed(Exception why) {
      result.completeExceptionally(why);
    }
  }

  private static FileLock flock(int owner, FileLock.Type type) {
    return FileLock.newBuilder()
        .setOwner(owner)
        .setFlock(true)
        .setType(type)
        .setLast(LockList.END)
        .build();
  }

  @BeforeEach
  void hold() throws IOException {
    handle = vfs.handles().createOpen(CALLER, root, name("lock"), 0644).handle();
    file = mount.namespace.child(root, name("lock"));
    holder = new LocalMount(cluster, fileSystem);
    claim = holder.namespace.locks().first(file, flock(0, EXCLUSIVE)).claim();
  }

  @AfterEach
  void close() throws IOException {
    vfs.handles().release(handle);
    vfs.locks().close();
    holder.close();
  }

  private void release() throws IOException {
    assertThat(holder.namespace.locks().set(claim, flock(0, NONE))).isNotNull();
  }

  private Waiter await(int owner) throws IOException {
    Waiter waiter = new Waiter();
    vfs.locks().await(handle, flock(owner, EXCLUSIVE), waiter);
    return waiter;
  }

  private static double entries() {
    return cluster.counted("curvefs.raft.entries", "kind", "MUTATION");
  }

  private static FileLock range(int owner, long first, long last) {
    return flock(owner, EXCLUSIVE).toBuilder()
        .setFlock(false)
        .setFirst(first)
        .setLast(last)
        .build();
  }

  @Test
  void getlk_reports_the_conflicting_lock_with_the_lowest_offset() throws IOException {
    for (long offset : List.of(120L, 110L, 130L)) {
      assertThat(holder.namespace.locks().set(claim, range(0, offset, offset))).isNotNull();
      vfs.locks().set(handle, range(1, offset - 100, offset - 100), new Waiter());
    }

    assertThat(vfs.locks().test(handle, range(2, 0, 99)).getFirst()).as("here").isEqualTo(10);
    assertThat(vfs.locks().test(handle, range(2, 100, 199)).getFirst()).as("there").isEqualTo(110);
  }

  @Test
  void a_denied_flock_is_one_request() {
    assertThat(refusal(() -> vfs.locks().set(handle, flock(1, EXCLUSIVE), new Waiter())))
        .isEqualTo(ErrorCode.EAGAIN);
    assertThat(mount.requests("SET_LOCK")).isOne();
  }

  @Test
  void waiters_do_not_poll_and_each_grant_and_release_is_one_entry() throws Exception {
    int count = 12;
    List<Waiter> waiters = new ArrayList<>();
    for (int owner = 0; owner < count; owner++) {
      waiters.add(await(owner));
    }
    awaitThat(
        "the waits", () -> mount.requests("WAIT_LOCK") + mount.requests("SET_LOCK") >= 2 * count);
    assertThat(mount.requests("SET_LOCK")).isEqualTo(count);

    double before = entries();
    release();
    List<Waiter> left = new ArrayList<>(waiters);
    while (!left.isEmpty()) {
      awaitThat("a grant", () -> left.stream().anyMatch(one -> one.result.isDone()));
      List<Waiter> granted = left.stream().filter(one -> one.result.getNow(false)).toList();
      assertThat(granted).hasSize(1);
      left.removeAll(granted);
      vfs.locks().set(handle, flock(waiters.indexOf(granted.get(0)), NONE), new Waiter());
    }
    // The margins allow for resent requests and for turns that lapse on a slow host.
    assertThat(entries() - before).isBetween(2.0 * count, 2.5 * count);
    assertThat(mount.requests("SET_LOCK")).isBetween(3.0 * count, 4.0 * count);
  }

  @Test
  void a_wait_is_not_answered_while_it_is_polled_for_a_signal() throws Exception {
    Waiter waiter = await(1);
    awaitThat("the wait", () -> mount.requests("WAIT_LOCK") >= 1);
    CompletableFuture<Thread> poller = new CompletableFuture<>();
    Semaphore pollEnds = new Semaphore(0);
    waiter.onPoll =
        () -> {
          if (poller.complete(Thread.currentThread())) {
            pollEnds.acquireUninterruptibly();
          }
        };
    Thread timer = poller.get();
    try {
      release();
      awaitThat("the turn", () -> waiter.result.isDone() || blocksAnotherThread(timer));
      assertThat(waiter.result).as("the reply, which frees libfuse's request").isNotDone();
    } finally {
      pollEnds.release();
    }
    assertThat(waiter.result.get()).isTrue();
  }

  private static boolean blocksAnotherThread(Thread owner) {
    return Stream.of(ManagementFactory.getThreadMXBean().dumpAllThreads(false, false, 0))
        .anyMatch(thread -> owner.getName().equals(thread.getLockOwnerName()));
  }

  @Test
  void the_losers_of_a_race_write_nothing() throws Exception {
    release();
    List<Callable<Boolean>> racers = new ArrayList<>();
    for (int owner = 0; owner < 24; owner++) {
      FileLock wanted = flock(owner, EXCLUSIVE);
      racers.add(
          () -> refusal(() -> holder.namespace.locks().set(claim, wanted)) == ErrorCode.EAGAIN);
    }
    double before = entries();
    assertThat(runAll(racers)).containsOnlyOnce(false);
    assertThat(entries() - before).as("the winner, which may be resent").isLessThanOrEqualTo(2);
  }

  private static List<Boolean> runAll(List<Callable<Boolean>> calls) throws Exception {
    ExecutorService threads = Executors.newFixedThreadPool(24);
    try {
      List<Boolean> results = new ArrayList<>();
      for (Future<Boolean> result : threads.invokeAll(calls)) {
        results.add(result.get());
      }
      return results;
    } finally {
      threads.shutdownNow();
    }
  }

  @Test
  void a_wait_is_interruptible_without_a_leader_and_continues_with_the_next() throws Exception {
    Waiter signalled = await(1);
    Waiter patient = await(2);
    awaitThat("the waits", () -> mount.requests("WAIT_LOCK") >= 2);
    ServerId server = cluster.running().get(0);
    cluster.stop(server);
    try {
      signalled.isSignalled = true;
      assertThatThrownBy(signalled.result::get).hasRootCauseMessage(ErrorCode.EINTR.text());
    } finally {
      cluster.start(server);
      cluster.awaitGroups();
    }
    release();
    assertThat(patient.result.get()).isTrue();
    assertThat(mount.namespace.locks().of(file)).extracting(FileLock::getOwner).containsExactly(2L);
  }

  @Test
  @Tag("long")
  void eight_thousand_owners_share_a_lock() throws Exception {
    release();
    LockClient locks = holder.namespace.locks();
    List<Callable<Boolean>> readers = new ArrayList<>();
    for (int owner = 0; owner < 8000; owner++) {
      FileLock wanted = flock(owner, SHARED);
      readers.add(() -> locks.set(claim, wanted) != null);
    }
    assertThat(runAll(readers)).containsOnly(true);
    assertThat(locks.of(file)).hasSize(8000);
  }
}
