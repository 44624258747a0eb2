package io.curvefs.metaserver.rebuild;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.protobuf.ByteString;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.rebuild.RebuildReport.GroupSource;
import io.curvefs.metaserver.state.InlineBlockRows;
import io.curvefs.metaserver.state.SpaceAudit;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView.Row;
import io.curvefs.metaserver.store.SalvageKeys;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.metaserver.testing.Invariants;
import io.curvefs.metaserver.testing.MemoryRows;
import io.curvefs.proto.AdmitSession;
import io.curvefs.proto.AssignedBlockGroup;
import io.curvefs.proto.BlockGroup;
import io.curvefs.proto.Cluster;
import io.curvefs.proto.CommitBlocks;
import io.curvefs.proto.CommitExtents;
import io.curvefs.proto.CreatePartition;
import io.curvefs.proto.Dentry;
import io.curvefs.proto.Effect;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FileType;
import io.curvefs.proto.HoldBlockGroups;
import io.curvefs.proto.Inode;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.Mutation;
import io.curvefs.proto.Quota;
import io.curvefs.proto.Recount;
import io.curvefs.proto.SetQuota;
import io.curvefs.proto.SetTrees;
import io.curvefs.proto.SpaceCheck;
import io.curvefs.proto.Timestamp;
import io.curvefs.runtime.time.WallClock;
import io.curvefs.slice.HoldStates;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.IntPredicate;
import java.util.stream.Collectors;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/**
 * One group loses rows. It has a file system in a bucket, with quotas, a snapshot and a trash, and
 * one on a volume.
 */
class SalvageRepairTest {
  private static final int BUCKET = 1;
  private static final int VOLUME = 2;
  private static final int SESSION = 9;
  private static final int BLOCKS = 16;
  private static final long FIRST_BLOCK = 1L << 48;
  private static final long ROOT = InodeId.ROOT.value();
  private static final WallClock CLOCK =
      () -> Timestamp.newBuilder().setSeconds(WallClock.SECONDS_TO_2026 + 1000).build();

  private MemoryRows rows = new MemoryRows();
  private RebuiltGroup group = new RebuiltGroup(1, rows, rows::write, CLOCK);
  private long lastInode = ROOT;

  private List<Row> sound = List.of();

  /** The inodes of each file system before the loss, by path. */
  private final Map<Integer, Map<String, Inode>> soundTrees = new TreeMap<>();

  @BeforeEach
  void fill() {
    group.apply(
        LogEntry.newBuilder().setAdmitSession(AdmitSession.newBuilder().setSession(SESSION)));
    for (int fs : List.of(BUCKET, VOLUME)) {
      for (int partition = 0; partition < 2; partition++) {
        CreatePartition.Builder create =
            CreatePartition.newBuilder().setFileSystem(fs).setPartition(partition);
        group.apply(LogEntry.newBuilder().setCreatePartition(create));
      }
    }
    for (long partition = 0; partition < 2; partition++) {
      Effect.Builder count = Effect.newBuilder();
      count
          .getRecountBuilder()
          .setDirectory((partition << InodeId.PARTITION_SHIFT) + 1)
          .getOwnersBuilder()
          .setInodesMax(10);
      group.apply(BUCKET, count); // from now on, inodes count for their owners
    }
    fillBucket();
    fillVolume();
    sound = rows.scan(new byte[0], RowKeys.appliedIndex(), Integer.MAX_VALUE - 1);
    for (int fs : List.of(BUCKET, VOLUME)) {
      Invariants.check(fs, List.of(rows));
      soundTrees.put(fs, tree(fs));
    }
  }

  private void fillBucket() {
    long data = create(BUCKET, ROOT, "data", directory(0));
    long first = create(BUCKET, data, "0", directory(1));
    long second = create(BUCKET, data, "1", directory(0));
    long cloned = create(BUCKET, first, "cloned", file(1));
    write(cloned, 1, true);
    long small = create(BUCKET, second, "small", file(0));
    Effect.Builder inline = commit(small, 2, false);
    inline
        .getCommitExtentsBuilder()
        .addInlineBlocksBuilder()
        .setSlice(2)
        .setData(name("0123456789"));
    group.apply(BUCKET, inline);
    Effect.Builder xattr = Effect.newBuilder();
    xattr.getSetXattrBuilder().setInode(small).setName(name("user.a"));
    group.apply(BUCKET, xattr);

    long snapshots = create(BUCKET, data, "0.snapshots", directory(0));
    Inode.Builder top = directory(0);
    top.getExtrasBuilder().getSnapshotBuilder().getInfoBuilder().setName(name("first"));
    long inside = create(BUCKET, snapshots, "first", top);
    for (int depth = 0; depth < 2; depth++) {
      inside = create(BUCKET, inside, "below", inSnapshot(directory(1 - depth)));
    }
    write(create(BUCKET, inside, "cloned", inSnapshot(file(0))), 1, true);

    for (String removed : List.of("trashed", "deleted")) {
      long inode = create(BUCKET, ROOT, removed, file(0));
      write(inode, inode, false);
      Effect.Builder remove = Effect.newBuilder();
      remove.getRemoveDentryBuilder().setParent(ROOT).setName(name(removed)).setChild(inode);
      group.apply(BUCKET, remove);
      Effect.Builder unlink = Effect.newBuilder();
      unlink.getChangeLinksBuilder().setInode(inode).setDelta(-1);
      if (removed.equals("trashed")) {
        unlink.getChangeLinksBuilder().getTrashBuilder().setParent(ROOT).setName(name(removed));
      }
      group.apply(BUCKET, unlink);
    }

    setQuota(BUCKET, data);
    recount(BUCKET);
    setQuota(BUCKET, second); // its recount is pending when the rows are lost
  }

  private void fillVolume() {
    group.apply(
        LogEntry.newBuilder()
            .setHoldBlockGroups(
                HoldBlockGroups.newBuilder()
                    .setFileSystem(VOLUME)
                    .addGroups(BlockGroup.newBuilder().setAddress(FIRST_BLOCK).setBlocks(BLOCKS))));
    Mutation.Builder mutation = Mutation.newBuilder().setFileSystem(VOLUME);
    mutation.getRequestBuilder().setSession(SESSION).setSequence(1);
    mutation
        .addEffectsBuilder()
        .getReserveBlocksBuilder()
        .addRangesBuilder()
        .setAddress(FIRST_BLOCK)
        .setCount(4);
    long data = create(VOLUME, ROOT, "data", directory(1));
    for (int number = 0; number < 2; number++) {
      CommitBlocks.Builder commit = mutation.addEffectsBuilder().getCommitBlocksBuilder();
      commit.setInode(create(VOLUME, data, "f" + number, file(1))).setLength(4096);
      commit.addChunksBuilder().addBlocksBuilder().setAddress(FIRST_BLOCK + number).setCount(1);
    }
    group.apply(LogEntry.newBuilder().setMutation(mutation));
    setQuota(VOLUME, ROOT);
    recount(VOLUME);
  }

  @Test
  @Tag("extended")
  void any_range_of_rows_may_be_lost() {
    for (int first = 0; first < sound.size(); first++) {
      for (int last = first; last < sound.size(); last++) {
        loseAndCheck(range(first, last));
      }
    }
  }

  /** Reaches what one range cannot, such as a directory that loses both its inode and its name. */
  @Test
  @Tag("extended")
  void three_ranges_of_rows_may_be_lost() {
    Random random = new Random(1);
    for (int trial = 0; trial < 1000; trial++) {
      IntPredicate isLost = row -> false;
      for (int flip = 0; flip < 3; flip++) {
        int first = random.nextInt(sound.size());
        isLost = isLost.or(range(first, first + random.nextInt(8)));
      }
      loseAndCheck(isLost);
    }
  }

  @Test
  void without_a_lost_row_nothing_is_listed_and_no_further_directory_is_recounted()
      throws IOException {
    assertThat(salvage(row -> false)).isEmpty();

    assertThat(rows.scan(RowKeys.recounts(VOLUME), null, 10)).isEmpty();
    assertThat(rows.scan(RowKeys.recounts(BUCKET), null, 10))
        .map(row -> RowKeys.inodeOf(row.key()))
        .containsExactly(soundTrees.get(BUCKET).get("/data/1").getId());
    soundTrees.forEach((fs, before) -> assertThat(tree(fs)).isEqualTo(before));
  }

  private static IntPredicate range(int first, int last) {
    return row -> row >= first && row <= last;
  }

  private void loseAndCheck(IntPredicate isLost) {
    Map<ByteString, Row> kept = new HashMap<>();
    List<String> lost = new ArrayList<>();
    for (int index = 0; index < sound.size(); index++) {
      Row row = sound.get(index);
      if (isLost.test(index)) {
        lost.add(HexFormat.of().formatHex(row.key()));
      } else {
        kept.put(ByteString.copyFrom(row.key()), row);
      }
    }
    try {
      Set<String> listed = salvage(isLost);
      for (int fs : List.of(BUCKET, VOLUME)) {
        recount(fs); // so that the invariants excuse no directory
        Invariants.check(fs, List.of(rows));
        checkPaths(fs, listed);
        checkSnapshots(fs);
        checkNothingIsFreed(fs, kept);
      }
    } catch (AssertionError | IOException | RuntimeException e) {
      throw new AssertionError("after the loss of " + lost + ": " + e, e);
    }
  }

  /** Returns the listed paths, each after the name of its file system. */
  private Set<String> salvage(IntPredicate isLost) throws IOException {
    long applied = group.appliedIndex();
    rows = new MemoryRows();
    group = new RebuiltGroup(1, rows, rows::write, CLOCK);
    group.skipEntries(applied);
    group.change(
        changes -> {
          changes.put(SalvageKeys.marker(), new byte[0]);
          for (int index = 0; index < sound.size(); index++) {
            if (!isLost.test(index)) {
              changes.put(sound.get(index).key(), sound.get(index).value());
            }
          }
        });

    Set<String> listed = new HashSet<>();
    MemoryRows temporary = new MemoryRows();
    ScratchRows scratch = new ScratchRows(temporary, temporary::write);
    WriteSet coordinator = coordinator();
    GroupReconciler reconciler = new GroupReconciler(coordinator, Map.of(1, group), CLOCK);
    reconciler.finishTransactionsAndSkipIds();
    reconciler.repairSalvaged(scratch);
    reconciler.skipInodeNumbers(List.of(new GroupSource(1, 1, CLOCK.now())));
    assertThat(reconciler.dropUnknownFileSystems()).isZero();
    reconciler.repairFileSystems(scratch, count -> {}, (fs, path, loss) -> listed.add(fs + path));
    coordinator.forEachRow(
        RowKeys.fileSystems(),
        row ->
            assertThat(HoldStates.salvage(row.parse(FileSystem.parser()).getHolds())).isPresent());
    return listed;
  }

  private static WriteSet coordinator() {
    WriteSet coordinator = new WriteSet(new MemoryRows());
    coordinator.put(RowKeys.cluster(), Cluster.newBuilder().setNextFileSystem(VOLUME + 1));
    for (int fs : List.of(BUCKET, VOLUME)) {
      FileSystem.Builder fileSystem =
          FileSystem.newBuilder()
              .setId(fs)
              .setName(Integer.toString(fs))
              .setState(FileSystem.State.ACTIVE)
              .addAllPartitionGroups(List.of(1, 1));
      if (fs == VOLUME) {
        fileSystem.getVolumeStorageBuilder().addVolumesBuilder().setNumber(1).setPoolSet("default");
      }
      coordinator.put(RowKeys.fileSystem(fs), fileSystem);
    }
    coordinator.put(
        RowKeys.assignedBlockGroup(VOLUME, FIRST_BLOCK),
        AssignedBlockGroup.newBuilder().setGroup(1).setBlocks(BLOCKS));
    return coordinator;
  }

  /** A path has all of its data, or else its first missing part or that part's parent is listed. */
  private void checkPaths(int fs, Set<String> listed) {
    Map<String, Inode> now = tree(fs);
    soundTrees
        .get(fs)
        .forEach(
            (path, before) -> {
              Inode after = now.get(path);
              if (after != null) {
                assertThat(List.of(after.getId(), after.getLength(), after.getAllocated()))
                    .as(path)
                    .isEqualTo(List.of(before.getId(), before.getLength(), before.getAllocated()));
                return;
              }
              String gone = path;
              while (!now.containsKey(parentOf(gone))) {
                gone = parentOf(gone);
              }
              assertThat(listed).as(path).containsAnyOf(fs + gone, fs + parentOf(gone));
            });
  }

  /** A snapshot can be deleted only if all that it contains is marked as a part of it. */
  private void checkSnapshots(int fs) {
    Map<String, Inode> now = tree(fs);
    now.forEach(
        (path, inode) -> {
          boolean isMarked = inode.getExtras().hasSnapshot();
          assertThat(isMarked || !now.get(parentOf(path)).getExtras().hasSnapshot())
              .as(path)
              .isTrue();
          assertThat(isMarked && path.startsWith("/data") && !path.contains("/first"))
              .as(path)
              .isFalse();
        });
  }

  private static String parentOf(String path) {
    return path.substring(0, Math.max(1, path.lastIndexOf('/')));
  }

  /** Every surviving inode keeps its surviving data, and no block of the volume is free. */
  private void checkNothingIsFreed(int fs, Map<ByteString, Row> kept) {
    Set<Long> inodes =
        kept.values().stream()
            .filter(row -> RowKeys.startsWith(row.key(), RowKeys.inodes(fs)))
            .map(row -> RowKeys.inodeOf(row.key()))
            .collect(Collectors.toSet());
    for (long id : inodes) {
      assertThat(inode(fs, id).getNlink() > 0 || inode(fs, id).hasTrashed()).isTrue();
      for (byte[] key : List.of(RowKeys.chunk(fs, id, 0), RowKeys.inlineBlock(fs, id, 2))) {
        Row row = kept.get(ByteString.copyFrom(key));
        assertThat(rows.get(key)).isEqualTo(row == null ? null : row.value());
      }
      assertThat(rows.scan(RowKeys.garbageOf(fs, id), null, 1)).isEmpty();
    }
    assertThat(new InlineBlockRows(rows, fs).queuedAfter(0, 10))
        .hasSameSizeAs(rows.scan(RowKeys.inlineBlocks(fs), null, 10));
    if (fs == VOLUME) {
      SpaceCheck space = SpaceAudit.check(rows, fs);
      assertThat(space.getUsed() + space.getQuarantined()).isEqualTo(BLOCKS);
    }
  }

  /** Does the pending work of the metaserver's recounts. */
  private void recount(int fs) {
    for (List<Row> next = rows.scan(RowKeys.recounts(fs), null, 1);
        !next.isEmpty();
        next = rows.scan(RowKeys.recounts(fs), null, 1)) {
      Recount recount = next.get(0).parse(Recount.parser());
      long directory = recount.getDirectory();
      rows.forEachRow(
          RowKeys.dentries(fs, directory),
          row -> {
            SetTrees.Builder set =
                SetTrees.newBuilder()
                    .setInode(row.parse(Dentry.parser()).getChild())
                    .setParent(directory)
                    .addAllTrees(inode(fs, directory).getExtras().getTreesList());
            group.apply(fs, Effect.newBuilder().setSetTrees(set));
          });
      group.apply(fs, Effect.newBuilder().setRecount(recount));
    }
  }

  private Map<String, Inode> tree(int fs) {
    Map<String, Inode> tree = new TreeMap<>(Map.of("/", inode(fs, ROOT)));
    addEntries(fs, ROOT, "", tree);
    return tree;
  }

  private void addEntries(int fs, long directory, String path, Map<String, Inode> tree) {
    rows.forEachRow(
        RowKeys.dentries(fs, directory),
        row -> {
          String below = path + "/" + new String(RowKeys.nameOf(row.key()), StandardCharsets.UTF_8);
          long child = row.parse(Dentry.parser()).getChild();
          tree.put(below, inode(fs, child));
          addEntries(fs, child, below, tree);
        });
  }

  private Inode inode(int fs, long id) {
    return Objects.requireNonNull(rows.get(RowKeys.inode(fs, id), Inode.parser()));
  }

  private Inode.Builder file(long partition) {
    return Inode.newBuilder()
        .setId((partition << InodeId.PARTITION_SHIFT) + ++lastInode)
        .setType(FileType.REGULAR)
        .setNlink(1);
  }

  private Inode.Builder directory(long partition) {
    return file(partition).setType(FileType.DIRECTORY).setNlink(2);
  }

  private static Inode.Builder inSnapshot(Inode.Builder inode) {
    inode.getExtrasBuilder().getSnapshotBuilder().setSource(1);
    return inode;
  }

  @CanIgnoreReturnValue
  private long create(int fs, long parent, String name, Inode.Builder inode) {
    if (inode.getType() == FileType.DIRECTORY) {
      inode.setParent(parent);
    }
    Mutation.Builder create = Mutation.newBuilder().setFileSystem(fs);
    create.addEffectsBuilder().getInsertInodeBuilder().setInode(inode);
    create
        .addEffectsBuilder()
        .getInsertDentryBuilder()
        .setParent(parent)
        .setName(name(name))
        .setChild(inode.getId())
        .setType(inode.getType());
    group.apply(LogEntry.newBuilder().setMutation(create));
    return inode.getId();
  }

  private void write(long inode, long slice, boolean isShared) {
    group.apply(BUCKET, commit(inode, slice, isShared));
  }

  private static Effect.Builder commit(long inode, long slice, boolean isShared) {
    CommitExtents.Builder commit =
        CommitExtents.newBuilder().setInode(inode).setLength(10).setShared(isShared);
    commit.addChunksBuilder().addExtentsBuilder().setSlice(slice).setLength(10).setSliceLength(10);
    return Effect.newBuilder().setCommitExtents(commit);
  }

  private void setQuota(int fs, long directory) {
    SetQuota.Builder set =
        SetQuota.newBuilder().setDirectory(directory).setQuota(Quota.newBuilder().setInodesMax(99));
    group.apply(fs, Effect.newBuilder().setSetQuota(set));
  }

  private static ByteString name(String name) {
    return ByteString.copyFromUtf8(name);
  }
}
