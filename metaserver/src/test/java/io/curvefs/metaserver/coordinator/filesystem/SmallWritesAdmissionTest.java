package io.curvefs.metaserver.coordinator.filesystem;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.RaftGroupId;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.coordinator.CoordinatorFixture;
import io.curvefs.metaserver.coordinator.leader.Coordinator;
import io.curvefs.proto.AdvanceSmallWrites;
import io.curvefs.proto.BucketOptions;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.CoordinatorChange;
import io.curvefs.proto.CoordinatorOutcome;
import io.curvefs.proto.CoordinatorOutcome.Kind;
import io.curvefs.proto.CreateFsRequest;
import io.curvefs.proto.ObjectStoreConfig;
import io.curvefs.proto.OpenSession;
import io.curvefs.proto.ParticipateReply;
import io.curvefs.proto.ParticipateRequest;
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

  private void release() throws Exception {
    setBucket(
        SetBucketRequest.newBuilder().setFileSystem("a").setBucket("released-0123456789abcdef:b"));
  }

  /** Proposes a session as the coordinators of earlier releases did. */
  private CoordinatorOutcome openWithoutSupport() throws Exception {
    Session.Builder session =
        Session.newBuilder().setFileSystem(routing("a").getFileSystem().getId());
    return coordinator
        .propose(
            Objects.requireNonNull(coordinator.leaderTerm()),
            CoordinatorChange.newBuilder()
                .setOpenSession(OpenSession.newBuilder().setSession(session)))
        .get();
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
  void the_log_rejects_an_older_session_or_an_activation_that_lost_a_race() throws Exception {
    createWithSmallWrites();
    int id = routing("a").getFileSystem().getId();
    Coordinator.LeaderTerm term = Objects.requireNonNull(coordinator.leaderTerm());
    assertThat(openWithoutSupport().getKind()).isEqualTo(Kind.NOT_DRAINED);
    assertBusy(this::release);
    finishDrain();
    assertThat(openWithoutSupport().getKind()).isEqualTo(Kind.DONE);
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
    assertBusy(this::release);
    assertThat(settle()).isEqualTo(State.DRAINING);
    assertThatThrownBy(this::release).hasMessageContaining("has no leader");

    brokenGroups.clear();
    assertThat(settleAfterRetryWait()).as("the client gave up").isEqualTo(State.ACTIVE);
  }

  @Test
  void switching_on_waits_for_existing_sessions_and_switching_off_for_the_backlog()
      throws Exception {
    create("a");
    open("a");
    int session = openWithoutSupport().getId();
    Objects.requireNonNull(coordinator.leaderTerm()).leases().begin(new SessionId(session));
    set(false);

    set(true);
    assertThat(settle()).isEqualTo(State.DRAINED);
    epochOfBeat(session);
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
  }

  @Test
  void objects_are_released_only_after_the_drain() throws Exception {
    createWithSmallWrites();
    assertBusy(this::release);
    finishDrain();
    release();
    assertThat(settleAfterRetryWait()).isEqualTo(State.DRAINED);
  }
}
