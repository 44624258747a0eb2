package io.curvefs.metaserver.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.testing.LocalGroup;
import io.curvefs.proto.AdmitSession;
import io.curvefs.proto.BackupDone;
import io.curvefs.proto.BackupGoOn;
import io.curvefs.proto.BackupHold;
import io.curvefs.proto.BackupRead;
import io.curvefs.proto.BackupReply;
import io.curvefs.proto.BackupRequest;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.Outcome;
import io.curvefs.proto.ServerInfo;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(60)
class BackupServiceTest {
  private static final int SECONDS_MAX = 20;

  @TempDir Path directory;

  private final AtomicLong clock = new AtomicLong();
  private LocalGroup group;
  private BackupService backups;

  @BeforeEach
  void start() throws Exception {
    group = new LocalGroup(directory);
    backups =
        new BackupService(
            ServerInfo.getDefaultInstance(),
            id -> id.equals(new RaftGroupId(1)) ? group.group().raft() : null,
            Runnable::run,
            clock::get,
            Executors.newSingleThreadScheduledExecutor());
  }

  @AfterEach
  void stop() {
    backups.close();
    group.close();
  }

  private static BackupRequest.Builder request(long number) {
    return BackupRequest.newBuilder().setGroup(1).setNumber(number);
  }

  private BackupReply ask(BackupRequest.Builder request) throws Exception {
    return backups.handle(request.build()).get(SECONDS_MAX, TimeUnit.SECONDS);
  }

  private CompletableFuture<Outcome> admit(int session) {
    return group
        .group()
        .propose(
            group.leadership(),
            LogEntry.newBuilder()
                .setAdmitSession(AdmitSession.newBuilder().setSession(session))
                .build());
  }

  private boolean isFrozen(int session) throws Exception {
    BackupReply rows = ask(request(7).setRead(BackupRead.getDefaultInstance()));
    assertThat(rows.getLast()).isTrue();
    return rows.getRowsList().stream()
        .anyMatch(row -> Arrays.equals(row.getKey().toByteArray(), RowKeys.session(session)));
  }

  @Test
  void changes_wait_from_the_hold_until_all_may_go_on_and_are_not_in_the_backup() throws Exception {
    CompletableFuture<Outcome> before = admit(1);
    ask(request(7).setHold(BackupHold.getDefaultInstance()));
    assertThat(before).isDone();
    CompletableFuture<Outcome> after = admit(2);
    assertThat(after).isNotDone();
    assertThat(isFrozen(1)).isTrue();

    ask(request(7).setGoOn(BackupGoOn.getDefaultInstance()));
    after.get(SECONDS_MAX, TimeUnit.SECONDS);
    assertThat(isFrozen(2)).isFalse();
    ask(request(7).setDone(BackupDone.getDefaultInstance()));
    assertThatThrownBy(() -> isFrozen(1)).hasMessageContaining("timed out waiting");
  }

  @Test
  void a_group_goes_on_by_itself_when_nobody_asks_any_more() throws Exception {
    ask(request(7).setHold(BackupHold.getDefaultInstance()));
    CompletableFuture<Outcome> waiting = admit(1);
    clock.addAndGet(BackupService.HELD_MAX.toNanos() + 1);
    waiting.get(SECONDS_MAX, TimeUnit.SECONDS);
    assertThatThrownBy(() -> ask(request(7).setGoOn(BackupGoOn.getDefaultInstance())))
        .hasMessageContaining("timed out waiting");
  }
}
