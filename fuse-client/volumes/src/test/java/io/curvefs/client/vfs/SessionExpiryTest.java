package io.curvefs.client.vfs;

import static io.curvefs.client.vfs.OnLocalMount.CALLER;
import static io.curvefs.client.vfs.OnLocalMount.name;
import static io.curvefs.client.vfs.OnLocalMount.random;
import static io.curvefs.client.vfs.OnLocalMount.read;
import static io.curvefs.client.vfs.OnLocalMount.refusal;
import static io.curvefs.proto.FileLock.Type.EXCLUSIVE;
import static io.curvefs.proto.FileLock.Type.NONE;
import static io.curvefs.proto.FileLock.Type.SHARED;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.protobuf.MessageLite;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.testing.FaultyLink;
import io.curvefs.client.testing.FaultyLink.Loss;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.client.testing.LocalVolumeMount;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.posix.LockList;
import io.curvefs.proto.FileLock;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.MutateRequest.KindCase;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.SetAttributes;
import io.curvefs.runtime.rpc.Deadline;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Predicate;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** A mount whose session expires while it is partitioned from the cluster. */
@Timeout(120)
class SessionExpiryTest {
  private static final InodeId ROOT = InodeId.ROOT;
  private static final Step NOTHING = () -> {};

  private static LocalCluster cluster;
  private static int number;

  private FaultyLink link;
  private LocalMount mount;
  private LocalMount other;
  private Vfs vfs;

  /** The client behind the link. */
  private MetaClient meta;

  @FunctionalInterface
  private interface Step {
    void run() throws Exception;
  }

  @BeforeAll
  static void startCluster(@TempDir Path directory) throws IOException {
    cluster = LocalCluster.start(directory, 1, 3);
  }

  @AfterAll
  static void stopCluster() {
    cluster.close();
  }

  @BeforeEach
  void mount() throws IOException {
    String fileSystem = "fs" + ++number;
    cluster.createFileSystem(fileSystem);
    link = new FaultyLink(cluster);
    cluster.connectThrough(link.address());
    mount = new LocalMount(cluster, fileSystem);
    cluster.connectThrough(null);
    other = new LocalMount(cluster, fileSystem);
    vfs = mount.vfs;
    meta = mount.meta;
  }

  @AfterEach
  void unmount() throws IOException {
    link.heal();
    mount.close();
    other.close();
    link.close();
  }

  private static Predicate<MessageLite> change(KindCase kind) {
    return request -> request instanceof MutateRequest change && change.getKindCase() == kind;
  }

  /** Runs a call whose session expires while a request of it is in flight. */
  @CanIgnoreReturnValue
  private <T> T expiring(Predicate<MessageLite> at, Loss loss, Step meanwhile, Callable<T> call)
      throws Exception {
    SessionId session = meta.session();
    CompletableFuture<Boolean> failed = link.failAt(at, loss);
    FutureTask<T> task = new FutureTask<>(call);
    new Thread(task).start();
    failed.get();
    link.expire(session, meta.fileSystem());
    meanwhile.run();
    link.heal();
    try {
      return task.get();
    } catch (ExecutionException e) {
      throw e.getCause() instanceof Exception cause ? cause : e;
    }
  }

  private void expiring(KindCase kind, Loss loss, Step call) throws Exception {
    expiring(kind, loss, NOTHING, call);
  }

  private void expiring(KindCase kind, Loss loss, Step meanwhile, Step call) throws Exception {
    expiring(
        change(kind),
        loss,
        meanwhile,
        () -> {
          call.run();
          return true;
        });
  }

  /** Expires the session while the mount is idle; returns when it has a new one. */
  private void partition(Step meanwhile) throws Exception {
    SessionId session = meta.session();
    link.fail();
    link.expire(session, meta.fileSystem());
    meanwhile.run();
    link.heal();
    vfs.attributes().set(SetAttributes.newBuilder().setInode(ROOT.value()).setMode(0755));
    assertThat(meta.session()).isNotEqualTo(session);
  }

  private long create(String file) throws IOException {
    return vfs.handles().createOpen(CALLER, ROOT, name(file), 0644).handle();
  }

  private long openElsewhere(String file) throws IOException {
    return other
        .vfs
        .handles()
        .open(other.namespace.fetchChild(ROOT, name(file)), OpenMode.WRITE)
        .handle();
  }

  private static FileLock flock(long owner, FileLock.Type type) {
    return FileLock.newBuilder()
        .setFlock(true)
        .setOwner(owner)
        .setType(type)
        .setLast(LockList.END)
        .build();
  }

  private static FileLock range(long owner, FileLock.Type type, long at) {
    return FileLock.newBuilder().setOwner(owner).setType(type).setFirst(at).setLast(at).build();
  }

  private static void lock(Vfs on, long handle, FileLock.Type type) throws IOException {
    lock(on, handle, flock(handle, type));
  }

  private static void lock(Vfs on, long handle, FileLock lock) throws IOException {
    Answer answer = new Answer();
    on.locks().set(handle, lock, answer);
    answer.granted.join();
  }

  private static final class Answer implements FileLocks.LockWaiter {
    final AtomicBoolean interrupted = new AtomicBoolean();
    final CompletableFuture<Boolean> granted = new CompletableFuture<>();

    @Override
    public boolean isInterrupted() {
      return interrupted.get();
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

  @Test
  void a_change_whose_reply_was_lost_does_not_undo_what_another_host_did_since() throws Exception {
    long handle = create("file");
    InodeId file = vfs.handles().inodeOf(handle);
    SetAttributes set = SetAttributes.newBuilder().setInode(file.value()).build();
    expiring(
        KindCase.SET_ATTRIBUTES,
        Loss.REPLY,
        () -> other.vfs.attributes().set(set.toBuilder().setMode(0600)),
        () -> vfs.attributes().set(set.toBuilder().setMode(0777)));
    vfs.writes().write(handle, 0, random(1, 100));
    expiring(
        KindCase.COMMIT,
        Loss.REPLY,
        () -> other.vfs.attributes().set(set.toBuilder().setLength(0)),
        () -> vfs.writes().flush(handle));

    assertThat(other.namespace.freshAttributes(file).mode()).isEqualTo(0600);
    assertThat(other.namespace.freshAttributes(file).length()).isZero();
  }

  @ParameterizedTest
  @EnumSource
  void a_file_whose_open_was_in_flight_is_open_in_the_new_session(Loss loss) throws Exception {
    long theirs = other.vfs.handles().createOpen(CALLER, ROOT, name("file"), 0644).handle();
    InodeId file = other.vfs.handles().inodeOf(theirs);
    other.vfs.handles().release(theirs);
    other.meta.opens().reportNow();
    long handle =
        expiring(
            request -> request instanceof ReadRequest read && read.hasOpen(),
            loss,
            NOTHING,
            () -> vfs.handles().open(file, OpenMode.WRITE).handle());

    other.vfs.entries().unlink(ROOT, name("file"));

    vfs.writes().write(handle, 0, random(1, 100));
    vfs.writes().flush(handle);
    assertThat(other.namespace.freshAttributes(file).length()).isEqualTo(100);
  }

  @ParameterizedTest
  @EnumSource
  void a_lock_holder_continues_through_expiries_at_lock_commit_and_unlock(Loss loss)
      throws Exception {
    long ours = create("file");
    long theirs = openElsewhere("file");

    expiring(KindCase.SET_LOCK, loss, () -> lock(vfs, ours, EXCLUSIVE));
    assertThat(refusal(() -> lock(other.vfs, theirs, SHARED))).isEqualTo(ErrorCode.EAGAIN);
    vfs.writes().write(ours, 0, random(1, 100));
    expiring(KindCase.COMMIT, loss, () -> vfs.writes().flush(ours));
    vfs.writes().write(ours, 100, random(2, 100));
    assertThat(refusal(() -> lock(other.vfs, theirs, SHARED))).isEqualTo(ErrorCode.EAGAIN);
    expiring(KindCase.SET_LOCK, loss, () -> lock(vfs, ours, NONE));

    lock(other.vfs, theirs, EXCLUSIVE);
    assertThat(read(other.vfs, vfs.handles().inodeOf(ours), 100, 200)).isEqualTo(random(2, 100));
  }

  @Test
  void a_lock_whose_reply_was_lost_is_not_granted_while_another_host_holds_it() throws Exception {
    long ours = create("file");
    long theirs = openElsewhere("file");

    Step taken = () -> lock(other.vfs, theirs, EXCLUSIVE);
    Step locking = () -> lock(vfs, ours, EXCLUSIVE);

    assertThat(refusal(() -> expiring(KindCase.SET_LOCK, Loss.REPLY, taken, locking)))
        .isEqualTo(ErrorCode.EAGAIN);
  }

  @Test
  void idle_programs_get_their_locks_back_although_others_took_compatible_ones() throws Exception {
    long ours = create("file");
    long theirs = openElsewhere("file");
    InodeId file = vfs.handles().inodeOf(ours);
    lock(vfs, ours, range(1, EXCLUSIVE, 0));
    lock(vfs, ours, range(2, SHARED, 5));

    partition(() -> lock(other.vfs, theirs, range(3, SHARED, 5)));

    Deadline deadline = Deadline.in(Duration.ofSeconds(30));
    while (other.namespace.locks().of(file).size() < 3 && !deadline.hasPassed()) {
      LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(5));
    }
    assertThat(other.namespace.locks().of(file))
        .extracting(FileLock::getOwner)
        .containsExactlyInAnyOrder(1L, 2L, 3L);
  }

  @Test
  void locks_survive_an_expiry_during_their_reclaim() throws Exception {
    long ours = create("file");
    long theirs = openElsewhere("file");
    lock(vfs, ours, EXCLUSIVE);
    CompletableFuture<Boolean> failed = link.failAt(change(KindCase.RECLAIM_LOCKS), Loss.REPLY);
    link.expire(meta.session(), meta.fileSystem());
    meta.heartbeatNow();
    failed.get(30, TimeUnit.SECONDS);

    partition(NOTHING);

    vfs.writes().write(ours, 0, random(1, 100));
    vfs.writes().flush(ours);
    assertThat(refusal(() -> lock(other.vfs, theirs, SHARED))).isEqualTo(ErrorCode.EAGAIN);
  }

  /** A lock file guards other files, so its own version says nothing. */
  @Test
  void a_holder_is_fenced_when_another_host_took_and_released_its_lock() throws Exception {
    long ours = create("file");
    long untouched = create("untouched");
    long theirs = openElsewhere("file");
    lock(vfs, ours, EXCLUSIVE);
    lock(vfs, untouched, EXCLUSIVE);

    partition(
        () -> {
          lock(other.vfs, theirs, SHARED);
          lock(other.vfs, theirs, NONE);
        });

    assertThat(refusal(() -> vfs.writes().write(ours, 0, random(1, 100)))).isEqualTo(ErrorCode.EIO);
    assertThat(refusal(() -> lock(vfs, ours, NONE))).isEqualTo(ErrorCode.EIO);
    lock(vfs, ours, EXCLUSIVE);
    vfs.writes().write(untouched, 0, random(1, 100));
    lock(vfs, untouched, NONE);
  }

  @Test
  void a_commit_in_flight_never_lands_after_another_host_took_the_lock() throws Exception {
    long ours = create("file");
    long theirs = openElsewhere("file");
    lock(vfs, ours, EXCLUSIVE);
    vfs.writes().write(ours, 0, random(1, 100));
    Step overtaken =
        () -> {
          lock(other.vfs, theirs, EXCLUSIVE);
          other.vfs.writes().write(theirs, 0, random(2, 50));
          lock(other.vfs, theirs, NONE);
        };

    assertThat(
            refusal(
                () ->
                    expiring(
                        KindCase.COMMIT, Loss.REQUEST, overtaken, () -> vfs.writes().flush(ours))))
        .isEqualTo(ErrorCode.EIO);

    assertThat(read(other.vfs, vfs.handles().inodeOf(ours), 0, 200)).isEqualTo(random(2, 50));
  }

  @Test
  void a_signal_ends_a_wait_for_a_lock_while_the_request_of_another_waiter_hangs()
      throws Exception {
    long ours = create("file");
    long theirs = openElsewhere("file");
    lock(other.vfs, theirs, EXCLUSIVE);
    Answer first = new Answer();
    Answer second = new Answer();
    vfs.locks().await(ours, flock(1, SHARED), first);
    vfs.locks().await(ours, flock(2, EXCLUSIVE), second);
    CompletableFuture<Boolean> hangs = link.failAt(change(KindCase.SET_LOCK), Loss.REQUEST);
    lock(other.vfs, theirs, SHARED); // only the first waiter gets a turn
    hangs.get();

    second.interrupted.set(true);

    assertThat(second.granted)
        .failsWithin(Duration.ofSeconds(20))
        .withThrowableThat()
        .havingCause()
        .isInstanceOfSatisfying(
            ErrorCodeException.class, e -> assertThat(e.errorCode()).isEqualTo(ErrorCode.EINTR));
  }

  @Test
  void without_stored_replies_only_what_is_safe_is_retried() throws Exception {
    link.forgetExpiredSessions();
    long handle = create("file");
    vfs.writes().write(handle, 0, random(1, 100));
    expiring(KindCase.COMMIT, Loss.REPLY, () -> vfs.writes().flush(handle));
    expiring(KindCase.SET_LOCK, Loss.REPLY, () -> lock(vfs, handle, EXCLUSIVE));

    assertThat(refusal(() -> expiring(KindCase.CREATE, Loss.REPLY, () -> create("unknown"))))
        .isEqualTo(ErrorCode.EIO);
    assertThat(refusal(() -> vfs.writes().write(handle, 0, random(2, 100))))
        .isEqualTo(ErrorCode.EIO);
    assertThat(read(other.vfs, vfs.handles().inodeOf(handle), 0, 200)).isEqualTo(random(1, 100));
  }

  @Test
  void on_volumes_a_reservation_is_retried_and_a_lost_commit_reply_is_recovered() throws Exception {
    cluster.createVolumeFileSystem("volumes", 4, 129);
    cluster.connectThrough(link.address());
    try (LocalVolumeMount volumes = new LocalVolumeMount(cluster, "volumes")) {
      cluster.connectThrough(null);
      vfs = volumes.vfs;
      meta = volumes.meta;
      long handle = create("file");
      lock(vfs, handle, EXCLUSIVE);
      expiring(
          KindCase.RESERVE,
          Loss.REPLY,
          () -> {
            vfs.writes().write(handle, 0, random(1, 8192));
            vfs.writes().flush(handle);
          });
      vfs.writes().write(handle, 8192, random(2, 8192));
      expiring(KindCase.COMMIT_BLOCKS, Loss.REPLY, () -> vfs.writes().flush(handle));

      assertThat(read(vfs, vfs.handles().inodeOf(handle), 0, 8192)).isEqualTo(random(1, 8192));
      assertThat(read(vfs, vfs.handles().inodeOf(handle), 8192, 9000)).isEqualTo(random(2, 8192));
      vfs.handles().release(handle);
    }
  }
}
