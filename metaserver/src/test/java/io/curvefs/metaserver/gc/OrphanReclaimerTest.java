package io.curvefs.metaserver.gc;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.session.AbsentSessions.Holder;
import io.curvefs.metaserver.session.SessionOpenInodeTracker;
import io.curvefs.metaserver.state.HolderRows;
import io.curvefs.metaserver.state.ReplyCache;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.testing.LocalGroup;
import io.curvefs.metaserver.transaction.ParticipantRequestHandler;
import io.curvefs.proto.AbsentHolder;
import io.curvefs.proto.AdmitSession;
import io.curvefs.proto.ChangeLinks;
import io.curvefs.proto.Effect;
import io.curvefs.proto.EmptyTrash;
import io.curvefs.proto.ExpireSession;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InsertInode;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.Mutation;
import io.curvefs.proto.ParticipateReply;
import io.curvefs.proto.ParticipateRequest;
import io.curvefs.proto.ReleaseHolder;
import io.curvefs.proto.Trashed;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.runtime.time.WallClock;
import io.curvefs.slice.FormatVersion;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

@Timeout(120)
class OrphanReclaimerTest {
  private static final SessionId SESSION = new SessionId(3);

  /** More than one step looks at. */
  private static final int HELD = 2500;

  @TempDir Path directory;
  private LocalGroup local;
  private final OrphanReclaimer reclaim = new OrphanReclaimer(Scheduler.SYSTEM);

  @BeforeEach
  void start() throws Exception {
    local = new LocalGroup(directory);
  }

  @AfterEach
  void stop() {
    local.close();
  }

  private static SessionOpenInodeTracker.FileKey file(long inode) {
    return new SessionOpenInodeTracker.FileKey(LocalGroup.FILE_SYSTEM, new InodeId(inode));
  }

  private void orphans(int first, int count) throws Exception {
    List<Effect.Builder> effects = new ArrayList<>();
    for (int inode = first; inode < first + count; inode++) {
      effects.add(
          Effect.newBuilder()
              .setInsertInode(
                  InsertInode.newBuilder()
                      .setInode(
                          Inode.newBuilder().setId(inode).setType(FileType.REGULAR).setNlink(1))));
      effects.add(
          Effect.newBuilder()
              .setChangeLinks(
                  ChangeLinks.newBuilder().setInode(inode).setDelta(-1).setMayBeOpen(true)));
    }
    local.apply(effects.toArray(Effect.Builder[]::new));
  }

  private boolean isOrphan(long inode) {
    return local.group().rows().get(RowKeys.orphan(LocalGroup.FILE_SYSTEM, inode)) != null;
  }

  private void round() throws Exception {
    for (int steps = 1; reclaim.reclaim(local.group(), local.leadership()); steps++) {
      assertThat(steps).isLessThan(10);
    }
  }

  @Test
  void orphans_that_are_held_open_hide_no_others() throws Exception {
    orphans(10, HELD + 1);
    for (int inode = 10; inode < 10 + HELD; inode++) {
      local.leadership().opens().open(file(inode), SESSION, 1);
    }
    round();

    assertThat(isOrphan(10 + HELD)).isFalse();
    assertThat(isOrphan(10)).isTrue();
  }

  private void expire(SessionId session, boolean timedOut) {
    ParticipateRequest request =
        ParticipateRequest.newBuilder()
            .setExpireSession(ReplyCache.expiry(session.value(), WallClock.SYSTEM.now()))
            .setHost("gpu1")
            .setTimedOut(timedOut)
            .build();
    ParticipantRequestHandler.handle(local.group(), request, Runnable::run).join();
  }

  private void admit(SessionId session) throws Exception {
    local.apply(
        LogEntry.newBuilder()
            .setAdmitSession(AdmitSession.newBuilder().setSession(session.value())));
  }

  private ParticipateReply ask(ParticipateRequest.Builder request) {
    return ParticipantRequestHandler.handle(local.group(), request.build(), Runnable::run).join();
  }

  private List<AbsentHolder> absentHolders() {
    return ask(ParticipateRequest.newBuilder().setListAbsentHolders(LocalGroup.FILE_SYSTEM))
        .getAbsentHoldersList();
  }

  private void release(int fileSystem) {
    var unused =
        ask(
            ParticipateRequest.newBuilder()
                .setReleaseHolder(
                    ReleaseHolder.newBuilder()
                        .setFileSystem(fileSystem)
                        .setSession(SESSION.value())));
  }

  /** Makes orphan 10, which the session has open, and orphan 11, which it has closed. */
  private void openOrphan() throws Exception {
    admit(SESSION);
    orphans(10, 2);
    local.leadership().opens().open(file(10), SESSION, 1);
  }

  @Test
  void the_orphans_of_an_absent_session_survive_elections_until_an_admin_releases_them()
      throws Exception {
    openOrphan();
    expire(SESSION, true);
    local.restart();
    local.apply( // deletes its replies and locks
        LogEntry.newBuilder().setExpireSession(ExpireSession.newBuilder().setSession(3)));
    release(LocalGroup.FILE_SYSTEM + 1);
    round();

    assertThat(Stream.of(10, 11).filter(this::isOrphan)).containsExactly(10);
    assertThat(absentHolders())
        .singleElement()
        .returns(1L, AbsentHolder::getFiles)
        .returns("gpu1", holder -> holder.getAbsence().getHost());

    release(LocalGroup.FILE_SYSTEM);
    round();
    assertThat(isOrphan(10)).isFalse();
  }

  @Test
  void the_entry_that_makes_an_orphan_records_its_holders() throws Exception {
    Inode.Builder named = Inode.newBuilder().setId(10).setType(FileType.REGULAR).setNlink(1);
    local.apply(Effect.newBuilder().setInsertInode(InsertInode.newBuilder().setInode(named)));
    local.leadership().opens().open(file(10), SESSION, 1);
    Mutation.Builder unlink = Mutation.newBuilder().setFileSystem(LocalGroup.FILE_SYSTEM);
    unlink.addEffectsBuilder().getChangeLinksBuilder().setInode(10).setDelta(-1);
    Deadline deadline = Deadline.in(Scheduler.SYSTEM, Duration.ofMinutes(1));

    local
        .group()
        .propose(local.leadership(), WallClock.SYSTEM.now(), unlink, null, 0, deadline)
        .join();

    assertThat(HolderRows.holders(local.group().rows(), LocalGroup.FILE_SYSTEM, new InodeId(10)))
        .containsExactly(SESSION.value());
  }

  @Test
  void an_election_before_the_timeout_keeps_exactly_the_orphans_that_were_still_open()
      throws Exception {
    SessionId other = new SessionId(4);
    openOrphan();
    local.leadership().opens().open(file(11), SESSION, 2);
    local.leadership().opens().open(file(11), other, 1);
    round();
    local.leadership().opens().close(file(11), SESSION, 2);
    round();
    long entries = appliedIndex();
    round();
    assertThat(appliedIndex()).as("current holders cost no entry").isEqualTo(entries);

    local.restart();
    round();
    expire(SESSION, true);
    round();

    assertThat(Stream.of(10, 11).filter(this::isOrphan)).containsExactly(10);
  }

  @ParameterizedTest
  @ValueSource(booleans = {true, false})
  void a_mount_that_returns_takes_its_orphans_over_even_before_the_group_has_expired_it(
      boolean isEarly) throws Exception {
    SessionId next = new SessionId(5);
    SessionOpenInodeTracker opens = local.leadership().opens();
    openOrphan();
    opens.open(file(11), SESSION, 2);
    if (!isEarly) {
      expire(SESSION, true);
    }

    opens.report(next, Map.of(file(10), 1L), 2);
    local.leadership().absentSessions().onReturned(new Holder(LocalGroup.FILE_SYSTEM, SESSION));
    round();
    expire(SESSION, true);
    round();
    round();
    assertThat(Stream.of(10, 11).filter(this::isOrphan)).containsExactly(10);
    assertThat(absentHolders()).isEmpty();

    opens.close(file(10), next, 1);
    round();
    assertThat(isOrphan(10)).isFalse();
  }

  @Test
  void a_leader_releases_an_absent_session_after_the_retention() throws Exception {
    openOrphan();
    expire(SESSION, true);
    long longAgo = System.nanoTime() - SessionOpenInodeTracker.RETENTION.toNanos();
    var unused =
        local
            .leadership()
            .absentSessions()
            .onHolding(new Holder(LocalGroup.FILE_SYSTEM, SESSION), longAgo);

    round();
    round();

    assertThat(isOrphan(10)).isFalse();
  }

  @Test
  void under_a_format_hold_orphans_wait_for_their_mount_only_in_memory() throws Exception {
    local.formatVersion = FormatVersion.PREVIOUS;
    admit(SESSION);
    SessionOpenInodeTracker opens = local.leadership().opens();
    SessionId unmounted = new SessionId(4);
    SessionId next = new SessionId(5);
    orphans(10, 3);
    opens.open(SESSION, Map.of(file(10), 1L, file(11), 2L, file(InodeId.ROOT.value()), 3L));
    opens.open(file(12), unmounted, 1);

    expire(SESSION, true);
    expire(unmounted, false);
    round();
    assertThat(Stream.of(10, 11, 12).filter(this::isOrphan)).containsExactly(10, 11);
    assertThat(opens.mayBeOpen(file(InodeId.ROOT.value()))).as("one with a name").isFalse();
    assertThat(HolderRows.holders(local.group().rows(), LocalGroup.FILE_SYSTEM, new InodeId(10)))
        .isEmpty();
    assertThat(HolderRows.absence(local.group().rows(), LocalGroup.FILE_SYSTEM, 3)).isNull();

    opens.report(next, Map.of(file(10), 1L), 1);
    opens.onMountReturned(SESSION, Set.of(file(10)));
    opens.close(file(10), next, 1);
    round();
    assertThat(Stream.of(10, 11).filter(this::isOrphan)).containsExactly(11);

    opens.releaseRetained(
        System.nanoTime() + SessionOpenInodeTracker.RETENTION.toNanos(),
        SessionOpenInodeTracker.RETENTION);
    round();
    assertThat(isOrphan(11)).isFalse();
  }

  @Test
  void an_open_file_that_leaves_the_trash_after_the_timeout_waits_for_its_mount_too()
      throws Exception {
    for (int inode : List.of(10, 11)) {
      Inode.Builder file = Inode.newBuilder().setId(inode).setType(FileType.REGULAR).setNlink(1);
      Trashed.Builder item = Trashed.newBuilder().setParent(InodeId.ROOT.value()).setTime(1);
      local.apply(
          Effect.newBuilder().setInsertInode(InsertInode.newBuilder().setInode(file)),
          Effect.newBuilder()
              .setChangeLinks(
                  ChangeLinks.newBuilder().setInode(inode).setDelta(-1).setTrash(item)));
    }
    admit(SESSION);
    local.leadership().opens().open(file(10), SESSION, 1);

    expire(SESSION, true);
    local.restart();
    local.apply(
        Effect.newBuilder()
            .setEmptyTrash(EmptyTrash.newBuilder().setUntil(1).addInodes(10).addInodes(11)));
    assertThat(Stream.of(10, 11).filter(this::isOrphan)).containsExactly(10, 11);
    round();

    assertThat(Stream.of(10, 11).filter(this::isOrphan)).containsExactly(10);
  }

  @ParameterizedTest
  @ValueSource(booleans = {true, false})
  void orphans_wait_only_after_a_timeout_if_the_group_notices_the_end_before_it_is_told(
      boolean timedOut) throws Exception {
    local.apply(
        LogEntry.newBuilder()
            .setAdmitSession(AdmitSession.newBuilder().setSession(SESSION.value())));
    orphans(10, 2);
    local.leadership().opens().open(file(10), SESSION, 1);

    new SessionReaper(session -> CompletableFuture.completedFuture(false), WallClock.SYSTEM)
        .expire(local.group(), local.leadership());
    round();
    expire(SESSION, timedOut);
    round();

    assertThat(isOrphan(10)).isEqualTo(timedOut);
    assertThat(isOrphan(11)).isFalse();
  }

  @Test
  void reclaiming_uses_small_entries_only_while_applications_use_the_server() throws Exception {
    assertThat(entriesToReclaim(640)).isOne();
    local.group().foreground().record();
    assertThat(entriesToReclaim(640)).isEqualTo(10);
  }

  private long entriesToReclaim(int orphans) throws Exception {
    orphans(10, orphans);
    long before = appliedIndex();
    round();
    assertThat(local.group().rows().scan(RowKeys.orphans(), null, 1)).isEmpty();
    return appliedIndex() - before;
  }

  private long appliedIndex() {
    return ByteBuffer.wrap(local.group().rows().get(RowKeys.appliedIndex())).getLong();
  }

  @Test
  void the_next_round_begins_with_the_first_again() throws Exception {
    orphans(10, HELD);
    for (int inode = 10; inode < 10 + HELD; inode++) {
      local.leadership().opens().open(file(inode), SESSION, 1);
    }
    round();
    local.leadership().opens().removeSession(SESSION);
    round();

    assertThat(local.group().rows().scan(RowKeys.orphans(), null, 10)).isEmpty();
  }
}
