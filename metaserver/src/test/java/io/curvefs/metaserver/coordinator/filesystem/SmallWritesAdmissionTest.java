package io.curvefs.metaserver.coordinator.filesystem;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.coordinator.CoordinatorFixture;
import io.curvefs.metaserver.coordinator.leader.Coordinator;
import io.curvefs.metaserver.coordinator.table.ServerFeatures;
import io.curvefs.proto.AdvanceSmallWrites;
import io.curvefs.proto.BucketOptions;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.CoordinatorChange;
import io.curvefs.proto.CoordinatorOutcome.Kind;
import io.curvefs.proto.CreateFsRequest;
import io.curvefs.proto.HeartbeatRequest;
import io.curvefs.proto.MountWorker;
import io.curvefs.proto.ObjectStoreConfig;
import io.curvefs.proto.OpenSession;
import io.curvefs.proto.OpenSessionRequest;
import io.curvefs.proto.ParticipateReply;
import io.curvefs.proto.ParticipateRequest;
import io.curvefs.proto.ServerHeartbeatRequest;
import io.curvefs.proto.ServerInfo;
import io.curvefs.proto.Session;
import io.curvefs.proto.SetBucketRequest;
import io.curvefs.proto.SetSmallWritesRequest;
import io.curvefs.proto.SmallWrites.State;
import io.curvefs.runtime.rpc.Deadline;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(120)
class SmallWritesAdmissionTest extends CoordinatorFixture {
  /** The fences and uploads that group 2 has received. */
  private final List<String> received = new CopyOnWriteArrayList<>();

  private final CompletableFuture<ParticipateReply> uploaded = new CompletableFuture<>();

  @Override
  protected CompletableFuture<ParticipateReply> ask(
      RaftGroupId target, ParticipateRequest request, Deadline deadline) {
    if (target.value() == 2 && request.hasFenceSmallWrites()) {
      received.add("fence " + request.getFenceSmallWrites().getEpoch());
    }
    return super.ask(target, request, deadline);
  }

  @Override
  protected CompletableFuture<?> upload(RaftGroupId target, int fileSystem, Deadline deadline) {
    if (target.value() != 2) {
      return super.upload(target, fileSystem, deadline);
    }
    received.add("upload");
    return uploaded;
  }

  private void createWithSmallWrites() throws Exception {
    create(
        CreateFsRequest.newBuilder()
            .setName("a")
            .setUuid("a")
            .setSmallWrites(true)
            .setObjectStore(ObjectStoreConfig.newBuilder().setBucket("b")));
  }

  private int openCurrent() throws Exception {
    return ask(CoordinateRequest.newBuilder()
            .setOpenSession(
                OpenSessionRequest.newBuilder().setFileSystem("a").setInlineBlocks(true)))
        .getSession();
  }

  private void heartbeat(int session, boolean inlineBlocks) throws Exception {
    ask(
        CoordinateRequest.newBuilder()
            .setHeartbeat(
                HeartbeatRequest.newBuilder()
                    .setSession(session)
                    .setWorker(MountWorker.newBuilder().setInlineBlocks(inlineBlocks))));
  }

  private void register(int id, int features) throws Exception {
    ServerInfo.Builder server =
        ServerInfo.newBuilder()
            .setId(id)
            .setHost("127.0.0.1")
            .setPort(2 * id)
            .setFeatures(features);
    ask(
        CoordinateRequest.newBuilder()
            .setServerHeartbeat(ServerHeartbeatRequest.newBuilder().setServer(server)));
  }

  private void set(boolean enabled) throws Exception {
    ask(
        CoordinateRequest.newBuilder()
            .setSetSmallWrites(
                SetSmallWritesRequest.newBuilder().setFileSystem("a").setEnabled(enabled)));
  }

  /** Lets the job take every step that is due, and returns the resulting state. */
  private State settle() throws Exception {
    for (int step = 0; step < 3; step++) {
      smallWritesThread.submit(smallWrites::tick).get();
    }
    return routing("a").getFileSystem().getSmallWrites().getState();
  }

  private State settleAfterRetryWait() throws Exception {
    smallWritesNanos.addAndGet(SmallWritesJob.RETRY_WAIT.toNanos());
    return settle();
  }

  private void finishDrain() throws Exception {
    assertThat(settle()).isEqualTo(State.DRAINING);
    uploaded.complete(ParticipateReply.getDefaultInstance());
    assertThat(settle()).isEqualTo(State.DRAINED);
  }

  private static void assertBusy(ThrowingCallable request) {
    assertThatThrownBy(request)
        .cause()
        .isInstanceOfSatisfying(
            ErrorCodeException.class, e -> assertThat(e.errorCode()).isEqualTo(ErrorCode.BUSY));
  }

  @Test
  void older_clients_share_one_drain_and_suspend_small_writes_until_the_last_leaves()
      throws Exception {
    createWithSmallWrites();
    for (int client = 0; client < 100; client++) {
      assertBusy(() -> open("a"));
    }
    assertThat(openCurrent()).isNotZero();
    finishDrain();
    int first = open("a");
    int second = open("a");
    assertThat(received).containsExactly("fence 1", "upload");

    close(first);
    assertThat(settleAfterRetryWait()).isEqualTo(State.DRAINED);
    close(second);
    assertThat(settle()).isEqualTo(State.ACTIVE);

    assertBusy(() -> open("a"));
    assertThat(settle()).isEqualTo(State.DRAINED);
    assertThat(received).containsExactly("fence 1", "upload", "fence 2", "upload");
  }

  @Test
  void the_log_rejects_an_older_session_or_an_activation_that_lost_a_race() throws Exception {
    createWithSmallWrites();
    int id = routing("a").getFileSystem().getId();
    Coordinator.LeaderTerm term = Objects.requireNonNull(coordinator.leaderTerm());
    CoordinatorChange.Builder open =
        CoordinatorChange.newBuilder()
            .setOpenSession(
                OpenSession.newBuilder().setSession(Session.newBuilder().setFileSystem(id)));
    assertThat(coordinator.propose(term, open).get().getKind()).isEqualTo(Kind.NOT_DRAINED);

    assertBusy(() -> open("a"));
    finishDrain();
    open("a");
    CoordinatorChange.Builder activate =
        CoordinatorChange.newBuilder()
            .setAdvanceSmallWrites(
                AdvanceSmallWrites.newBuilder()
                    .setFileSystem(id)
                    .setFrom(routing("a").getFileSystem().getSmallWrites()));
    assertThat(coordinator.propose(term, activate).get().getKind()).isEqualTo(Kind.WRONG_STATE);
  }

  @Test
  void a_waiting_client_learns_why_the_drain_fails() throws Exception {
    createWithSmallWrites();
    uploaded.complete(ParticipateReply.getDefaultInstance());
    brokenGroups.add(1);
    assertBusy(() -> open("a"));
    assertThat(settle()).isEqualTo(State.DRAINING);
    assertThatThrownBy(() -> open("a")).hasMessageContaining("has no leader");

    brokenGroups.clear();
    assertThat(settleAfterRetryWait()).as("the client gave up").isEqualTo(State.ACTIVE);
  }

  @Test
  void a_downgraded_worker_waits_for_the_drain_and_an_upgraded_one_ends_the_suspension()
      throws Exception {
    createWithSmallWrites();
    int session = openCurrent();
    assertBusy(() -> heartbeat(session, false));
    finishDrain();
    heartbeat(session, false);
    assertThat(settleAfterRetryWait()).isEqualTo(State.DRAINED);

    heartbeat(session, true);
    assertThat(settle()).isEqualTo(State.ACTIVE);
  }

  @Test
  void switching_on_waits_for_existing_sessions_and_switching_off_for_the_backlog()
      throws Exception {
    create("a");
    int session = openCurrent();
    set(false);
    assertThat(routing("a").getFormatVersion()).isZero();

    set(true);
    assertThat(settle()).as("the worker may have been downgraded").isEqualTo(State.DRAINED);
    heartbeat(session, true);
    assertThat(settle()).isEqualTo(State.ACTIVE);

    assertBusy(() -> set(false));
    finishDrain();
    set(false);
    assertThat(settleAfterRetryWait()).isEqualTo(State.DRAINED);
  }

  @Test
  void server_side_encryption_switches_small_writes_off() throws Exception {
    createWithSmallWrites();
    setBucket(
        SetBucketRequest.newBuilder()
            .setFileSystem("a")
            .setOptions(BucketOptions.newBuilder().setSse("s3")));
    finishDrain();
    assertThatThrownBy(() -> set(true)).hasMessageContaining("encryption");
    assertThat(routing("a").getFormatVersion()).isEqualTo(7);
  }

  @Test
  void objects_are_released_only_after_the_drain() throws Exception {
    createWithSmallWrites();
    SetBucketRequest.Builder release =
        SetBucketRequest.newBuilder().setFileSystem("a").setBucket("released-0123456789abcdef:b");
    assertBusy(() -> setBucket(release));
    finishDrain();
    setBucket(release);
    assertThat(settleAfterRetryWait()).isEqualTo(State.DRAINED);
  }

  @Test
  void small_writes_and_older_metaservers_exclude_each_other() throws Exception {
    register(1, ServerFeatures.CURRENT);
    register(2, ServerFeatures.FORMAT_6);
    createWithSmallWrites();
    assertThat(routing("a").getFileSystem().hasSmallWrites()).isFalse();
    assertThatThrownBy(() -> set(true)).hasMessageContaining("upgrade");
    assertThat(routing("a").getFormatVersion()).isZero();

    register(2, ServerFeatures.FORMAT_7);
    set(true);
    assertThatThrownBy(() -> register(2, ServerFeatures.FORMAT_6))
        .hasMessageContaining("format version 7");
  }
}
