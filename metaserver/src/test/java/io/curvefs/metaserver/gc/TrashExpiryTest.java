package io.curvefs.metaserver.gc;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.id.InodeId;
import io.curvefs.metaserver.space.VolumePool;
import io.curvefs.metaserver.state.NamespaceRows;
import io.curvefs.metaserver.testing.Invariants;
import io.curvefs.metaserver.testing.LocalGroup;
import io.curvefs.proto.BlockExtent;
import io.curvefs.proto.BlockGroup;
import io.curvefs.proto.BlockRange;
import io.curvefs.proto.ChangeLinks;
import io.curvefs.proto.ChunkBlocks;
import io.curvefs.proto.CommitBlocks;
import io.curvefs.proto.Deleter;
import io.curvefs.proto.Effect;
import io.curvefs.proto.EnablePendingWrites;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FileType;
import io.curvefs.proto.HoldBlockGroups;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InsertInode;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.ReserveBlocks;
import io.curvefs.proto.Timestamp;
import io.curvefs.proto.Trashed;
import io.curvefs.runtime.time.ClockJumpFilter;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.space.VolumeLayout;
import io.curvefs.space.VolumeSet;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.stream.LongStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** What goes out of the trash, in a group with a real log; time moves by hand. */
@Timeout(120)
class TrashExpiryTest {
  private static final String POOL_SET = "fast";
  private static final VolumePool POOL = new VolumePool(LocalGroup.FILE_SYSTEM, POOL_SET);
  private static final int KEPT_SECONDS = 3600;
  private static final int DAY = 24 * 3600;
  private static final FileSystem FILE_SYSTEM =
      FileSystem.newBuilder().setId(LocalGroup.FILE_SYSTEM).setTrashSeconds(KEPT_SECONDS).build();
  private static final long FIRST_BLOCK = 1L << 48;
  private static final long GIB = 1L << 30;

  @TempDir Path directory;
  private LocalGroup local;
  private long seconds = 100_000_000;
  private long nanos;
  private final ClockJumpFilter clock =
      new ClockJumpFilter(() -> Timestamp.newBuilder().setSeconds(seconds).build(), () -> nanos);
  private final TrashExpiry expiry =
      new TrashExpiry(
          Scheduler.SYSTEM,
          (group, request, deadline) -> new CompletableFuture<>(),
          clock,
          () -> nanos);

  @BeforeEach
  void start() throws Exception {
    local = new LocalGroup(directory);
  }

  @AfterEach
  void stop() {
    Invariants.checkSpace(LocalGroup.FILE_SYSTEM, local.group().rows());
    local.close();
  }

  private void pass(long time) {
    seconds += time;
    nanos += TimeUnit.SECONDS.toNanos(time);
  }

  private static Effect.Builder insert(long inode, FileType type) {
    return Effect.newBuilder()
        .setInsertInode(
            InsertInode.newBuilder()
                .setInode(Inode.newBuilder().setId(inode).setType(type).setNlink(1)));
  }

  private Effect.Builder remove(long inode) {
    return Effect.newBuilder()
        .setChangeLinks(
            ChangeLinks.newBuilder()
                .setInode(inode)
                .setDelta(-1)
                .setTrash(
                    Trashed.newBuilder()
                        .setParent(1)
                        .setTime(clock.latestMillis())
                        .setPoolSet(POOL_SET)));
  }

  /** Those that are in the trash. */
  private List<Long> kept(long first, long end) {
    NamespaceRows namespace = new NamespaceRows(local.group().rows(), LocalGroup.FILE_SYSTEM);
    return LongStream.range(first, end)
        .filter(id -> namespace.inode(new InodeId(id)).hasTrashed())
        .boxed()
        .toList();
  }

  private void expire() throws Exception {
    expire(KEPT_SECONDS);
  }

  private void expire(int keptSeconds) throws Exception {
    FileSystem fileSystem = FILE_SYSTEM.toBuilder().setTrashSeconds(keptSeconds).build();
    while (expiry.expire(local.group(), local.leadership(), fileSystem)) {
      // more steps
    }
  }

  @Test
  void what_was_removed_goes_when_its_time_is_over_and_not_before() throws Exception {
    List<Effect.Builder> effects = new ArrayList<>();
    for (long inode = 10; inode < 1510; inode++) { // more than one step takes
      effects.add(insert(inode, FileType.REGULAR));
      effects.add(remove(inode));
    }
    local.apply(effects.toArray(Effect.Builder[]::new));
    pass(1);
    local.apply(insert(1510, FileType.REGULAR), remove(1510));

    pass(KEPT_SECONDS - 2);
    expire();
    assertThat(kept(10, 1511)).hasSize(1501);
    pass(1);
    expire();
    assertThat(kept(10, 1511)).containsExactly(1510L);
    pass(1);
    expire();
    assertThat(kept(10, 1511)).isEmpty();
  }

  /** The inodes belong to root. */
  private Effect.Builder removeWith(long inode, int retentionSeconds, int deleter) {
    Effect.Builder effect = remove(inode);
    effect
        .getChangeLinksBuilder()
        .getTrashBuilder()
        .setOwner(0)
        .setRetentionSeconds(retentionSeconds)
        .setDeleter(Deleter.newBuilder().setUid(deleter));
    return effect;
  }

  @Test
  void a_directory_shortens_the_retention_only_of_files_that_their_owner_removed()
      throws Exception {
    local.apply(insert(10, FileType.REGULAR), remove(10));
    local.apply(insert(11, FileType.REGULAR), removeWith(11, 60, 7));
    local.apply(insert(12, FileType.REGULAR), removeWith(12, 2 * KEPT_SECONDS, 0));
    local.apply(insert(13, FileType.REGULAR), removeWith(13, 60, 0));

    pass(59);
    expire();
    assertThat(kept(10, 14)).hasSize(4);
    pass(1);
    expire();
    assertThat(kept(10, 14)).containsExactly(10L, 11L, 12L);
    pass(KEPT_SECONDS - 60);
    expire();
    assertThat(kept(10, 14)).isEmpty();
  }

  @Test
  void write_back_holds_a_file_beyond_the_retention_of_its_directory() throws Exception {
    FileSystem fileSystem = FILE_SYSTEM.toBuilder().addPartitionGroups(1).build();
    local.apply(insert(10, FileType.REGULAR), removeWith(10, 0, 0));
    local.apply(
        LogEntry.newBuilder()
            .setEnablePendingWrites(
                EnablePendingWrites.newBuilder().setFileSystem(LocalGroup.FILE_SYSTEM)));
    local.apply(insert(11, FileType.REGULAR), removeWith(11, 0, 0));

    pass(KEPT_SECONDS / 2);
    expiry.expire(local.group(), local.leadership(), fileSystem); // no group reports its uploads

    assertThat(kept(10, 12)).containsExactly(11L);
  }

  @Test
  void a_clock_that_is_set_ahead_empties_the_trash_when_nobody_sets_it_right_for_a_day()
      throws Exception {
    int kept = 10 * DAY;
    local.apply(insert(10, FileType.REGULAR), remove(10));
    seconds += 100L * DAY;
    expire(kept);
    pass(DAY / 2);
    expire(kept);
    assertThat(kept(10, 11)).hasSize(1);
    seconds -= 100L * DAY; // set right
    pass(DAY);
    expire(kept);
    assertThat(kept(10, 11)).hasSize(1);
    seconds += 100L * DAY;
    expire(kept);
    pass(DAY + 1);
    expire(kept);
    assertThat(kept(10, 11)).isEmpty();
  }

  @Test
  void after_a_clock_was_set_back_things_are_kept_for_as_long_as_before() throws Exception {
    seconds -= 100 * KEPT_SECONDS;
    expire();
    pass(DAY + 1); // until the new setting is trusted
    local.apply(insert(10, FileType.REGULAR), remove(10));
    pass(KEPT_SECONDS - 1);
    expire();
    assertThat(kept(10, 11)).hasSize(1);
    pass(1);
    expire();
    assertThat(kept(10, 11)).isEmpty();
  }

  @Test
  void a_file_removed_while_the_clock_was_behind_is_kept_for_the_whole_period() throws Exception {
    seconds -= 30L * DAY;
    local.apply(insert(10, FileType.REGULAR), remove(10));
    seconds += 30L * DAY;
    pass(KEPT_SECONDS - 1);
    expire();
    assertThat(kept(10, 11)).hasSize(1);
    pass(1);
    expire();
    assertThat(kept(10, 11)).isEmpty();
  }

  @Test
  void a_file_removed_while_the_clock_was_ahead_is_purged_for_space() throws Exception {
    seconds += 30L * DAY;
    fill(1);
    seconds -= 30L * DAY;
    local.leadership().space().requestTrashPurge(POOL, 1);
    makeRoom();
    assertThat(kept(100, 101)).isEmpty();
  }

  /** Files of a whole block group each, removed one after the other, beside others without any. */
  private void fill(int files) throws Exception {
    for (int i = 0; i < files; i++) {
      long address = FIRST_BLOCK + (long) i * VolumeLayout.GROUP_BLOCKS;
      BlockRange half =
          BlockRange.newBuilder()
              .setAddress(address)
              .setCount(VolumeLayout.GROUP_BLOCKS / 2)
              .build();
      BlockRange otherHalf = half.toBuilder().setAddress(address + half.getCount()).build();
      local.apply(
          LogEntry.newBuilder()
              .setHoldBlockGroups(
                  HoldBlockGroups.newBuilder()
                      .setFileSystem(LocalGroup.FILE_SYSTEM)
                      .addGroups(
                          BlockGroup.newBuilder()
                              .setAddress(address)
                              .setBlocks(VolumeLayout.GROUP_BLOCKS)
                              .setPoolSet(POOL_SET))));
      CommitBlocks.Builder commit = CommitBlocks.newBuilder().setInode(100 + i);
      for (BlockRange range : List.of(half, otherHalf)) {
        commit.addChunks(
            ChunkBlocks.newBuilder()
                .setIndex(commit.getChunksCount())
                .addBlocks(
                    BlockExtent.newBuilder()
                        .setAddress(range.getAddress())
                        .setCount(range.getCount())));
      }
      local.apply(
          insert(10 + i, FileType.REGULAR),
          remove(10 + i),
          insert(100 + i, FileType.REGULAR),
          Effect.newBuilder()
              .setReserveBlocks(ReserveBlocks.newBuilder().addRanges(half).addRanges(otherHalf)),
          Effect.newBuilder().setCommitBlocks(commit),
          remove(100 + i));
      seconds++;
    }
  }

  private void makeRoom() throws Exception {
    expiry.purgeForSpace(local.group(), local.leadership(), FILE_SYSTEM);
  }

  @Test
  @Tag("extended")
  void the_oldest_files_go_early_when_only_they_have_blocks_that_somebody_needs() throws Exception {
    int all = 20;
    fill(all);
    makeRoom();
    assertThat(kept(100, 100 + all)).as("nobody needs any").hasSize(all);

    local.leadership().space().requestTrashPurge(POOL, 1);
    local
        .leadership()
        .space()
        .requestTrashPurge(new VolumePool(LocalGroup.FILE_SYSTEM, "another"), Integer.MAX_VALUE);
    makeRoom();
    int gone = (int) (GIB / VolumeLayout.BLOCK_BYTES / VolumeLayout.GROUP_BLOCKS);
    assertThat(kept(100, 100 + all))
        .containsExactlyElementsOf(LongStream.range(100 + gone, 100 + all).boxed().toList());
    assertThat(kept(10, 10 + all)).as("what has no blocks").hasSize(all);

    local.leadership().space().requestTrashPurge(POOL, 1);
    makeRoom();
    assertThat(kept(100, 100 + all)).as("those just gone come free first").hasSize(all - gone);
    nanos += TimeUnit.SECONDS.toNanos(10);
    local.leadership().space().requestTrashPurge(POOL, (gone + 1) * VolumeLayout.GROUP_BLOCKS);
    makeRoom();
    assertThat(kept(100, 100 + all)).hasSize(all - 2 * gone - 1);
  }

  @Test
  @Tag("extended")
  void those_who_reach_different_volumes_do_not_empty_the_trash_twice_as_fast() throws Exception {
    int all = 20;
    fill(all);
    int gone = (int) (GIB / VolumeLayout.BLOCK_BYTES / VolumeLayout.GROUP_BLOCKS);
    VolumePool first = new VolumePool(LocalGroup.FILE_SYSTEM, POOL_SET, VolumeSet.of(List.of(1)));
    VolumePool both = new VolumePool(LocalGroup.FILE_SYSTEM, POOL_SET, VolumeSet.of(List.of(1, 2)));
    for (int round = 1; round <= 2; round++) {
      for (int i = 0; i < 2; i++) {
        local.leadership().space().requestTrashPurge(first, 1);
        local.leadership().space().requestTrashPurge(both, 2);
        makeRoom();
        assertThat(kept(100, 100 + all)).hasSize(all - round * gone);
      }
      nanos += TimeUnit.SECONDS.toNanos(10);
    }
  }
}
