package io.curvefs.metaserver.gc;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.session.SessionOpenInodeTracker;
import io.curvefs.metaserver.state.FileLockRows;
import io.curvefs.metaserver.state.ReplyCache;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.testing.LocalGroup;
import io.curvefs.proto.AdmitSession;
import io.curvefs.proto.FileLock;
import io.curvefs.proto.HeldLocks;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.Mutation;
import io.curvefs.proto.RequestId;
import io.curvefs.proto.Timestamp;
import io.curvefs.runtime.time.WallClock;
import java.nio.file.Path;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(120)
class SessionReaperTest {
  private static final SessionOpenInodeTracker.FileKey FILE =
      new SessionOpenInodeTracker.FileKey(LocalGroup.FILE_SYSTEM, new InodeId(5));

  @TempDir Path directory;
  private LocalGroup local;

  @BeforeEach
  void start() throws Exception {
    local = new LocalGroup(directory);
  }

  @AfterEach
  void stop() {
    local.close();
  }

  private static SessionReaper endedSessions(
      Function<SessionId, CompletableFuture<Boolean>> isLive) {
    return new SessionReaper(isLive, WallClock.SYSTEM);
  }

  private void admit(int session) throws Exception {
    local.apply(
        LogEntry.newBuilder().setAdmitSession(AdmitSession.newBuilder().setSession(session)));
  }

  @Test
  void a_session_of_whose_end_nobody_told_the_group_no_longer_keeps_files() throws Exception {
    admit(3);
    local.restart();
    assertThat(local.leadership().opens().mayBeOpen(FILE)).isTrue();

    endedSessions(session -> CompletableFuture.completedFuture(false))
        .expire(local.group(), local.leadership());

    assertThat(ReplyCache.isAdmitted(local.group().rows(), 3)).isFalse();
    assertThat(local.leadership().opens().mayBeOpen(FILE)).isFalse();
  }

  @Test
  void replies_and_locks_of_an_expired_session_are_kept_for_a_while_and_then_deleted()
      throws Exception {
    RequestId ended = lock(3);
    RequestId live = lock(4);
    Function<SessionId, CompletableFuture<Boolean>> isLive =
        session -> CompletableFuture.completedFuture(session.value() == 4);
    RowView rows = local.group().rows();

    endedSessions(isLive).expire(local.group(), local.leadership());
    assertThat(ReplyCache.lastReply(rows, ended)).isNotNull();
    assertThat(locks().getExpiredList()).extracting(FileLock::getSession).containsExactly(3);

    Timestamp later = Timestamp.newBuilder().setSeconds(ReplyCache.keptUntil(rows, 3) + 1).build();
    new SessionReaper(isLive, () -> later).expire(local.group(), local.leadership());
    assertThat(ReplyCache.lastReply(rows, ended)).isNull();
    assertThat(locks().getExpiredList()).isEmpty();
    assertThat(ReplyCache.lastReply(rows, live)).isNotNull();
    assertThat(locks().getLocksList()).extracting(FileLock::getSession).containsExactly(4);

    local.apply(LogEntry.newBuilder().setExpireSession(ReplyCache.expiry(3, later)));
    assertThat(ReplyCache.keptUntil(rows, 3)).as("after a late duplicate").isZero();
  }

  private RequestId lock(int session) throws Exception {
    admit(session);
    RequestId request = RequestId.newBuilder().setSession(session).setSequence(1).build();
    Mutation.Builder mutation =
        Mutation.newBuilder().setFileSystem(LocalGroup.FILE_SYSTEM).setRequest(request);
    mutation
        .addEffectsBuilder()
        .getSetLockBuilder()
        .setInode(InodeId.ROOT.value())
        .setLock(FileLock.newBuilder().setType(FileLock.Type.SHARED));
    local.apply(LogEntry.newBuilder().setMutation(mutation));
    return request;
  }

  private HeldLocks locks() {
    return FileLockRows.row(local.group().rows(), LocalGroup.FILE_SYSTEM, InodeId.ROOT.value());
  }

  @Test
  void sessions_that_live_stay() throws Exception {
    admit(3);
    admit(4);

    endedSessions(session -> CompletableFuture.completedFuture(session.value() == 4))
        .expire(local.group(), local.leadership());

    assertThat(ReplyCache.isAdmitted(local.group().rows(), 3)).isFalse();
    assertThat(ReplyCache.isAdmitted(local.group().rows(), 4)).isTrue();
  }

  @Test
  void what_an_admission_that_came_too_late_left_is_removed() throws Exception {
    local.expire(3);
    admit(3);

    endedSessions(session -> CompletableFuture.completedFuture(true))
        .expire(local.group(), local.leadership());

    assertThat(local.group().rows().scan(RowKeys.sessions(), null, 10)).isEmpty();
  }

  @Test
  void without_the_coordinators_word_nothing_happens() throws Exception {
    admit(3);
    SessionReaper ended =
        endedSessions(
            session ->
                CompletableFuture.failedFuture(
                    new ErrorCodeException(ErrorCode.UNREACHABLE, "no coordinator")));

    assertThatThrownBy(() -> ended.expire(local.group(), local.leadership()))
        .isInstanceOf(ErrorCodeException.class);
    assertThat(ReplyCache.isAdmitted(local.group().rows(), 3)).isTrue();
  }
}
