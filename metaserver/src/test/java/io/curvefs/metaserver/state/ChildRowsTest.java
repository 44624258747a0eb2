package io.curvefs.metaserver.state;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.id.InodeId;
import io.curvefs.metaserver.store.DerivedRows;
import io.curvefs.metaserver.store.HoldKeys;
import io.curvefs.metaserver.store.KeyRange;
import io.curvefs.metaserver.store.OwnerQuotaKeys;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.SplitKeys;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.metaserver.testing.MemoryRows;
import io.curvefs.posix.QuotaOwners;
import io.curvefs.proto.AdmitSession;
import io.curvefs.proto.GroupSplit;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.Outcome;
import io.curvefs.proto.PartitionId;
import io.curvefs.proto.QueuedUpload;
import io.curvefs.proto.SealGroup;
import io.curvefs.proto.TransactionId;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** When a group is sealed, and which child gets each of its rows. */
class ChildRowsTest {
  private static final int FIRST = 4;
  private static final int SECOND = 5;
  private static final long SEAL_INDEX = 70;
  private static final byte[] NAME = {'n'};

  /** File system 1 is divided, and file system 2 goes to the second child as a whole. */
  private static final GroupSplit SPLIT =
      GroupSplit.newBuilder()
          .setParent(1)
          .addChildren(FIRST)
          .addChildren(SECOND)
          .addMoved(PartitionId.newBuilder().setFileSystem(1).setPartition(1))
          .addMoved(PartitionId.newBuilder().setFileSystem(2).setPartition(0))
          .build();

  private final WriteSet parent = new WriteSet(new MemoryRows());

  @BeforeEach
  void createPartitions() {
    put(RowKeys.partition(1, 0), RowKeys.partition(1, 1), RowKeys.partition(2, 0));
  }

  private void put(byte[]... keys) {
    for (byte[] key : keys) {
      parent.put(key, new byte[0]);
    }
  }

  private static long inode(int partition, long number) {
    return ((long) partition << InodeId.PARTITION_SHIFT) + number;
  }

  private Outcome.Kind apply(LogEntry.Builder entry, long index) {
    return new DataGroupStateMachine().apply(entry.build(), index, parent).getKind();
  }

  private Outcome.Kind seal() {
    return apply(LogEntry.newBuilder().setSeal(SealGroup.newBuilder().setSplit(SPLIT)), SEAL_INDEX);
  }

  private WriteSet child(int id) {
    DerivedRows derived =
        ChildRows.of(parent, parent.get(SplitKeys.seal(), SealGroup.parser()), id);
    WriteSet child = new WriteSet(parent);
    for (KeyRange range : derived.dropped()) {
      parent.forEachRow(
          new byte[0],
          row -> {
            if (Arrays.compareUnsigned(row.key(), range.begin()) >= 0
                && Arrays.compareUnsigned(row.key(), range.end()) < 0) {
              child.delete(row.key());
            }
          });
    }
    derived.changes().forEach(child::put, child::delete);
    return child;
  }

  private List<Integer> ownersOf(byte[] key) {
    return List.of(FIRST, SECOND).stream().filter(id -> child(id).get(key) != null).toList();
  }

  private static List<byte[]> dividedRowsOf(long inode) {
    return List.of(
        RowKeys.inode(1, inode),
        RowKeys.dentry(1, inode, NAME),
        RowKeys.chunk(1, inode, 3),
        RowKeys.xattr(1, inode, NAME),
        RowKeys.fileLocks(1, inode),
        RowKeys.orphan(1, inode),
        RowKeys.garbage(1, inode, 9),
        RowKeys.inlineBlock(1, inode, 9),
        RowKeys.pendingTruncation(1, inode),
        RowKeys.recount(1, inode),
        RowKeys.quotaUse(1, inode),
        RowKeys.trashUsage(1, inode, -1),
        RowKeys.pendingWrite(1, 9, inode),
        RowKeys.queuedUpload(1, 9, inode));
  }

  private static List<byte[]> indexRowsOf(long inode) {
    return List.of(
        RowKeys.sharedSlice(1, 9, inode),
        RowKeys.trashedName(1, InodeId.ROOT.value(), NAME, inode),
        RowKeys.trashDeadline(1, 9, inode),
        RowKeys.trashedTime(1, 9, inode));
  }

  private static List<byte[]> copiedRows() {
    return List.of(
        RowKeys.lastSharing(1),
        RowKeys.smallWritesFence(1),
        RowKeys.fencedSlices(1, 5),
        RowKeys.uploadQueueStart(1),
        RowKeys.pendingWritesEnabled(1),
        RowKeys.session(7),
        RowKeys.slot(7, 0),
        RowKeys.expiredSession(6));
  }

  @Test
  void the_rows_of_an_inode_go_with_its_partition() {
    long lastOfFirst = inode(1, 0) - 1;
    long firstOfSecond = inode(1, 0);
    for (long inode : List.of(lastOfFirst, firstOfSecond)) {
      dividedRowsOf(inode)
          .forEach(key -> parent.put(key, QueuedUpload.newBuilder().setInode(inode)));
    }
    assertThat(seal()).isEqualTo(Outcome.Kind.APPLIED);

    assertThat(dividedRowsOf(lastOfFirst)).allMatch(key -> ownersOf(key).equals(List.of(FIRST)));
    assertThat(dividedRowsOf(firstOfSecond)).allMatch(key -> ownersOf(key).equals(List.of(SECOND)));
  }

  @Test
  void both_children_have_the_long_indexes_and_know_which_rows_are_foreign() {
    indexRowsOf(inode(1, 5)).forEach(this::put);
    assertThat(seal()).isEqualTo(Outcome.Kind.APPLIED);

    for (byte[] key : indexRowsOf(inode(1, 5))) {
      assertThat(ownersOf(key)).containsExactly(FIRST, SECOND);
      assertThat(SplitKeys.isForeign(child(FIRST), key)).isTrue();
      assertThat(SplitKeys.isForeign(child(SECOND), key)).isFalse();
    }
    assertThat(ownersOf(SplitKeys.foreignRowsMarker())).containsExactly(FIRST, SECOND);
  }

  @Test
  void both_children_have_the_sessions_and_the_marks_of_a_file_system() {
    copiedRows().forEach(this::put);
    assertThat(seal()).isEqualTo(Outcome.Kind.APPLIED);

    assertThat(copiedRows()).allMatch(key -> ownersOf(key).equals(List.of(FIRST, SECOND)));
  }

  @Test
  void rows_without_a_partition_go_to_one_child_that_has_the_file_system() {
    for (int fileSystem : List.of(1, 2)) {
      put(
          HoldKeys.retainedSlice(fileSystem, 1, 9),
          HoldKeys.retainedBytes(fileSystem, 1),
          OwnerQuotaKeys.use(fileSystem, QuotaOwners.user(5)),
          OwnerQuotaKeys.limit(fileSystem, QuotaOwners.user(5)),
          RowKeys.quotaUse(fileSystem, inode(8, 1)));
    }
    assertThat(seal()).isEqualTo(Outcome.Kind.APPLIED);

    for (int fileSystem : List.of(1, 2)) {
      int heir = fileSystem == 1 ? FIRST : SECOND;
      assertThat(ownersOf(HoldKeys.retainedSlice(fileSystem, 1, 9))).containsExactly(heir);
      assertThat(ownersOf(HoldKeys.retainedBytes(fileSystem, 1))).containsExactly(heir);
      assertThat(ownersOf(OwnerQuotaKeys.use(fileSystem, QuotaOwners.user(5))))
          .containsExactly(heir);
      assertThat(ownersOf(OwnerQuotaKeys.limit(fileSystem, QuotaOwners.user(5))))
          .containsExactly(heir);
      assertThat(ownersOf(RowKeys.quotaUse(fileSystem, inode(8, 1)))).containsExactly(heir);
    }
  }

  /** A new table fails this test until it has a rule, and a place in the tests above. */
  @Test
  void every_table_of_a_file_system_in_a_bucket_has_a_rule() {
    List<byte[]> covered = new ArrayList<>(dividedRowsOf(1));
    covered.addAll(indexRowsOf(1));
    covered.addAll(copiedRows());
    covered.add(OwnerQuotaKeys.all(1));
    covered.addAll(List.of(HoldKeys.retainedSlices(1), HoldKeys.retainedBytes(1)));
    List<byte[]> ofVolumes =
        List.of(
            RowKeys.reservations(1),
            RowKeys.quarantine(1),
            RowKeys.bitmaps(1),
            RowKeys.heldBlockGroups(1),
            RowKeys.reuseState(1),
            RowKeys.writeIntents(1));
    covered.addAll(ofVolumes);

    assertThat(covered.stream().map(key -> key[0]))
        .containsAll(RowKeys.tablesOf(1).stream().map(key -> key[0]).toList());
  }

  @Test
  void a_child_starts_at_the_seal_however_far_its_parent_has_applied() {
    assertThat(seal()).isEqualTo(Outcome.Kind.APPLIED);
    parent.put(RowKeys.appliedIndex(), ByteBuffer.allocate(8).putLong(SEAL_INDEX + 3).array());

    WriteSet child = child(SECOND);

    assertThat(ByteBuffer.wrap(child.get(RowKeys.appliedIndex())).getLong()).isEqualTo(SEAL_INDEX);
    assertThat(DataGroupStateMachine.isSealed(child)).isFalse();
    assertThat(ChildRows.ancestors(child)).containsExactly(1);
  }

  @Test
  void no_entry_changes_a_sealed_group() {
    assertThat(seal()).isEqualTo(Outcome.Kind.APPLIED);

    assertThat(
            apply(
                LogEntry.newBuilder().setAdmitSession(AdmitSession.newBuilder().setSession(7)),
                SEAL_INDEX + 1))
        .isEqualTo(Outcome.Kind.SEALED);
    assertThat(parent.get(RowKeys.session(7))).isNull();
  }

  @Test
  void a_group_is_not_sealed_during_a_transaction() {
    TransactionId id = TransactionId.newBuilder().setHomeGroup(2).setTerm(1).setNumber(1).build();
    for (byte[] key : List.of(RowKeys.prepared(id, 0), RowKeys.decision(id))) {
      put(key);
      assertThat(seal()).isEqualTo(Outcome.Kind.LOCKED);
      assertThat(DataGroupStateMachine.isSealed(parent)).isFalse();
      parent.delete(key);
    }
    assertThat(seal()).isEqualTo(Outcome.Kind.APPLIED);
  }

  @Test
  void the_keys_of_a_split_never_change() {
    assertThat(
            List.of(
                SplitKeys.seal(),
                SplitKeys.ancestors(),
                SplitKeys.foreignRowsMarker(),
                SplitKeys.split(0x0102)))
        .map(HexFormat.of()::formatHex)
        .containsExactly("56", "57", "58", "ae00000102");
  }
}
