package io.curvefs.metaserver.rebuild;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.protobuf.ByteString;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.rebuild.RebuildReport.FileSystemRepairs;
import io.curvefs.metaserver.rebuild.RebuildReport.GroupSource;
import io.curvefs.metaserver.state.InodeNumbering;
import io.curvefs.metaserver.state.SharedSliceIndex;
import io.curvefs.metaserver.state.SpaceAudit;
import io.curvefs.metaserver.store.HoldKeys;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.store.SalvageKeys;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.metaserver.testing.Invariants;
import io.curvefs.metaserver.testing.MemoryRows;
import io.curvefs.objectstore.BackupHistory;
import io.curvefs.objectstore.BackupKeys;
import io.curvefs.proto.AdmitSession;
import io.curvefs.proto.AssignedBlockGroup;
import io.curvefs.proto.BackupReferences;
import io.curvefs.proto.BlockExtent;
import io.curvefs.proto.ChangeLinks;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.ChunkExtents;
import io.curvefs.proto.Cluster;
import io.curvefs.proto.CommitExtents;
import io.curvefs.proto.CreatePartition;
import io.curvefs.proto.Decision;
import io.curvefs.proto.Dentry;
import io.curvefs.proto.Effect;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FileType;
import io.curvefs.proto.FinishTransaction;
import io.curvefs.proto.ForgetTransactions;
import io.curvefs.proto.GetSharedSlices;
import io.curvefs.proto.GroupIndex;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InsertDentry;
import io.curvefs.proto.InsertInode;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.Mutation;
import io.curvefs.proto.ObjectHold.Kind;
import io.curvefs.proto.Outcome;
import io.curvefs.proto.Partition;
import io.curvefs.proto.PrepareTransaction;
import io.curvefs.proto.RemoveDentry;
import io.curvefs.proto.Reparent;
import io.curvefs.proto.RequestId;
import io.curvefs.proto.Slice;
import io.curvefs.proto.SpaceCheck;
import io.curvefs.proto.Timestamp;
import io.curvefs.proto.TransactionId;
import io.curvefs.runtime.time.WallClock;
import io.curvefs.slice.HoldStates;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Records a history of three groups, and reconciles replicas that stopped at different points. */
class GroupReconcilerTest {
  private static final int FS = 1;
  private static final long ROOT = InodeId.ROOT.value();
  private static final WallClock CLOCK =
      () -> Timestamp.newBuilder().setSeconds(WallClock.SECONDS_TO_2026 + 1000).build();

  private record Write(int group, WriteSet rows) {}

  private record Name(long parent, String name, long child, FileType type) {}

  private record Step(long inode, Effect.Builder effect) {}

  private final List<Write> history = new ArrayList<>();
  private final Map<Integer, RebuiltGroup> live = new TreeMap<>();
  private final Map<Integer, RebuiltGroup> survivor = new TreeMap<>();
  private final List<Name> names = new ArrayList<>();
  private WriteSet coordinator = new WriteSet(new MemoryRows());
  private int counter = 1;

  @BeforeEach
  void createFileSystem() {
    for (int id = 1; id <= 3; id++) {
      int group = id;
      MemoryRows rows = new MemoryRows();
      live.put(
          group,
          new RebuiltGroup(
              group,
              rows,
              changes -> {
                rows.write(changes);
                history.add(new Write(group, changes));
              },
              CLOCK));
      createPartition(FS, group);
    }
  }

  @Test
  void replicas_that_lag_by_any_amounts_become_a_tree_that_keeps_every_inode() throws IOException {
    Random random = new Random(1);
    for (int i = 0; i < 80; i++) {
      changeRandomly(random);
    }
    long removed = 0;
    long found = 0;
    for (int trial = 0; trial < 100; trial++) {
      int end = history.size();
      survive(random.nextInt(end), random.nextInt(end), random.nextInt(end));
      GroupReconciler reconciler = new GroupReconciler(coordinator, survivor, CLOCK);
      reconciler.finishTransactionsAndSkipIds();
      List<Long> before = inodes();

      FileSystemRepairs repairs = repair(reconciler);

      Invariants.check(FS, survivor.values().stream().map(RebuiltGroup::rows).toList());
      assertThat(inodes()).containsAll(before);
      removed += repairs.removedNames();
      found += repairs.foundInodes();
    }
    assertThat(removed).isPositive();
    assertThat(found).isPositive();
  }

  @Test
  void groups_that_lose_any_rows_become_a_tree_in_which_no_named_file_has_lost_data()
      throws IOException {
    Random random = new Random(2);
    for (int i = 0; i < 80; i++) {
      changeRandomly(random);
    }
    names.stream()
        .filter(name -> name.type == FileType.REGULAR)
        .map(Name::child)
        .distinct()
        .forEach(file -> commit(file, true));
    Set<FileLoss> seen = EnumSet.noneOf(FileLoss.class);
    for (int trial = 0; trial < 100; trial++) {
      int cut = history.size();
      survive(cut, cut, cut);
      List<Long> before = inodes();
      for (int group = 1; group <= 3; group++) {
        List<RowView.Row> all = rows(group).scan(new byte[0], RowKeys.appliedIndex(), 10_000);
        int first = random.nextInt(all.size());
        lose(
            group,
            all.subList(first, Math.min(all.size(), first + random.nextInt(12))).stream()
                .map(RowView.Row::key)
                .toList());
      }
      List<Long> surviving = inodes();

      salvage().forEach(loss -> seen.add(loss.getValue()));

      assertThat(inodes()).containsAll(surviving);
      for (int group = 1; group <= 3; group++) {
        rows(group)
            .forEachRow(
                RowKeys.dentries(FS),
                row -> {
                  Dentry dentry = row.parse(Dentry.parser());
                  boolean hasData =
                      rows(groupOf(dentry.getChild())).get(RowKeys.chunk(FS, dentry.getChild(), 0))
                          != null;
                  assertThat(
                          new String(RowKeys.nameOf(row.key()), StandardCharsets.UTF_8)
                              .endsWith(".incomplete"))
                      .isEqualTo(dentry.getType() == FileType.REGULAR && !hasData);
                });
        Partition partition = rows(group).get(RowKeys.partition(FS, group - 1), Partition.parser());
        long next = InodeNumbering.next(partition, true, CLOCK.idSeconds());
        assertThat(before).noneMatch(id -> groupOf(id) == groupOf(next) && id >= next);
      }
      assertThat(HoldStates.salvage(fileSystem().getHolds())).isPresent();
    }
    assertThat(seen)
        .contains(
            FileLoss.LOST, FileLoss.INCOMPLETE, FileLoss.LOST_ATTRIBUTES, FileLoss.LOST_NAMES);
  }

  @Test
  void a_salvage_names_each_affected_path_and_no_other() throws IOException {
    Name directory = create(ROOT, 2, FileType.DIRECTORY);
    Name lost = create(directory.child, 2, FileType.REGULAR);
    Name incomplete = create(directory.child, 2, FileType.REGULAR);
    commit(incomplete.child, false);
    commit(create(directory.child, 2, FileType.REGULAR).child, false);
    survive(history.size(), history.size(), history.size());
    lose(
        2,
        List.of(
            RowKeys.inode(FS, directory.child),
            RowKeys.inode(FS, lost.child),
            RowKeys.chunk(FS, incomplete.child, 0)));

    String path = "/" + directory.name;
    assertThat(salvage())
        .containsExactlyInAnyOrder(
            Map.entry(path, FileLoss.LOST_ATTRIBUTES),
            Map.entry(path + "/" + lost.name, FileLoss.LOST),
            Map.entry(path + "/" + incomplete.name, FileLoss.INCOMPLETE));
  }

  @Test
  void a_doubtful_file_is_listed_even_without_a_name_and_doubt_is_listed_beside_another_loss()
      throws IOException {
    Name directory = create(ROOT, 2, FileType.DIRECTORY);
    Name nameless = create(directory.child, 2, FileType.REGULAR);
    survive(history.size(), history.size(), history.size());
    lose(
        2,
        List.of(
            RowKeys.dentry(FS, directory.child, nameless.name.getBytes(StandardCharsets.UTF_8))));
    for (Name name : List.of(directory, nameless)) {
      survivor.get(2).change(rows -> rows.put(SalvageKeys.doubtful(FS, name.child), new byte[0]));
    }

    assertThat(salvage())
        .containsExactlyInAnyOrder(
            Map.entry("/" + directory.name, FileLoss.LOST_NAMES),
            Map.entry("/" + directory.name, FileLoss.DOUBTFUL),
            Map.entry(
                "/lost+found." + CLOCK.now().getSeconds() + "/#" + nameless.child,
                FileLoss.DOUBTFUL));
  }

  @Test
  void a_file_is_listed_if_its_change_in_the_log_needs_the_lost_row_of_a_session()
      throws IOException {
    Name changed = create(ROOT, 1, FileType.REGULAR);
    commit(changed.child, false);
    create(ROOT, 1, FileType.REGULAR);
    group(1).apply(LogEntry.newBuilder().setAdmitSession(AdmitSession.newBuilder().setSession(9)));
    survive(history.size(), history.size(), history.size());
    lose(1, List.of(RowKeys.session(9)));
    Mutation.Builder truncate =
        Mutation.newBuilder()
            .setFileSystem(FS)
            .setRequest(RequestId.newBuilder().setSession(9).setSequence(1));
    truncate.addEffectsBuilder().getSetAttributesBuilder().setInode(changed.child).setLength(0);
    LogEntry entry = LogEntry.newBuilder().setMutation(truncate).build();

    RebuiltGroup group = survivor.get(1);
    long index = group.skipEntries(1);
    group.change(
        rows ->
            assertThat(new SalvageReplay().apply(entry, index, rows).getKind())
                .isEqualTo(Outcome.Kind.UNKNOWN_SESSION));

    assertThat(salvage()).containsExactly(Map.entry("/" + changed.name, FileLoss.DOUBTFUL));
  }

  @Test
  void after_a_salvage_no_block_of_an_assigned_block_group_is_free() throws IOException {
    long address = 1L << 48;
    long own = create(ROOT, 1, FileType.REGULAR).child;
    long borrowing = create(ROOT, 2, FileType.REGULAR).child;
    survive(history.size(), history.size(), history.size());
    FileSystem.Builder fileSystem = fileSystem().toBuilder();
    fileSystem.getVolumeStorageBuilder().addVolumesBuilder().setNumber(1).setPoolSet("default");
    coordinator.put(RowKeys.fileSystem(FS), fileSystem);
    coordinator.put(
        RowKeys.assignedBlockGroup(FS, address),
        AssignedBlockGroup.newBuilder().setGroup(1).setBlocks(1000));
    putBlocks(own, address + 10, 20); // all rows about space are lost
    putBlocks(borrowing, address + 500, 30);
    lose(1, List.of());

    assertThat(salvage()).isEmpty();

    SpaceCheck lender = SpaceAudit.check(rows(1), FS);
    SpaceCheck borrower = SpaceAudit.check(rows(2), FS);
    assertThat(List.of(lender.getUsed(), borrower.getUsed(), lender.getQuarantined()))
        .containsExactly(20L, 30L, 950L);
    assertThat(List.of(lender.getLoans(0).getLent(), borrower.getLoans(0).getBorrowed()))
        .containsOnly(30L);
  }

  private void putBlocks(long file, long address, int count) {
    survivor
        .get(groupOf(file))
        .change(
            rows -> {
              byte[] key = RowKeys.inode(FS, file);
              rows.put(
                  key,
                  rows.get(key, Inode.parser()).toBuilder()
                      .setLength(count * 4096L)
                      .setAllocated(count * 4096L));
              rows.put(
                  RowKeys.chunk(FS, file, 0),
                  Chunk.newBuilder()
                      .addBlocks(BlockExtent.newBuilder().setAddress(address).setCount(count)));
            });
  }

  private void lose(int group, List<byte[]> keys) {
    survivor
        .get(group)
        .change(
            rows -> {
              keys.forEach(rows::delete);
              rows.put(SalvageKeys.marker(), new byte[0]);
            });
  }

  /** Returns the losses with their paths. */
  private List<Map.Entry<String, FileLoss>> salvage() throws IOException {
    List<Map.Entry<String, FileLoss>> losses = new ArrayList<>();
    MemoryRows rows = new MemoryRows();
    ScratchRows scratch = new ScratchRows(rows, rows::write);
    GroupReconciler reconciler = new GroupReconciler(coordinator, survivor, CLOCK);
    reconciler.finishTransactionsAndSkipIds();
    reconciler.repairSalvaged(scratch);
    reconciler.skipInodeNumbers(
        survivor.keySet().stream().map(group -> new GroupSource(group, 1, CLOCK.now())).toList());
    reconciler.repairFileSystems(
        scratch, count -> {}, (name, path, loss) -> losses.add(Map.entry(path, loss)));
    Invariants.check(FS, survivor.values().stream().map(RebuiltGroup::rows).toList());
    return losses;
  }

  @Test
  void neither_a_repair_nor_a_new_file_gets_an_inode_number_that_the_survivor_missed()
      throws IOException {
    create(ROOT, 1, FileType.REGULAR);
    create(ROOT, 3, FileType.DIRECTORY);
    int cut = history.size();
    create(ROOT, 2, FileType.DIRECTORY); // loses its name
    long missedInFirst = create(ROOT, 1, FileType.DIRECTORY).child;
    long missedInThird = create(ROOT, 3, FileType.DIRECTORY).child;
    survive(cut, history.size(), cut);
    GroupReconciler reconciler = new GroupReconciler(coordinator, survivor, CLOCK);
    reconciler.finishTransactionsAndSkipIds();

    reconciler.skipInodeNumbers(
        List.of(new GroupSource(1, 1, CLOCK.now()), new GroupSource(3, 1, null)));

    assertThat(repair(reconciler).foundInodes()).isOne();
    assertThat(inodes()).anyMatch(id -> groupOf(id) == 1 && id > missedInFirst);
    Partition third =
        Objects.requireNonNull(rows(3).get(RowKeys.partition(FS, 2), Partition.parser()));
    assertThat(InodeNumbering.next(third, true, CLOCK.idSeconds())).isGreaterThan(missedInThird);
  }

  @Test
  void a_rebuild_records_its_time_for_caches_and_the_writeback_retention() {
    byte[] key = RowKeys.fileSystem(FS);
    survive(history.size(), history.size(), history.size());

    new GroupReconciler(coordinator, survivor, CLOCK).skipInodeNumbers(List.of());

    assertThat(coordinator.get(key, FileSystem.parser()))
        .returns(CLOCK.millis(), FileSystem::getRestoredMillis);
  }

  @Test
  void replicas_that_stopped_together_need_no_repair_even_within_a_transaction()
      throws IOException {
    int first = history.size();
    Name directory = create(ROOT, 2, FileType.DIRECTORY);
    move(create(ROOT, 3, FileType.DIRECTORY), directory.child);
    for (int cut = first; cut <= history.size(); cut++) {
      survive(cut, cut, cut);
      assertThat(reconcile()).isEqualTo(new FileSystemRepairs("fs", false, 0, List.of(), 0, "", 0));
    }
  }

  @Test
  void a_lost_directory_is_reported_and_its_subdirectory_is_found() throws IOException {
    int before = history.size();
    Name lost = create(ROOT, 2, FileType.DIRECTORY);
    create(lost.child, 3, FileType.DIRECTORY);
    survive(history.size(), before, history.size());

    FileSystemRepairs repairs = reconcile();

    assertThat(repairs.removedPaths()).containsExactly("/" + lost.name);
    assertThat(repairs.foundInodes()).isOne();
    assertThat(repairs.foundDirectory()).startsWith("/lost+found.");
  }

  @Test
  void a_directory_is_recounted_if_the_group_of_an_entry_has_missed_its_quota() throws IOException {
    long child = create(ROOT, 2, FileType.DIRECTORY).child;
    int early = history.size();
    Effect.Builder quota = Effect.newBuilder();
    quota.getSetQuotaBuilder().setDirectory(ROOT).getQuotaBuilder().setInodesMax(9);
    group(1).apply(FS, quota);
    Effect.Builder charge = Effect.newBuilder();
    charge.getSetTreesBuilder().setInode(child).addTrees(ROOT);
    group(2).apply(FS, charge);
    group(1).change(rows -> rows.delete(RowKeys.recount(FS, ROOT)));

    for (int cut : List.of(early, history.size())) {
      survive(history.size(), cut, history.size());
      assertThat(reconcile().foundInodes()).isZero();
      assertThat(rows(1).get(RowKeys.recount(FS, ROOT)) != null).isEqualTo(cut == early);
    }
  }

  @Test
  void directories_that_became_each_others_parents_are_reachable_again() throws IOException {
    Name first = create(ROOT, 2, FileType.DIRECTORY);
    Name second = create(ROOT, 3, FileType.DIRECTORY);
    Name inside = move(first, second.child);
    int early = history.size();
    Name back = move(inside, ROOT);
    move(second, first.child);
    transact(remove(back), insert(new Name(ROOT, "kept", first.child, first.type)));
    move(new Name(ROOT, "kept", first.child, first.type), create(ROOT, 3, first.type).child);
    survive(history.size(), history.size(), early);

    assertThat(reconcile().foundInodes()).isOne();
  }

  @Test
  void a_source_that_missed_its_clone_is_marked_as_shared() throws IOException {
    long source = create(ROOT, 1, FileType.REGULAR).child;
    long clone = create(create(ROOT, 2, FileType.DIRECTORY).child, 2, FileType.REGULAR).child;
    commit(source, false);
    commit(clone, true);
    survive(history.size(), history.size(), history.size());
    GetSharedSlices question =
        GetSharedSlices.newBuilder()
            .setFileSystem(FS)
            .addSlices(Slice.newBuilder().setId(7).setLength(10).setBlocks(1))
            .build();
    assertThat(SharedSliceIndex.findReferenced(rows(1), question).getUsedList()).isEmpty();

    reconcile();

    assertThat(SharedSliceIndex.findReferenced(rows(1), question).getUsedList()).hasSize(1);
  }

  @Test
  void ids_that_only_data_groups_know_are_not_assigned_again() {
    createPartition(5, 2);
    group(3)
        .apply(
            LogEntry.newBuilder().setAdmitSession(AdmitSession.newBuilder().setSession(900_000)));
    survive(history.size(), history.size(), history.size());
    GroupReconciler reconciler = new GroupReconciler(coordinator, survivor, CLOCK);

    reconciler.finishTransactionsAndSkipIds();
    assertThat(reconciler.dropUnknownFileSystems()).isOne();

    Cluster cluster = Objects.requireNonNull(coordinator.get(RowKeys.cluster(), Cluster.parser()));
    assertThat(cluster.getNextSession()).isGreaterThan(900_000);
    assertThat(cluster.getNextFileSystem()).isEqualTo(6);
    assertThat(rows(2).scan(RowKeys.partitions(5), null, 1)).isEmpty();
  }

  @Test
  void a_backup_that_is_ahead_of_a_group_is_a_later_history_and_keeps_its_hold() {
    survive(history.size(), history.size(), history.size());
    RebuiltGroup lagging = Objects.requireNonNull(survivor.get(2));
    GroupReconciler reconciler = new GroupReconciler(coordinator, survivor, CLOCK);
    String backup = BackupKeys.nameAt(Instant.ofEpochSecond(CLOCK.now().getSeconds()));
    FileSystem.Builder fileSystem = fileSystem().toBuilder();
    fileSystem.getBucketBackupBuilder().setName(backup).setStarted(backup);
    fileSystem.getHoldsBuilder().addHoldsBuilder().setId(1).setKind(Kind.AUTOMATIC_BACKUP);
    coordinator.put(RowKeys.fileSystem(FS), fileSystem);

    holdUpTo(lagging.appliedIndex());
    assertThat(reconciler.yieldToLaterBackups()).isEmpty();
    assertThat(BackupHistory.isLater(backup, fileSystem())).isFalse();

    holdUpTo(1L << 30);
    assertThat(reconciler.yieldToLaterBackups()).containsExactly("fs");
    assertThat(BackupHistory.isLater(backup, fileSystem())).isTrue();
    assertThat(lagging.appliedIndex()).isEqualTo(1L << 30);
  }

  private FileSystem fileSystem() {
    return Objects.requireNonNull(coordinator.get(RowKeys.fileSystem(FS), FileSystem.parser()));
  }

  private void holdUpTo(long index) {
    coordinator.put(
        HoldKeys.backupReferences(FS, 1),
        BackupReferences.newBuilder()
            .addApplied(GroupIndex.newBuilder().setGroup(2).setIndex(index)));
  }

  /** Builds the replicas of groups 1 to 3 from the history up to the given positions. */
  private void survive(int... cuts) {
    for (int group = 1; group <= 3; group++) {
      MemoryRows rows = new MemoryRows();
      for (Write write : history.subList(0, cuts[group - 1])) {
        if (write.group == group) {
          rows.write(write.rows);
        }
      }
      survivor.put(group, new RebuiltGroup(group, rows, rows::write, CLOCK));
    }
    coordinator = new WriteSet(new MemoryRows());
    coordinator.put(RowKeys.cluster(), Cluster.newBuilder().setNextFileSystem(2));
    coordinator.put(
        RowKeys.fileSystem(FS),
        FileSystem.newBuilder()
            .setId(FS)
            .setName("fs")
            .setState(FileSystem.State.ACTIVE)
            .addAllPartitionGroups(List.of(1, 2, 3)));
  }

  private FileSystemRepairs reconcile() throws IOException {
    GroupReconciler reconciler = new GroupReconciler(coordinator, survivor, CLOCK);
    reconciler.finishTransactionsAndSkipIds();
    FileSystemRepairs repairs = repair(reconciler);
    Invariants.check(FS, survivor.values().stream().map(RebuiltGroup::rows).toList());
    return repairs;
  }

  private static FileSystemRepairs repair(GroupReconciler reconciler) throws IOException {
    MemoryRows scratch = new MemoryRows();
    return reconciler
        .repairFileSystems(new ScratchRows(scratch, scratch::write), rows -> {}, null)
        .get(0);
  }

  private RowView rows(int group) {
    return Objects.requireNonNull(survivor.get(group)).rows();
  }

  private List<Long> inodes() {
    List<Long> ids = new ArrayList<>();
    for (int group = 1; group <= 3; group++) {
      rows(group).forEachRow(RowKeys.inodes(FS), row -> ids.add(RowKeys.inodeOf(row.key())));
    }
    return ids;
  }

  private RebuiltGroup group(int id) {
    return Objects.requireNonNull(live.get(id));
  }

  private static int groupOf(long inode) {
    return new InodeId(inode).partition() + 1;
  }

  private void createPartition(int fileSystem, int group) {
    CreatePartition.Builder create =
        CreatePartition.newBuilder().setFileSystem(fileSystem).setPartition(group - 1);
    group(group).apply(LogEntry.newBuilder().setCreatePartition(create));
  }

  private void changeRandomly(Random random) {
    List<Long> directories = new ArrayList<>(List.of(ROOT));
    names.stream().filter(n -> n.type == FileType.DIRECTORY).forEach(n -> directories.add(n.child));
    long parent = directories.get(random.nextInt(directories.size()));
    int choice = random.nextInt(names.isEmpty() ? 2 : 6);
    if (choice == 0) {
      create(parent, 1 + random.nextInt(3), FileType.DIRECTORY);
      return;
    }
    if (choice == 1) {
      create(parent, groupOf(parent), FileType.REGULAR);
      return;
    }
    Name name = names.get(random.nextInt(names.size()));
    if (choice == 2 && name.type == FileType.REGULAR) {
      transact(insert(new Name(parent, "n" + counter++, name.child, name.type)), links(name, 1));
    } else if (choice == 3 && name.type == FileType.REGULAR) {
      transact(remove(name), links(name, -1));
    } else if (!isWithin(parent, name.child)) {
      move(name, parent);
    }
  }

  private boolean isWithin(long directory, long top) {
    return directory == top
        || names.stream().anyMatch(name -> name.child == directory && isWithin(name.parent, top));
  }

  @CanIgnoreReturnValue
  private Name create(long parent, int group, FileType type) {
    long id = ((long) (group - 1) << InodeId.PARTITION_SHIFT) + ++counter;
    Inode.Builder inode = Inode.newBuilder().setId(id).setType(type).setNlink(1);
    if (type == FileType.DIRECTORY) {
      inode.setNlink(2).setParent(parent);
    }
    Name name = new Name(parent, "n" + counter++, id, type);
    transact(
        insert(name),
        new Step(id, Effect.newBuilder().setInsertInode(InsertInode.newBuilder().setInode(inode))));
    return name;
  }

  @CanIgnoreReturnValue
  private Name move(Name from, long parent) {
    Name to = new Name(parent, "n" + counter++, from.child, from.type);
    Reparent.Builder reparent =
        Reparent.newBuilder().setInode(from.child).setOldParent(from.parent).setParent(parent);
    transact(
        remove(from),
        insert(to),
        from.type == FileType.DIRECTORY
            ? new Step(from.child, Effect.newBuilder().setReparent(reparent))
            : links(from, 0));
    return to;
  }

  private void commit(long inode, boolean shared) {
    Extent.Builder extent = Extent.newBuilder().setSlice(7).setLength(10).setSliceLength(10);
    CommitExtents.Builder commit =
        CommitExtents.newBuilder()
            .setInode(inode)
            .setLength(10)
            .setShared(shared)
            .addChunks(ChunkExtents.newBuilder().addExtents(extent));
    group(groupOf(inode)).apply(FS, Effect.newBuilder().setCommitExtents(commit));
  }

  private Step insert(Name name) {
    names.add(name);
    InsertDentry.Builder insert =
        InsertDentry.newBuilder()
            .setParent(name.parent)
            .setName(ByteString.copyFromUtf8(name.name))
            .setChild(name.child)
            .setType(name.type);
    return new Step(name.parent, Effect.newBuilder().setInsertDentry(insert));
  }

  private Step remove(Name name) {
    names.remove(name);
    RemoveDentry.Builder remove =
        RemoveDentry.newBuilder()
            .setParent(name.parent)
            .setName(ByteString.copyFromUtf8(name.name))
            .setChild(name.child)
            .setType(name.type);
    return new Step(name.parent, Effect.newBuilder().setRemoveDentry(remove));
  }

  private static Step links(Name name, int delta) {
    ChangeLinks.Builder change = ChangeLinks.newBuilder().setInode(name.child).setDelta(delta);
    return new Step(name.child, Effect.newBuilder().setChangeLinks(change));
  }

  /** Runs a two-phase commit whose home is the group of the first step. */
  private void transact(Step... steps) {
    int home = groupOf(steps[0].inode);
    TransactionId id = TransactionId.newBuilder().setHomeGroup(home).setNumber(counter++).build();
    Map<Integer, List<Effect>> effects = new TreeMap<>();
    for (Step step : steps) {
      effects.computeIfAbsent(groupOf(step.inode), g -> new ArrayList<>()).add(step.effect.build());
    }
    Mutation.Builder decide =
        Mutation.newBuilder()
            .setFileSystem(FS)
            .addAllEffects(effects.remove(home))
            .setDecision(Decision.newBuilder().setId(id).addAllParticipants(effects.keySet()));
    effects.forEach(
        (group, some) ->
            group(group)
                .apply(
                    LogEntry.newBuilder()
                        .setPrepare(
                            PrepareTransaction.newBuilder()
                                .setId(id)
                                .setFileSystem(FS)
                                .addAllEffects(some))));
    group(home).apply(LogEntry.newBuilder().setMutation(decide));
    FinishTransaction.Builder finish = FinishTransaction.newBuilder().setId(id).setCommit(true);
    effects.keySet().forEach(group -> group(group).apply(LogEntry.newBuilder().setFinish(finish)));
    group(home).apply(LogEntry.newBuilder().setForget(ForgetTransactions.newBuilder().addIds(id)));
  }
}
