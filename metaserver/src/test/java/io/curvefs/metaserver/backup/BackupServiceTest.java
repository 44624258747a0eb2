package io.curvefs.metaserver.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.service.ViewReader;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowSnapshot;
import io.curvefs.metaserver.testing.LocalGroup;
import io.curvefs.proto.AdmitSession;
import io.curvefs.proto.BackupDone;
import io.curvefs.proto.BackupHold;
import io.curvefs.proto.BackupRead;
import io.curvefs.proto.BackupReply;
import io.curvefs.proto.BackupRequest;
import io.curvefs.proto.BackupResume;
import io.curvefs.proto.BackupStandby;
import io.curvefs.proto.FileType;
import io.curvefs.proto.ListDirectory;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.Outcome;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ResolveView;
import io.curvefs.proto.ServerInfo;
import io.curvefs.proto.Target;
import io.curvefs.proto.TransactionId;
import io.curvefs.proto.ViewRead;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.IntStream;
import java.util.stream.Stream;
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
    BackupReply rows =
        ask(request(7).setRead(BackupRead.newBuilder().addPrefixes(ByteString.EMPTY)));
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

    ask(request(7).setResume(BackupResume.getDefaultInstance()));
    after.get(SECONDS_MAX, TimeUnit.SECONDS);
    assertThat(isFrozen(2)).isFalse();
    ask(request(7).setDone(BackupDone.getDefaultInstance()));
    assertThatThrownBy(() -> isFrozen(1)).hasMessageContaining("timed out waiting");
  }

  private void take(long number, BackupHold.Purpose purpose) throws Exception {
    ask(request(number).setHold(BackupHold.newBuilder().setPurpose(purpose)));
    ask(request(number).setResume(BackupResume.getDefaultInstance()));
  }

  private ReadReply listRoot(int fileSystem) {
    ViewRead read =
        ViewRead.newBuilder()
            .setId(7)
            .setNames(ListDirectory.newBuilder().setInode(1).setLimit(9))
            .build();
    Target target = Target.newBuilder().setGroup(1).setFileSystem(fileSystem).build();
    return backups.handle(target, read, rows -> ViewReader.read(rows, read)).join();
  }

  @Test
  void a_group_stays_paused_until_the_last_pause_ends_or_reaches_its_limit() throws Exception {
    ask(request(6).setHold(BackupHold.newBuilder().setPauseMillisMax(100)));
    CompletableFuture<Outcome> waiting = admit(1);
    take(8, BackupHold.Purpose.MANUAL);
    take(7, BackupHold.Purpose.MANUAL); // would wait for the change if it had been admitted
    assertThat(isFrozen(1)).isFalse();

    clock.addAndGet(TimeUnit.MILLISECONDS.toNanos(100));
    waiting.get(SECONDS_MAX, TimeUnit.SECONDS);
    assertThatThrownBy(() -> ask(request(6).setResume(BackupResume.getDefaultInstance())))
        .hasMessageContaining("timed out");
  }

  @Test
  void each_purpose_has_its_own_limit() throws Exception {
    for (int i = 0; i < BackupService.BACKUPS_MAX; i++) {
      take(100 + i, BackupHold.Purpose.AUTOMATIC);
    }
    assertThatThrownBy(() -> take(8, BackupHold.Purpose.AUTOMATIC))
        .hasMessageContaining("16 other backups");
    take(7, BackupHold.Purpose.MANUAL);
  }

  private void standBy(long number, long index) throws Exception {
    ask(request(number).setStandby(BackupStandby.newBuilder().setAppliedIndex(index)));
  }

  private long appliedIndex() {
    try (RowSnapshot rows = group.group().raft().freezeRows()) {
      return rows.appliedIndex();
    }
  }

  @Test
  void a_standby_pauses_nothing_and_serves_only_the_rows_at_its_index() throws Exception {
    admit(1).join();
    long index = appliedIndex() + 1;
    standBy(7, index);
    assertThatThrownBy(() -> isFrozen(1)).hasMessageContaining("catching up");

    admit(2).join();
    admit(3).join();
    standBy(7, index); // a retry

    assertThat(isFrozen(2)).isTrue();
    assertThat(isFrozen(3)).isFalse();
    assertThatThrownBy(() -> standBy(8, index)).hasMessageContaining("try again");
  }

  @Test
  void standbys_are_limited_and_do_not_crowd_out_backups() throws Exception {
    admit(1).join();
    for (int i = 0; i < BackupService.BACKUPS_MAX; i++) {
      standBy(100 + i, appliedIndex());
    }
    assertThatThrownBy(() -> standBy(8, appliedIndex())).hasMessageContaining("16 other backups");
    take(7, BackupHold.Purpose.MANUAL);
  }

  @Test
  void overlapping_prefixes_select_each_row_once() throws Exception {
    IntStream.rangeClosed(1, 3).forEach(session -> admit(session).join());
    take(7, BackupHold.Purpose.MANUAL);
    BackupRead.Builder read =
        BackupRead.newBuilder().setAfter(ByteString.copyFrom(RowKeys.session(1)));
    Stream.of(RowKeys.session(3), RowKeys.sessions(), RowKeys.session(1))
        .map(ByteString::copyFrom)
        .forEach(read::addPrefixes);

    assertThat(ask(request(7).setRead(read)).getRowsList())
        .map(row -> row.getKey().toByteArray())
        .containsExactly(RowKeys.session(2), RowKeys.session(3));
  }

  @Test
  void mounts_read_only_their_own_file_system_and_only_committed_transactions() throws Exception {
    TransactionId.Builder id = TransactionId.newBuilder().setHomeGroup(2);
    for (int number = 1; number <= 2; number++) {
      LogEntry.Builder entry = LogEntry.newBuilder();
      entry
          .getPrepareBuilder()
          .setId(id.setNumber(number))
          .setFileSystem(1)
          .addEffectsBuilder()
          .getInsertDentryBuilder()
          .setParent(1)
          .setName(ByteString.copyFromUtf8("f" + number))
          .setChild(10 + number)
          .setType(FileType.REGULAR);
      group.apply(entry);
    }
    take(7, BackupHold.Purpose.SNAPSHOT);
    assertThatThrownBy(() -> listRoot(1)).hasMessageContaining("try again");
    ask(request(7).setResolve(ResolveView.newBuilder().setFileSystem(1).addCommitted(id)));

    assertThat(listRoot(1).getEntriesList())
        .map(entry -> entry.getName().toStringUtf8())
        .containsExactly("f2");
    assertThatThrownBy(() -> listRoot(2)).hasMessageContaining("try again");
    group.restart();
    assertThatThrownBy(() -> listRoot(1)).hasMessageContaining("restarted or moved");
  }

  @Test
  void a_late_copy_of_a_hold_does_not_stand_in_for_the_view_that_has_expired() throws Exception {
    admit(1).get(SECONDS_MAX, TimeUnit.SECONDS);
    BackupRequest.Builder hold = request(7).setHold(BackupHold.getDefaultInstance());
    long first = ask(hold).getAppliedIndex();
    CompletableFuture<Outcome> waiting = admit(2);
    clock.addAndGet(BackupService.HELD_MAX.toNanos() + 1);
    waiting.get(SECONDS_MAX, TimeUnit.SECONDS);
    long second = askUntilNew(hold, first);

    BackupRequest.Builder resume = request(7).setResume(BackupResume.getDefaultInstance());
    BackupRequest.Builder read = request(7).setRead(BackupRead.getDefaultInstance());
    for (BackupRequest.Builder request : List.of(resume, read)) {
      assertThatThrownBy(() -> ask(request.setAppliedIndex(first)))
          .hasMessageContaining("timed out waiting");
      ask(request.setAppliedIndex(second));
    }
  }

  /** The expired view resumes the group just before it is removed. */
  private long askUntilNew(BackupRequest.Builder hold, long first) throws Exception {
    long index;
    do {
      index = ask(hold).getAppliedIndex();
    } while (index == first);
    return index;
  }

  @Test
  void a_group_goes_on_by_itself_when_nobody_asks_any_more() throws Exception {
    ask(request(7).setHold(BackupHold.getDefaultInstance()));
    CompletableFuture<Outcome> waiting = admit(1);
    clock.addAndGet(BackupService.HELD_MAX.toNanos() + 1);
    waiting.get(SECONDS_MAX, TimeUnit.SECONDS);
    assertThatThrownBy(() -> ask(request(7).setResume(BackupResume.getDefaultInstance())))
        .hasMessageContaining("timed out waiting");
  }
}
