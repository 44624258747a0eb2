package io.curvefs.metaserver.hold;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.id.RaftGroupId;
import io.curvefs.id.SessionId;
import io.curvefs.id.SliceId;
import io.curvefs.metaserver.state.DataGroupStateMachine;
import io.curvefs.metaserver.store.HoldKeys;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView.Row;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.metaserver.testing.MemoryRows;
import io.curvefs.proto.BackupReferences;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.Cluster;
import io.curvefs.proto.CompleteHold;
import io.curvefs.proto.CoordinatorOutcome;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.HoldChange;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.ObjectHold;
import io.curvefs.proto.ObjectHold.Kind;
import io.curvefs.proto.ObjectHolds;
import io.curvefs.proto.Partition;
import io.curvefs.proto.PlaceHold;
import io.curvefs.proto.Timestamp;
import io.curvefs.runtime.time.WallClock;
import io.curvefs.slice.HoldStates;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Which backups hold objects, which objects those are, and how that is stored. */
class HoldTableTest {
  private static final WallClock CLOCK = () -> Timestamp.newBuilder().setSeconds(1).build();

  private final WriteSet rows = new WriteSet(new MemoryRows());

  @BeforeEach
  void createFileSystem() {
    rows.put(RowKeys.fileSystem(1), FileSystem.newBuilder().setId(1));
  }

  @Test
  void the_later_view_wins_whatever_the_order_of_holds_and_completions() {
    long first = place(Kind.MANUAL_BACKUP);
    long second = place(Kind.MANUAL_BACKUP);
    complete(first, 20);
    complete(second, 10);
    assertThat(ids()).containsExactly(first, second);
    apply(HoldChange.newBuilder().setPublished(first));

    assertThat(ids()).containsExactly(first);
    assertThat(rows.scan(HoldKeys.backupReferences(1), null, 10)).hasSize(1);
  }

  @Test
  void a_crash_around_publishing_leaves_both_backups_held_without_a_lease() {
    complete(place(Kind.AUTOMATIC_BACKUP), 1);
    completeUnpublished(place(Kind.AUTOMATIC_BACKUP), 2);
    apply(HoldChange.newBuilder().setCancel(2));
    assertThat(ids()).containsExactly(1L, 2L);
    assertThat(HoldStates.suspendsCollection(holds())).isFalse();

    complete(place(Kind.AUTOMATIC_BACKUP), 3);
    assertThat(ids()).containsExactly(3L);
  }

  @Test
  void a_backup_counts_once_it_is_published_even_if_its_hold_has_ended() {
    completeUnpublished(place(Kind.AUTOMATIC_BACKUP), 1);
    assertThat(holds().getLastBackupMillis()).isZero();
    apply(HoldChange.newBuilder().setReleaseUpTo(1));
    apply(HoldChange.newBuilder().setPublished(1));
    assertThat(holds().getLastBackupMillis()).isEqualTo(CLOCK.millis());
  }

  @Test
  void only_an_automatic_backup_releases_an_automatic_one() {
    complete(place(Kind.AUTOMATIC_BACKUP), 1);
    complete(place(Kind.MANUAL_BACKUP), 2);
    complete(place(Kind.MANUAL_BACKUP), 3);
    assertThat(ids()).containsExactly(1L, 3L);
    assertThat(HoldStates.isReleased(holds(), 2)).isFalse();

    complete(place(Kind.AUTOMATIC_BACKUP), 4);
    assertThat(ids()).containsExactly(4L);
    assertThat(HoldStates.isReleased(holds(), 3)).isTrue();
    assertThat(HoldStates.isReleased(ObjectHolds.getDefaultInstance(), 3))
        .as("a stale state")
        .isFalse();
  }

  @Test
  void neither_a_failed_backup_nor_a_late_cancellation_releases_a_complete_one() {
    complete(place(Kind.MANUAL_BACKUP), 1);
    apply(HoldChange.newBuilder().setCancel(place(Kind.MANUAL_BACKUP)));
    apply(HoldChange.newBuilder().setCancel(1));

    assertThat(complete(2, 2)).isEqualTo(CoordinatorOutcome.Kind.WRONG_STATE);
    assertThat(complete(1, 1)).isEqualTo(CoordinatorOutcome.Kind.DONE);
    assertThat(ids()).containsExactly(1L);
  }

  @Test
  void the_filter_excludes_what_sessions_and_compactions_write_later() {
    BackupSliceFilter written = new BackupSliceFilter(10, List.of(7, 8));
    List<SliceId> referenced =
        List.of(slice(3, 9), slice(7, 5), slice(7, 2), slice(11, 1), compacted(1, 50));
    written.observe(1, new Row(RowKeys.chunk(1, 2, 0), chunk(referenced).build().toByteArray()));

    BackupSliceFilter filter = new BackupSliceFilter(written.toReferences());

    assertThat(referenced).allMatch(filter::mayInclude);
    assertThat(
            List.of(
                slice(7, 6),
                slice(8, 1),
                slice(10, 1),
                slice(11, 2),
                compacted(1, 51),
                compacted(2, 1)))
        .noneMatch(filter::mayInclude);
    assertThat(written.toReferences().getHighestSlicesCount())
        .as("none for the ended session")
        .isEqualTo(4);
  }

  @Test
  void a_restored_backup_holds_its_own_objects_and_resumes_collection() {
    complete(place(Kind.MANUAL_BACKUP), 1);
    place(Kind.SNAPSHOT);
    place(Kind.MANUAL_BACKUP);
    rows.put(RowKeys.cluster(), Cluster.newBuilder().setNextSession(10));
    rows.put(RowKeys.chunk(1, 2, 0), chunk(List.of(compacted(1, 50))));

    RestoredHolds.complete(Map.of(1, rows), CLOCK, rows);

    assertThat(ids()).containsExactly(4L);
    assertThat(HoldStates.suspendsCollection(holds())).isFalse();
    BackupSliceFilter filter =
        new BackupSliceFilter(
            Objects.requireNonNull(
                rows.get(HoldKeys.backupReferences(1, 4), BackupReferences.parser())));
    assertThat(List.of(slice(9, 1), compacted(1, 50))).allMatch(filter::mayInclude);
    assertThat(List.of(slice(10, 1), compacted(1, 51))).noneMatch(filter::mayInclude);
  }

  @Test
  void the_stored_bytes_are_frozen() {
    complete(place(Kind.AUTOMATIC_BACKUP), 9);
    apply(HoldChange.newBuilder().setCancel(place(Kind.SNAPSHOT)));
    apply(HoldChange.newBuilder().setLimitSeconds(7));
    rows.put(RowKeys.partition(1, 0), Partition.newBuilder().setNextInode(1));
    LogEntry.Builder retain = LogEntry.newBuilder();
    retain
        .getRetainObjectsBuilder()
        .setFileSystem(1)
        .setHold(2)
        .addSlicesBuilder()
        .setId(3)
        .setLength(4)
        .setBlocks(1);
    new DataGroupStateMachine().apply(retain.build(), 1, rows);

    HexFormat hex = HexFormat.of();
    assertThat(hex.formatHex(retain.build().toByteArray()))
        .isEqualTo("ba080c080110021a06080310041801");
    assertThat(
            Stream.of(
                    HoldKeys.retainedSlices(1),
                    HoldKeys.retainedBytes(1),
                    RowKeys.fileSystems(),
                    HoldKeys.backupReferences(1))
                .flatMap(prefix -> rows.scan(prefix, null, 10).stream())
                .map(row -> hex.formatHex(row.key()) + " " + hex.formatHex(row.value())))
        .containsExactly(
            "660000000100000000000000020000000000000003 080310041801",
            "67000000010000000000000002 0000000000000004",
            "a300000001 0801ba081d080212120801100218e80721010000000000000028011801200728e807",
            "ad000000010000000000000001 0805120806000000000000001a0408011009");
  }

  private CoordinatorOutcome.Kind apply(HoldChange.Builder change) {
    return HoldTable.apply(change.setFileSystem(1).build(), CLOCK, rows);
  }

  /** Applies the request twice, as after a retry. */
  private long place(Kind kind) {
    long id = holds().getGeneration() + 1;
    HoldChange.Builder place =
        HoldChange.newBuilder().setPlace(PlaceHold.newBuilder().setKind(kind).setNonce(id));
    apply(place);
    apply(place);
    return id;
  }

  private CoordinatorOutcome.Kind complete(long id, long appliedIndex) {
    CoordinatorOutcome.Kind outcome = completeUnpublished(id, appliedIndex);
    apply(HoldChange.newBuilder().setPublished(id));
    return outcome;
  }

  private CoordinatorOutcome.Kind completeUnpublished(long id, long appliedIndex) {
    CompleteHold.Builder complete = CompleteHold.newBuilder().setId(id);
    complete
        .getReferencesBuilder()
        .setNextSession(5)
        .addHighestSlices(6)
        .addAppliedBuilder()
        .setGroup(1)
        .setIndex(appliedIndex);
    return apply(HoldChange.newBuilder().setComplete(complete));
  }

  private ObjectHolds holds() {
    return Objects.requireNonNull(rows.get(RowKeys.fileSystem(1), FileSystem.parser())).getHolds();
  }

  private List<Long> ids() {
    return holds().getHoldsList().stream().map(ObjectHold::getId).toList();
  }

  private static SliceId slice(int session, int counter) {
    return SliceId.of(new SessionId(session), counter);
  }

  private static SliceId compacted(int group, int seconds) {
    return SliceId.of(new RaftGroupId(group), 1, seconds);
  }

  private static Chunk.Builder chunk(List<SliceId> slices) {
    Chunk.Builder chunk = Chunk.newBuilder();
    slices.forEach(slice -> chunk.addExtentsBuilder().setSlice(slice.value()));
    return chunk;
  }
}
