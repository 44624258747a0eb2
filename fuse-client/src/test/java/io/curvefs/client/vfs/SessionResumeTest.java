package io.curvefs.client.vfs;

import static io.curvefs.client.vfs.OnLocalMount.CALLER;
import static io.curvefs.client.vfs.OnLocalMount.name;
import static io.curvefs.client.vfs.OnLocalMount.random;
import static io.curvefs.client.vfs.OnLocalMount.read;
import static io.curvefs.client.vfs.OnLocalMount.refusal;
import static io.curvefs.client.vfs.WritebackFixture.awaitThat;
import static io.curvefs.proto.FileLock.Type.EXCLUSIVE;
import static io.curvefs.proto.FileLock.Type.NONE;
import static io.curvefs.proto.FileLock.Type.SHARED;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.meta.usage.QuotaClient;
import io.curvefs.client.mount.options.MountOptions;
import io.curvefs.client.state.MountState;
import io.curvefs.client.state.RecordKind;
import io.curvefs.client.state.RequestScope;
import io.curvefs.client.testing.FaultyLink;
import io.curvefs.client.testing.FaultyLink.Loss;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.posix.LockList;
import io.curvefs.proto.FileLock;
import io.curvefs.proto.FileType;
import io.curvefs.proto.MutateReply;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.MutateRequest.KindCase;
import io.curvefs.proto.Quota;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.SetXattr;
import io.curvefs.runtime.rpc.ClientCredentials;
import io.curvefs.runtime.rpc.RpcClient;
import io.curvefs.runtime.rpc.RpcMethod;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

/** What the metaservers and other mounts see when a mount's worker is replaced. */
@Timeout(120)
class SessionResumeTest {
  private static final InodeId ROOT = InodeId.ROOT;

  /** Those of a real mount, which uses leases. */
  private static final MetaOptions OPTIONS = MountOptions.parse("", true, Path.of("/root")).meta();

  private static LocalCluster cluster;
  private static int number;

  private String fileSystem;
  private FaultyLink link;
  private LocalMount mount;
  private LocalMount other;

  /** What the last worker that was killed has left. */
  private MountState state;

  private SessionId killedSession;
  private long requestId;

  @FunctionalInterface
  private interface Step {
    void run() throws Exception;
  }

  @BeforeAll
  static void startCluster(@TempDir Path directory) throws IOException {
    cluster = LocalCluster.start(directory, 1, 3, LocalCluster.SHORT_COOLDOWN);
  }

  @AfterAll
  static void stopCluster() {
    cluster.close();
  }

  @BeforeEach
  void mount() throws IOException {
    fileSystem = "fs" + ++number;
    cluster.createFileSystem(fileSystem);
    link = new FaultyLink(cluster);
    cluster.connectThrough(null);
    other = new LocalMount(cluster, fileSystem);
    cluster.connectThrough(link.address());
    state = MountState.inMemory();
    start();
  }

  @AfterEach
  void unmount() throws IOException {
    link.heal();
    mount.vfs.locks().close();
    mount.close();
    other.close();
    link.close();
  }

  private void start() throws IOException {
    link.heal();
    mount = new LocalMount(cluster, fileSystem, OPTIONS, state);
  }

  private void kill() throws IOException {
    killedSession = mount.meta.session();
    link.fail();
    state = mount.meta.state().afterCrash();
    mount.meta.detach();
    mount.vfs.locks().close();
    mount.crash();
  }

  private void expire() throws IOException {
    link.expire(killedSession, other.meta.fileSystem());
  }

  private void restart(boolean sessionExpires) throws IOException {
    kill();
    if (sessionExpires) {
      expire();
    }
    start();
  }

  /** Kills the worker while a FUSE request has a mutation in flight, and returns that mutation. */
  @CanIgnoreReturnValue
  private MutateRequest killDuring(KindCase kind, Loss loss, Step call) throws Exception {
    AtomicReference<MutateRequest> sent = new AtomicReference<>();
    CompletableFuture<Boolean> failed =
        link.failAt(
            request ->
                request instanceof MutateRequest change
                    && change.getKindCase() == kind
                    && sent.compareAndSet(null, change),
            loss);
    long id = ++requestId;
    Thread caller =
        new Thread(
            new FutureTask<>(
                () -> {
                  mount.meta.state().beginRequest(id, false);
                  call.run();
                  return true;
                }));
    caller.start();
    failed.get();
    killedSession = mount.meta.session();
    state = mount.meta.state().afterCrash();
    caller.interrupt();
    mount.meta.detach();
    caller.join();
    mount.vfs.locks().close();
    mount.crash();
    return sent.get();
  }

  private void resend(Step call) throws Exception {
    RequestScope request = mount.meta.state().beginRequest(requestId, true);
    try {
      call.run();
    } finally {
      request.end();
    }
  }

  /** Delivers a dead worker's request late. */
  private static void deliver(MutateRequest request) {
    try (RpcClient rpc = new RpcClient(1, ClientCredentials.none())) {
      rpc.call(
              cluster.addresses().get(0),
              RpcMethod.MUTATE,
              request,
              MutateReply.class,
              Duration.ofSeconds(60))
          .handle((reply, failure) -> true)
          .join();
    }
  }

  @CanIgnoreReturnValue
  private long create(String file) throws IOException {
    return mount.vfs.handles().createOpen(CALLER, ROOT, name(file), 0644).handle();
  }

  @CanIgnoreReturnValue
  private InodeId mkdir(InodeId parent, String directory) throws IOException {
    return mount
        .vfs
        .entries()
        .make(CALLER, parent, name(directory), FileType.DIRECTORY, 0755, 0)
        .id();
  }

  private InodeId find(InodeId directory, String file) throws IOException {
    return other.namespace.fetchChild(directory, name(file));
  }

  private long openElsewhere(String file) throws IOException {
    return other.vfs.handles().open(find(ROOT, file), OpenMode.WRITE).handle();
  }

  private static FileLock flock(long owner, FileLock.Type type) {
    return FileLock.newBuilder()
        .setFlock(true)
        .setOwner(owner)
        .setType(type)
        .setLast(LockList.END)
        .build();
  }

  private static FileLock range(long owner, FileLock.Type type, long first, long last) {
    return FileLock.newBuilder()
        .setOwner(owner)
        .setType(type)
        .setFirst(first)
        .setLast(last)
        .setPid(77)
        .build();
  }

  private static void lock(LocalMount on, long handle, FileLock lock) throws IOException {
    Answer answer = new Answer();
    on.vfs.locks().set(handle, lock, answer);
    answer.granted.join();
  }

  /** Returns the locks that the metaservers have on a file, without their sessions. */
  private List<FileLock> locksOn(InodeId file) throws IOException {
    return other.namespace.locks().of(file).stream()
        .map(lock -> lock.toBuilder().clearSession().build())
        .toList();
  }

  private static final class Answer implements FileLocks.LockWaiter {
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

  // ---- mutations ----

  @Test
  void successors_keep_the_session_and_overwrite_no_slice() throws Exception {
    SessionId session = mount.meta.session();
    for (int worker = 0; worker < 3; worker++) {
      long handle = create("file" + worker);
      mount.vfs.writes().write(handle, 0, random(worker, 1000));
      mount.vfs.writes().flush(handle);
      restart(false);
      assertThat(mount.meta.session()).isEqualTo(session);
    }
    for (int worker = 0; worker < 3; worker++) {
      assertThat(read(other.vfs, find(ROOT, "file" + worker), 0, 2000))
          .isEqualTo(random(worker, 1000));
    }
  }

  /** Applied twice, each of these fails or undoes itself. */
  @ParameterizedTest
  @CsvSource({"REQUEST, false", "REPLY, false", "REQUEST, true", "REPLY, true"})
  @Tag("extended")
  void a_resent_request_takes_effect_once(Loss loss, boolean sessionExpires) throws Exception {
    record Case(KindCase kind, Step call) {}
    InodeId second = mount.vfs.handles().inodeOf(create("second"));
    SetXattr set =
        SetXattr.newBuilder()
            .setInode(second.value())
            .setName(name("user.a"))
            .setValue(name("1"))
            .build();
    mount.namespace.setXattr(set.toBuilder());
    for (Case each :
        List.of(
            new Case(KindCase.CREATE, () -> create("first")),
            new Case(KindCase.CREATE, () -> mkdir(ROOT, "dir")),
            new Case(KindCase.LINK, () -> mount.vfs.entries().link(second, ROOT, name("link"))),
            new Case(
                KindCase.RENAME,
                () -> mount.vfs.entries().rename(ROOT, name("link"), find(ROOT, "dir"), name("x"))),
            new Case(
                KindCase.EXCHANGE,
                () -> mount.vfs.entries().exchange(ROOT, name("first"), ROOT, name("second"))),
            new Case(
                KindCase.UNLINK, () -> mount.vfs.entries().unlink(find(ROOT, "dir"), name("x"))),
            new Case(
                KindCase.REMOVE_DIR, () -> mount.vfs.entries().removeDirectory(ROOT, name("dir"))),
            new Case(
                KindCase.REMOVE_XATTR, () -> mount.namespace.removeXattr(second, set.getName())))) {
      killDuring(each.kind, loss, each.call);
      if (sessionExpires) {
        expire();
      }
      start();
      resend(each.call);
    }

    assertThat(find(ROOT, "first")).isEqualTo(second);
    assertThat(other.namespace.freshAttributes(second).nlink()).isEqualTo(1);
    assertThat(refusal(() -> find(ROOT, "dir"))).isEqualTo(ErrorCode.ENOENT);
    assertThat(other.meta.reads().xattrNames(second)).isEmpty();
  }

  @ParameterizedTest
  @EnumSource
  void the_outcome_survives_successors_that_die_before_the_resend(Loss loss) throws Exception {
    killDuring(KindCase.CREATE, loss, () -> create("file"));
    for (int worker = 0; worker < 2; worker++) {
      start();
      create("other" + worker); // must not take the slot that holds the reply
      kill();
    }
    start();

    resend(
        () ->
            assertThat(mount.vfs.handles().inodeOf(create("file"))).isEqualTo(find(ROOT, "file")));
  }

  @Test
  void a_request_keeps_its_reply_until_the_kernel_has_it() throws Exception {
    RequestScope unanswered = mount.meta.state().beginRequest(++requestId, false);
    InodeId made = mkdir(ROOT, "dir");
    mount.meta.state().beginRequest(requestId + 1, false).end();
    mkdir(ROOT, "another");
    restart(false);
    unanswered.end();

    resend(() -> assertThat(mkdir(ROOT, "dir")).isEqualTo(made));
    assertThat(refusal(() -> mkdir(ROOT, "dir"))).isEqualTo(ErrorCode.EEXIST);
  }

  @Test
  void a_resent_truncate_leaves_what_another_host_wrote_since() throws Exception {
    InodeId file = mount.vfs.handles().inodeOf(create("file"));
    Step truncate =
        () ->
            mount
                .vfs
                .attributes()
                .set(SetAttributes.newBuilder().setInode(file.value()).setLength(0));
    killDuring(KindCase.SET_ATTRIBUTES, Loss.REPLY, truncate);
    start();
    long elsewhere = openElsewhere("file");
    other.vfs.writes().write(elsewhere, 0, random(1, 100));
    other.vfs.writes().flush(elsewhere);

    resend(truncate);

    assertThat(read(mount.vfs, file, 0, 200)).isEqualTo(random(1, 100));
  }

  @Test
  void a_resent_create_is_not_rejected_by_the_quota_that_it_has_filled() throws Exception {
    InodeId tree = mkdir(ROOT, "tree");
    new QuotaClient(mount.meta).set(tree, Quota.newBuilder().setInodesMax(1).build());
    mount.namespace.freshAttributes(tree);
    killDuring(KindCase.CREATE, Loss.REPLY, () -> mkdir(tree, "only"));
    start();

    resend(() -> assertThat(mkdir(tree, "only")).isEqualTo(find(tree, "only")));
  }

  @Test
  void an_unknown_outcome_is_an_error_and_is_not_repeated() throws Exception {
    InodeId first = mount.vfs.handles().inodeOf(create("first"));
    create("second");
    Step exchange = () -> mount.vfs.entries().exchange(ROOT, name("first"), ROOT, name("second"));
    killDuring(KindCase.EXCHANGE, Loss.REPLY, exchange);
    expire();
    link.forgetExpiredSessions();
    start();

    assertThat(refusal(() -> resend(exchange))).isEqualTo(ErrorCode.EIO);
    assertThat(find(ROOT, "second")).isEqualTo(first);
  }

  @Test
  void a_dead_workers_commit_cannot_arrive_after_its_successor_has_started() throws Exception {
    long handle = create("file");
    InodeId file = mount.vfs.handles().inodeOf(handle);
    mount.vfs.writes().write(handle, 0, random(1, 100));
    MutateRequest commit =
        killDuring(KindCase.COMMIT, Loss.REQUEST, () -> mount.vfs.writes().flush(handle));
    start();

    deliver(commit);

    assertThat(other.namespace.freshAttributes(file).length()).isZero();
  }

  // ---- open files and leases ----

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void an_open_file_stays_readable_when_it_is_removed_and_is_deleted_after_its_close(
      boolean sessionExpires) throws Exception {
    long written = other.vfs.handles().createOpen(CALLER, ROOT, name("file"), 0644).handle();
    InodeId file = other.vfs.handles().inodeOf(written);
    other.vfs.writes().write(written, 0, random(1, 1000));
    other.vfs.handles().release(written);
    other.meta.opens().reportNow();
    long handle = mount.vfs.handles().open(file, OpenMode.READ).handle();
    mount.vfs.entries().unlink(ROOT, name("file"));

    restart(sessionExpires);
    mount.meta.opens().reportNow();

    ByteBuffer content = ByteBuffer.allocate(2000);
    mount.vfs.reads().read(handle, 0, content);
    assertThat(content.flip()).isEqualTo(random(1, 1000));
    mount.vfs.handles().release(handle);
    mount.meta.opens().reportNow();
    cluster.inHaste(
        () ->
            awaitThat(
                "the orphan to be deleted",
                () -> refusal(() -> other.namespace.freshAttributes(file)) == ErrorCode.ENOENT));
  }

  @Test
  void a_file_opened_from_the_cache_survives_its_removal_during_the_pause() throws Exception {
    long written = create("file");
    InodeId file = mount.vfs.handles().inodeOf(written);
    mount.vfs.writes().write(written, 0, random(1, 1000));
    mount.vfs.handles().release(written);
    awaitThat(
        "a lease",
        () -> {
          double opens = mount.requests("OPEN");
          mount.vfs.handles().release(mount.vfs.handles().open(file, OpenMode.READ).handle());
          return mount.requests("OPEN") == opens;
        });
    mount.meta.opens().reportNow();
    long handle = mount.vfs.handles().open(file, OpenMode.READ).handle();
    kill();
    FutureTask<Boolean> removal =
        new FutureTask<>(
            () -> {
              other.vfs.entries().unlink(ROOT, name("file"));
              return true;
            });
    new Thread(removal).start();

    start();
    removal.get();

    assertThat(other.namespace.freshAttributes(file).nlink()).isZero();
    ByteBuffer content = ByteBuffer.allocate(2000);
    mount.vfs.reads().read(handle, 0, content);
    assertThat(content.flip()).isEqualTo(random(1, 1000));
  }

  // ---- locks ----

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void locks_keep_their_owners_and_ranges(boolean sessionExpires) throws Exception {
    long handle = create("file");
    InodeId file = mount.vfs.handles().inodeOf(handle);
    long second = mount.vfs.handles().open(file, OpenMode.WRITE).handle();
    lock(mount, handle, flock(1, EXCLUSIVE));
    lock(mount, second, range(2, EXCLUSIVE, 0, 99));
    lock(mount, second, range(2, SHARED, 10, 19));
    List<FileLock> before = locksOn(file);

    for (int worker = 0; worker < 2; worker++) {
      restart(sessionExpires);
      awaitThat("the locks to be held", () -> !locksOn(file).isEmpty());
    }

    assertThat(locksOn(file)).containsExactlyInAnyOrderElementsOf(before);
    assertThat(refusal(() -> lock(mount, second, flock(3, SHARED)))).isEqualTo(ErrorCode.EAGAIN);
    assertThat(mount.vfs.locks().test(handle, range(3, SHARED, 50, 50)).getPid()).isEqualTo(77);
    mount.vfs.locks().closed(file, 2);
    assertThat(locksOn(file)).containsExactly(flock(1, EXCLUSIVE));
    mount.vfs.handles().release(handle);
    assertThat(locksOn(file)).isEmpty();
    MountState left = mount.meta.state().afterCrash();
    assertThat(left.inherited(RecordKind.FILE_LOCKS)).isEmpty();
    assertThat(left.inherited(RecordKind.LOCK_CLAIM)).isEmpty();
  }

  @Test
  void a_lock_that_another_host_took_meanwhile_stays_lost() throws Exception {
    long handle = create("file");
    lock(mount, handle, flock(1, EXCLUSIVE));
    kill();
    expire();
    long elsewhere = openElsewhere("file");
    lock(other, elsewhere, flock(1, EXCLUSIVE));
    lock(other, elsewhere, flock(1, NONE));
    start();

    assertThat(refusal(() -> mount.vfs.writes().write(handle, 0, random(1, 10))))
        .isEqualTo(ErrorCode.EIO);
    restart(false);
    assertThatThrownBy(() -> mount.vfs.writes().write(handle, 0, random(1, 10)))
        .isInstanceOf(ErrorCodeException.class)
        .hasMessageContaining("locks of inode");
  }

  /** The request is never resent, as on an old kernel, and its first copy arrives late. */
  @ParameterizedTest
  @EnumSource
  void a_first_lock_in_flight_is_known_if_it_was_taken(Loss loss) throws Exception {
    long handle = create("file");
    InodeId file = mount.vfs.handles().inodeOf(handle);
    MutateRequest request =
        killDuring(KindCase.SET_LOCK, loss, () -> lock(mount, handle, flock(1, EXCLUSIVE)));
    start();
    deliver(request);

    assertThat(locksOn(file)).hasSize(loss == Loss.REPLY ? 1 : 0);
    assertThat(mount.vfs.locks().areHeldOn(file)).isEqualTo(loss == Loss.REPLY);
    mount.vfs.handles().release(handle);
    assertThat(locksOn(file)).isEmpty();
  }

  @ParameterizedTest
  @CsvSource({"REQUEST, false", "REPLY, false", "REQUEST, true", "REPLY, true"})
  @Tag("extended")
  void resent_lock_changes_end_as_without_a_crash(Loss loss, boolean sessionExpires)
      throws Exception {
    long handle = create("file");
    InodeId file = mount.vfs.handles().inodeOf(handle);
    List<FileLock> expected = List.of();
    for (FileLock change :
        List.of(
            range(1, EXCLUSIVE, 0, 99),
            range(2, SHARED, 200, 299),
            range(1, NONE, 40, 59),
            range(2, NONE, 0, 299),
            range(1, NONE, 0, 299))) {
      MutateRequest request =
          killDuring(KindCase.SET_LOCK, loss, () -> lock(mount, handle, change));
      if (sessionExpires) {
        expire();
      }
      start();
      resend(() -> lock(mount, handle, change));
      deliver(request);

      expected = LockList.with(expected, change);
      assertThat(locksOn(file)).containsExactlyInAnyOrderElementsOf(expected);
    }
    assertThat(mount.vfs.locks().areHeldOn(file)).isFalse();
  }

  @Test
  void a_late_unlock_does_not_release_the_successors_lock() throws Exception {
    long handle = create("file");
    lock(mount, handle, flock(1, EXCLUSIVE));
    MutateRequest unlock =
        killDuring(KindCase.SET_LOCK, Loss.REQUEST, () -> lock(mount, handle, flock(1, NONE)));
    start();

    deliver(unlock);

    assertThat(locksOn(mount.vfs.handles().inodeOf(handle))).containsExactly(flock(1, EXCLUSIVE));
  }

  @Test
  void the_lock_of_a_process_that_closed_the_file_is_released_without_a_resend() throws Exception {
    long handle = create("file");
    InodeId file = mount.vfs.handles().inodeOf(handle);
    lock(mount, handle, range(1, EXCLUSIVE, 0, 9));
    killDuring(KindCase.SET_LOCK, Loss.REQUEST, () -> mount.vfs.locks().closed(file, 1));
    start();

    awaitThat("the lock to be released", () -> locksOn(file).isEmpty());
  }

  @Test
  void a_waiter_gets_no_reply_during_a_handover() throws Exception {
    long handle = create("file");
    InodeId file = mount.vfs.handles().inodeOf(handle);
    long elsewhere = openElsewhere("file");
    lock(other, elsewhere, flock(1, EXCLUSIVE));
    Answer waiter = new Answer();
    mount.vfs.locks().await(handle, flock(2, EXCLUSIVE), waiter);
    mount.meta.state().prepare();

    lock(other, elsewhere, flock(1, NONE));
    awaitThat("the lock to be taken", () -> mount.vfs.locks().hasAny(file, new LockOwner(2, true)));
    assertThat(locksOn(file)).containsExactly(flock(2, EXCLUSIVE));
    assertThat(waiter.granted).isNotDone();

    mount.meta.state().resume();
    assertThat(waiter.granted.get()).isTrue();
  }
}
