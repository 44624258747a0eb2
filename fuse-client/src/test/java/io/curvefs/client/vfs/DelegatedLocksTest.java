package io.curvefs.client.vfs;

import static io.curvefs.client.vfs.OnLocalMount.CALLER;
import static io.curvefs.client.vfs.OnLocalMount.name;
import static io.curvefs.client.vfs.OnLocalMount.random;
import static io.curvefs.client.vfs.OnLocalMount.refusal;
import static io.curvefs.client.vfs.WritebackFixture.awaitThat;
import static io.curvefs.proto.FileLock.Type.EXCLUSIVE;
import static io.curvefs.proto.FileLock.Type.NONE;
import static io.curvefs.proto.FileLock.Type.SHARED;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.MessageLite;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.mount.options.MountOptions;
import io.curvefs.client.state.MountState;
import io.curvefs.client.state.RecordKind;
import io.curvefs.client.testing.FaultyLink;
import io.curvefs.client.testing.FaultyLink.Loss;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.error.ErrorCode;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.posix.LockList;
import io.curvefs.proto.FileLock;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.ReadRequest;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

/** What another host sees of the locks that a mount grants under a delegation. */
@Timeout(120)
class DelegatedLocksTest {
  private static final MetaOptions OPTIONS = MountOptions.parse("", true, Path.of("/root")).meta();

  private static LocalCluster cluster;
  private static FaultyLink link;
  private static LocalMount mount;
  private static LocalMount other;
  private static int number;

  private InodeId file;
  private long ours;
  private long theirs;

  private static final class Waiter implements FileLocks.LockWaiter {
    final CompletableFuture<Boolean> granted = new CompletableFuture<>();

    @Override
    public boolean isInterrupted() {
      return false;
    }

    @Override
    public void granted() {
      granted.complete(true);
    }

    @Override
    public void failed(Exception why) {
      granted.completeExceptionally(why);
    }
  }

  @BeforeAll
  static void mount(@TempDir Path directory) throws IOException {
    cluster = LocalCluster.start(directory, 1, 1, LocalCluster.SHORT_COOLDOWN);
    cluster.createFileSystem("fs");
    link = new FaultyLink(cluster);
    other = new LocalMount(cluster, "fs");
    cluster.connectThrough(link.address());
    mount = new LocalMount(cluster, "fs", OPTIONS, MountState.inMemory());
  }

  @AfterAll
  static void unmount() throws IOException {
    for (LocalMount each : List.of(mount, other)) {
      each.vfs.locks().close();
      each.close();
    }
    link.close();
    cluster.close();
  }

  @BeforeEach
  void open() throws IOException {
    ours =
        mount.vfs.handles().createOpen(CALLER, InodeId.ROOT, name("f" + ++number), 0644).handle();
    file = mount.vfs.handles().inodeOf(ours);
    theirs = other.vfs.handles().open(file, OpenMode.WRITE).handle();
  }

  @AfterEach
  void close() throws IOException {
    link.heal();
    mount.vfs.handles().release(ours);
    other.vfs.handles().release(theirs);
    assertThat(listed()).isEmpty();
  }

  private static FileLock flock(long owner, FileLock.Type type) {
    return range(owner, type, 0, LockList.END).toBuilder().setFlock(true).build();
  }

  private static FileLock range(long owner, FileLock.Type type, long first, long last) {
    return FileLock.newBuilder()
        .setOwner(owner)
        .setType(type)
        .setFirst(first)
        .setLast(last)
        .build();
  }

  private void lockHere(FileLock lock) throws IOException {
    Waiter waiter = new Waiter();
    mount.vfs.locks().set(ours, lock, waiter);
    waiter.granted.join();
  }

  private void lockThere(FileLock lock) throws IOException {
    Waiter waiter = new Waiter();
    other.vfs.locks().set(theirs, lock, waiter);
    waiter.granted.join();
  }

  private List<FileLock> listed() throws IOException {
    return other.namespace.locks().of(file).stream()
        .map(lock -> lock.toBuilder().clearSession().build())
        .toList();
  }

  /** Locks and unlocks until that takes no request, which on an idle host is the third time. */
  private void delegate() throws IOException {
    double before;
    do {
      before = mount.requests("SET_LOCK");
      lockHere(flock(9, EXCLUSIVE));
      lockHere(flock(9, NONE));
    } while (mount.requests("SET_LOCK") > before);
  }

  private static int saved(RecordKind kind) {
    return mount.meta.state().afterCrash().inherited(kind).size();
  }

  private static void restart(boolean sessionExpires) throws IOException {
    SessionId session = mount.meta.session();
    link.fail();
    MountState state = mount.meta.state().afterCrash();
    mount.meta.detach();
    mount.vfs.locks().close();
    mount.crash();
    if (sessionExpires) {
      link.expire(session, other.meta.fileSystem());
    }
    link.heal();
    mount = new LocalMount(cluster, "fs", OPTIONS, state);
  }

  @Test
  void another_host_is_denied_only_by_the_locks_that_were_granted() throws IOException {
    delegate();
    lockHere(range(1, EXCLUSIVE, 0, 99));
    lockHere(range(1, NONE, 40, 59));
    assertThat(refusal(() -> lockHere(range(2, SHARED, 0, 0)))).isEqualTo(ErrorCode.EAGAIN);

    lockThere(range(1, EXCLUSIVE, 40, 59));
    lockThere(flock(1, EXCLUSIVE));

    assertThat(refusal(() -> lockThere(range(1, SHARED, 60, 60)))).isEqualTo(ErrorCode.EAGAIN);
    assertThat(refusal(() -> lockHere(flock(1, SHARED)))).isEqualTo(ErrorCode.EAGAIN);
  }

  @Test
  void getlk_reports_the_granted_lock() throws IOException {
    delegate();
    lockHere(range(1, SHARED, 10, 19));

    FileLock found = other.vfs.locks().test(theirs, range(1, EXCLUSIVE, 0, 99));

    assertThat(found.toBuilder().clearSession().build()).isEqualTo(range(1, SHARED, 10, 19));
    assertThat(other.vfs.locks().test(theirs, range(1, SHARED, 0, 99))).isNull();
  }

  @Test
  void a_waiter_gets_the_lock_and_the_data_that_was_written_under_it() throws Exception {
    delegate();
    lockHere(flock(1, EXCLUSIVE));
    mount.vfs.writes().write(ours, 0, random(1, 100));
    Waiter waiter = new Waiter();
    other.vfs.locks().await(theirs, flock(1, EXCLUSIVE), waiter);
    assertThat(waiter.granted).isNotDone();

    lockHere(flock(1, NONE));

    waiter.granted.get();
    assertThat(content(other, theirs)).isEqualTo(random(1, 100));
  }

  private static ByteBuffer content(LocalMount on, long handle) throws IOException {
    ByteBuffer content = ByteBuffer.allocate(1000);
    on.vfs.reads().read(handle, 0, content);
    return content.flip();
  }

  @Test
  void a_grant_shows_what_another_host_wrote_without_a_lock() throws IOException {
    mount.vfs.writes().write(ours, 0, random(1, 100));
    delegate();
    assertThat(content(mount, ours)).isEqualTo(random(1, 100));
    other.vfs.writes().write(theirs, 0, random(2, 200));
    other.vfs.writes().flush(theirs);

    lockHere(flock(1, SHARED));

    assertThat(content(mount, ours)).isEqualTo(random(2, 200));
  }

  @Test
  void a_file_that_is_always_locked_is_delegated_too_and_keeps_that_lock() throws IOException {
    lockHere(range(1, SHARED, 5, 5));
    delegate();

    assertThat(listed()).containsExactly(range(1, SHARED, 5, 5));
  }

  @Test
  void more_locks_than_a_delegation_covers_all_reach_the_metaservers() throws IOException {
    delegate();
    for (int lock = 0; lock <= LockList.DELEGATED_LOCKS_MAX; lock++) {
      lockHere(range(1, SHARED, 2L * lock, 2L * lock));
    }

    assertThat(listed()).hasSize(LockList.DELEGATED_LOCKS_MAX + 1);
  }

  @Test
  @Tag("extended")
  void an_open_database_needs_no_lock_request_after_a_pause() throws Exception {
    double before;
    do {
      before = mount.requests("SET_LOCK");
      lockHere(range(9, EXCLUSIVE, 0, 0));
      lockHere(range(9, NONE, 0, 0));
    } while (mount.requests("SET_LOCK") > before);
    for (int poll = 0; poll < 3; poll++) {
      link.holdReply(request -> request instanceof ReadRequest read && read.hasGetLocks())
          .get(30, TimeUnit.SECONDS)
          .run();
    }

    lockHere(range(9, EXCLUSIVE, 0, 0));
    lockHere(range(9, NONE, 0, 0));

    assertThat(mount.requests("SET_LOCK")).isEqualTo(before);
    lockThere(range(1, EXCLUSIVE, 0, 0));
  }

  @Test
  @Tag("long")
  void an_idle_delegation_is_returned_and_leaves_no_record() throws Exception {
    delegate();

    awaitThat("the return", () -> saved(RecordKind.LOCK_CLAIM) == 0);

    assertThat(saved(RecordKind.LOCK_DELEGATION)).isZero();
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void a_successor_restores_the_granted_locks(boolean sessionExpires) throws Exception {
    delegate();
    lockHere(range(1, EXCLUSIVE, 0, 9));
    lockHere(flock(2, SHARED));

    restart(sessionExpires);

    awaitThat("the locks to be held", () -> !listed().isEmpty());
    assertThat(listed()).containsExactlyInAnyOrder(range(1, EXCLUSIVE, 0, 9), flock(2, SHARED));
    assertThat(saved(RecordKind.LOCK_DELEGATION)).isZero();
  }

  @Test
  void a_successor_returns_a_delegation_without_locks() throws IOException {
    delegate();

    restart(false);

    lockThere(flock(1, EXCLUSIVE));
    assertThat(saved(RecordKind.LOCK_CLAIM)).isZero();
  }

  @ParameterizedTest
  @EnumSource
  void a_return_survives_the_expiry_of_its_session(Loss loss) throws Exception {
    SessionId session = mount.meta.session();
    delegate();
    CompletableFuture<Boolean> failed =
        link.failAt(
            request -> request instanceof MutateRequest change && change.hasSetLock(), loss);
    FutureTask<List<FileLock>> recall =
        new FutureTask<>(
            () -> {
              lockHere(range(1, EXCLUSIVE, 0, 9));
              return listed();
            });
    new Thread(recall).start();
    failed.get();
    link.expire(session, other.meta.fileSystem());
    link.heal();
    recall.get();

    lockHere(range(1, EXCLUSIVE, 10, 19));

    assertThat(listed()).containsExactly(range(1, EXCLUSIVE, 0, 19));
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void a_request_that_outlasts_the_session_is_not_granted_under_the_lost_delegation(
      boolean hasOtherLock) throws Exception {
    if (hasOtherLock) {
      lockHere(range(2, SHARED, 0, 0));
    }
    delegate();
    other.vfs.writes().write(theirs, 0, random(1, 10)); // revokes the lease
    other.vfs.writes().flush(theirs);
    SessionId session = mount.meta.session();
    CompletableFuture<Boolean> failed = link.failAt(DelegatedLocksTest::isForGrant, Loss.REQUEST);
    FutureTask<ErrorCode> request =
        new FutureTask<>(() -> refusal(() -> lockHere(flock(1, EXCLUSIVE))));
    new Thread(request).start();
    failed.get();
    link.expire(session, other.meta.fileSystem());
    lockThere(flock(1, EXCLUSIVE));
    link.healExcept(DelegatedLocksTest::isForGrant);
    mount.meta.heartbeatNow();
    awaitThat("a new session", () -> !mount.meta.session().equals(session));

    link.heal();

    assertThat(request.get()).isEqualTo(ErrorCode.EAGAIN);
  }

  /** Matches the request for a lock too, in case the idle delegation has been returned. */
  private static boolean isForGrant(MessageLite request) {
    return (request instanceof ReadRequest read && read.hasGetInodes())
        || (request instanceof MutateRequest change
            && change.getSetLock().getLock().getType() == EXCLUSIVE);
  }

  @Test
  void a_handover_leaves_only_what_an_older_worker_understands() throws IOException {
    delegate();
    lockHere(flock(1, EXCLUSIVE));

    mount.meta.state().prepare();
    try {
      lockHere(flock(1, NONE));
      lockHere(flock(1, SHARED));
      assertThat(saved(RecordKind.LOCK_DELEGATION)).isZero();
      link.fail();
      assertThat(listed()).containsExactly(flock(1, SHARED));
    } finally {
      mount.meta.state().resume();
    }
  }

  @Test
  void a_holder_is_fenced_when_another_host_took_the_lock_after_an_expiry() throws Exception {
    delegate();
    lockHere(flock(1, EXCLUSIVE));
    SessionId session = mount.meta.session();
    link.fail();
    link.expire(session, other.meta.fileSystem());
    lockThere(flock(1, EXCLUSIVE));
    link.heal();
    mount.meta.heartbeatNow();
    awaitThat("a new session", () -> !mount.meta.session().equals(session));

    assertThat(refusal(() -> mount.vfs.writes().write(ours, 0, random(1, 10))))
        .isEqualTo(ErrorCode.EIO);
    assertThat(refusal(() -> lockHere(flock(1, NONE)))).isEqualTo(ErrorCode.EIO);
    assertThat(refusal(() -> lockHere(flock(1, SHARED)))).isEqualTo(ErrorCode.EAGAIN);
  }
}
