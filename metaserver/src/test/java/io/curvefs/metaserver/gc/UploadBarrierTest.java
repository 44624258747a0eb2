package io.curvefs.metaserver.gc;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.state.NamespaceRows;
import io.curvefs.metaserver.store.UnownedBucketMarker;
import io.curvefs.metaserver.testing.LocalGroup;
import io.curvefs.metaserver.transaction.ParticipantRequestHandler;
import io.curvefs.proto.ChangeLinks;
import io.curvefs.proto.DiscardPending;
import io.curvefs.proto.Effect;
import io.curvefs.proto.EnablePendingWrites;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InsertInode;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.MarkPending;
import io.curvefs.proto.ParticipateReply;
import io.curvefs.proto.ParticipateRequest;
import io.curvefs.proto.Trashed;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.time.ClockJumpFilter;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.runtime.time.WallClock;
import io.curvefs.slice.PendingWrites;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Expiry of the trash of one group while another has pending marks. */
@Timeout(120)
class UploadBarrierTest {
  private static final long WRITER = 7;
  private static final Duration BEYOND_LIMIT = Duration.ofHours(25);

  private static LocalGroup first;
  private static LocalGroup second;
  private static long lastInode = 10;

  private final FileSystem.Builder fileSystem =
      FileSystem.newBuilder().setId(LocalGroup.FILE_SYSTEM).addAllPartitionGroups(List.of(1, 2, 1));
  private final List<Long> marked = new ArrayList<>();
  private int owner;
  private long nanos;
  private int questions;
  private boolean isSecondReachable = true;
  private TrashExpiry expiry = newLeader();

  @BeforeAll
  static void start(@TempDir Path one, @TempDir Path other) throws Exception {
    first = new LocalGroup(one);
    second = new LocalGroup(other, new RaftGroupId(2));
    for (LocalGroup group : List.of(first, second)) {
      group.apply(
          LogEntry.newBuilder()
              .setEnablePendingWrites(
                  EnablePendingWrites.newBuilder().setFileSystem(LocalGroup.FILE_SYSTEM)));
    }
  }

  @AfterAll
  static void stop() {
    first.close();
    second.close();
  }

  @AfterEach
  void emptyTrash() throws Exception {
    for (long file : marked) {
      endMark(file);
    }
    fileSystem.setTrashSeconds(0).setWritebackRetentionSeconds(0);
    expire();
  }

  private TrashExpiry newLeader() {
    return new TrashExpiry(
        Scheduler.SYSTEM,
        this::ask,
        new ClockJumpFilter(WallClock.SYSTEM, System::nanoTime),
        () -> nanos);
  }

  private CompletableFuture<ParticipateReply> ask(
      RaftGroupId group, ParticipateRequest request, Deadline deadline) {
    questions++;
    if (group.value() == 2 && !isSecondReachable) {
      return CompletableFuture.failedFuture(new IOException("no leader"));
    }
    LocalGroup asked = group.value() == 1 ? first : second;
    return CompletableFuture.completedFuture(
        ParticipantRequestHandler.handle(asked.group(), request, Runnable::run).join());
  }

  /** Gives the leader enough rounds to learn the current state. */
  private void expire() throws Exception {
    for (int round = 0; round < 4; round++) {
      nanos += Duration.ofSeconds(10).toNanos();
      assertThat(expiry.expire(first.group(), first.leadership(), fileSystem.build())).isFalse();
    }
  }

  private long newFile(LocalGroup group) throws Exception {
    Inode.Builder file =
        Inode.newBuilder().setId(++lastInode).setType(FileType.REGULAR).setNlink(1).setUid(owner);
    group.apply(Effect.newBuilder().setInsertInode(InsertInode.newBuilder().setInode(file)));
    return lastInode;
  }

  private static void remove(LocalGroup group, long file, Duration ago) throws Exception {
    Trashed.Builder trashed =
        Trashed.newBuilder().setParent(1).setTime(WallClock.SYSTEM.millis() - ago.toMillis() - 1);
    group.apply(
        Effect.newBuilder()
            .setChangeLinks(
                ChangeLinks.newBuilder().setInode(file).setDelta(-1).setTrash(trashed)));
  }

  private long removedFile(Duration ago) throws Exception {
    long file = newFile(first);
    remove(first, file, ago);
    return file;
  }

  private long markedFile(Duration ago) throws Exception {
    MarkPending.Builder mark = MarkPending.newBuilder().setInode(newFile(second));
    mark.getWriteBuilder()
        .setWriter(WRITER)
        .setSequence(1)
        .getAgeBuilder()
        .setTime(WallClock.SYSTEM.millis() - ago.toMillis());
    second.apply(Effect.newBuilder().setMarkPending(mark));
    marked.add(mark.getInode());
    return mark.getInode();
  }

  private static void endMark(long file) throws Exception {
    second.apply(
        Effect.newBuilder()
            .setDiscardPending(DiscardPending.newBuilder().setInode(file).addWriters(WRITER)));
  }

  private static boolean isKept(long file) {
    return new NamespaceRows(first.group().rows(), LocalGroup.FILE_SYSTEM)
        .inode(new InodeId(file))
        .hasTrashed();
  }

  @Test
  void each_removal_waits_for_earlier_marks_but_not_for_later_ones() throws Exception {
    long step2 = markedFile(Duration.ZERO);
    long removed1 = removedFile(Duration.ZERO);
    expire();
    long step3 = markedFile(Duration.ZERO);
    long removed2 = removedFile(Duration.ZERO);
    expire();
    markedFile(Duration.ZERO);
    expire();
    assertThat(isKept(removed1)).isTrue();

    endMark(step2);
    expire();
    assertThat(isKept(removed1)).isFalse();
    assertThat(isKept(removed2)).isTrue();

    endMark(step3);
    expire();
    assertThat(isKept(removed2)).isFalse();
  }

  @Test
  void a_discarded_file_keeps_its_marks_but_holds_nothing() throws Exception {
    for (Duration age : List.of(Duration.ofHours(2), BEYOND_LIMIT)) {
      expiry = newLeader();
      long lost = markedFile(age);
      long removed = removedFile(age.minusMinutes(1));
      expire();
      assertThat(isKept(removed)).isTrue();

      MarkPending.Builder mark = MarkPending.newBuilder().setInode(lost);
      mark.getWriteBuilder().setWriter(PendingWrites.DISCARDED).setSequence(1);
      second.apply(Effect.newBuilder().setMarkPending(mark));
      expire();
      assertThat(isKept(removed)).isFalse();
    }
  }

  @Test
  void a_mark_outlasts_a_short_retention_its_own_removal_and_the_leader() throws Exception {
    fileSystem.setTrashSeconds(60);
    long lost = markedFile(Duration.ofHours(2));
    long removed = removedFile(Duration.ofHours(1));
    remove(second, lost, Duration.ZERO);
    expire();
    expiry = newLeader();
    expire();
    assertThat(isKept(removed)).isTrue();

    endMark(lost);
    expire();
    assertThat(isKept(removed)).isFalse();
  }

  @Test
  void a_removal_with_an_earlier_time_does_not_pass_with_an_earlier_cut() throws Exception {
    removedFile(Duration.ZERO);
    expire();
    markedFile(Duration.ZERO);
    long bySlowClock = removedFile(Duration.ofHours(1));
    expire();
    assertThat(isKept(bySlowClock)).isTrue();
  }

  @Test
  void an_unreachable_group_keeps_all_items_because_it_may_have_a_lost_file() throws Exception {
    isSecondReachable = false;
    long old = removedFile(BEYOND_LIMIT);
    long recent = removedFile(Duration.ZERO);
    expire();
    assertThat(isKept(old)).isTrue();
    assertThat(isKept(recent)).isTrue();

    isSecondReachable = true;
    expire();
    assertThat(isKept(old)).isFalse();
    assertThat(isKept(recent)).isFalse();
  }

  @Test
  void a_mark_beyond_the_limit_keeps_nothing_until_the_limit_is_raised() throws Exception {
    markedFile(BEYOND_LIMIT);
    long upload = markedFile(Duration.ZERO);
    long removed = removedFile(Duration.ZERO);
    expire();
    assertThat(isKept(removed)).isTrue();
    endMark(upload);
    expire();
    assertThat(isKept(removed)).isFalse();

    fileSystem.setWritebackRetentionSeconds((int) Duration.ofDays(2).toSeconds());
    long later = removedFile(Duration.ZERO);
    expire();
    assertThat(isKept(later)).isTrue();
  }

  @Test
  void the_limit_starts_again_with_the_first_mount_after_a_restore() throws Exception {
    markedFile(BEYOND_LIMIT);
    owner++;
    long removed = removedFile(BEYOND_LIMIT);
    long now = WallClock.SYSTEM.millis();
    for (long restored : List.of(PendingWrites.NOT_MOUNTED_YET, now)) {
      fileSystem.setRestoredMillis(restored);
      expire();
      assertThat(isKept(removed)).isTrue();
    }

    fileSystem.setRestoredMillis(now - BEYOND_LIMIT.toMillis());
    expire();
    assertThat(isKept(removed)).isFalse();
  }

  @Test
  void a_load_may_create_the_marks_after_the_removals() throws Exception {
    fileSystem
        .getObjectStoreBuilder()
        .setBucket(
            new UnownedBucketMarker(UnownedBucketMarker.Reason.LOADING, "0".repeat(16), "b")
                .text());
    long removed = removedFile(Duration.ZERO);
    expire();
    markedFile(Duration.ZERO);
    fileSystem.clearObjectStore();
    expire();
    assertThat(isKept(removed)).isTrue();
  }

  @Test
  void a_new_group_is_asked_too() throws Exception {
    fileSystem.clearPartitionGroups().addPartitionGroups(1);
    removedFile(Duration.ZERO);
    expire();
    fileSystem.addPartitionGroups(2);
    markedFile(Duration.ZERO);
    long removed = removedFile(Duration.ZERO);
    expire();
    assertThat(isKept(removed)).isTrue();
  }

  @Test
  void each_group_is_asked_once_for_many_items_and_never_for_none() throws Exception {
    expire();
    assertThat(questions).isZero();
    for (int i = 0; i < 10; i++) {
      removedFile(Duration.ZERO);
    }
    expire();
    assertThat(isKept(lastInode)).isFalse();
    assertThat(questions).isEqualTo(2);
  }

  @Test
  void a_lost_file_holds_its_owners_removals_of_that_day_until_it_is_removed() throws Exception {
    long earlier = removedFile(Duration.ofHours(73));
    long lost = markedFile(Duration.ofDays(3));
    long predecessor = removedFile(Duration.ofDays(3));
    long later = removedFile(Duration.ofHours(2));
    owner++;
    long neighbours = removedFile(Duration.ofHours(71));
    expire();
    expiry = newLeader();
    expire();
    assertThat(List.of(earlier, predecessor, later, neighbours))
        .filteredOn(UploadBarrierTest::isKept)
        .containsExactly(predecessor);

    remove(second, lost, Duration.ofSeconds(1));
    expire();
    assertThat(isKept(predecessor)).isFalse();
  }

  @Test
  void a_recent_removal_stays_when_its_mark_passes_the_limit() throws Exception {
    markedFile(BEYOND_LIMIT);
    long removed = removedFile(Duration.ofHours(23));
    expire();
    assertThat(isKept(removed)).isTrue();
  }

  @Test
  void the_hold_reaches_back_through_lost_saves_but_not_to_a_resolved_loss() throws Exception {
    remove(second, markedFile(Duration.ofHours(90)), Duration.ofHours(80));
    long resolved = removedFile(Duration.ofHours(90));
    remove(second, markedFile(Duration.ofDays(3)), Duration.ofHours(1));
    long complete = removedFile(Duration.ofDays(3));
    long newest = markedFile(Duration.ofHours(1));
    expire();
    assertThat(isKept(resolved)).isFalse();
    assertThat(isKept(complete)).isTrue();

    endMark(newest);
    expire();
    assertThat(isKept(complete)).isFalse();
  }
}
