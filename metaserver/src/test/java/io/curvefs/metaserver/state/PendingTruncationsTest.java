package io.curvefs.metaserver.state;

import static io.curvefs.metaserver.state.SpaceMessages.extent;
import static io.curvefs.metaserver.state.SpaceMessages.range;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.operation.RowLockedException;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.testing.Invariants;
import io.curvefs.proto.ChunkExtents;
import io.curvefs.proto.CommitExtents;
import io.curvefs.proto.Create;
import io.curvefs.proto.DropFileSystem;
import io.curvefs.proto.Effect;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Garbage;
import io.curvefs.proto.Inode;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.Mutation;
import io.curvefs.proto.Outcome;
import io.curvefs.proto.RequestId;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.Slice;
import io.curvefs.proto.Unlink;
import java.util.List;
import java.util.stream.LongStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Truncations and holes that are too much for one entry: here that is one extent. */
class PendingTruncationsTest {
  private static final long CHUNK = 64 << 20;
  private static final long GROUP = 1L << 48;
  private static final ByteString NAME = ByteString.copyFromUtf8("f");

  private final Machine machine = new Machine(1);
  private long file;
  private int sequence = 1000;

  @BeforeEach
  void create_a_file() throws Exception {
    file =
        machine
            .execute(
                MutateRequest.newBuilder()
                    .setCreate(
                        Create.newBuilder().setParent(1).setName(NAME).setType(FileType.REGULAR)))
            .getInode()
            .getId();
  }

  @AfterEach
  void every_row_agrees_and_a_replay_gives_the_same_bytes() {
    Invariants.checkSpace(Machine.FILE_SYSTEM, machine.rows);
    assertThat(machine.replay().dump()).isEqualTo(machine.rows.dump());
  }

  private Outcome.Kind apply(Effect.Builder effect) {
    return machine
        .apply(
            LogEntry.newBuilder()
                .setMutation(
                    Mutation.newBuilder()
                        .setFileSystem(Machine.FILE_SYSTEM)
                        .setRequest(
                            RequestId.newBuilder()
                                .setSession(Machine.SESSION)
                                .setSlot(1)
                                .setSequence(++sequence))
                        .addEffects(effect)))
        .getKind();
  }

  /** Ten bytes at the beginning of a chunk. */
  private void write(int chunk, long slice) {
    Extent extent = Extent.newBuilder().setLength(10).setSlice(slice).setSliceLength(10).build();
    apply(
        Effect.newBuilder()
            .setCommitExtents(
                CommitExtents.newBuilder()
                    .setInode(file)
                    .setLength(chunk * CHUNK + 10)
                    .addChunks(ChunkExtents.newBuilder().setIndex(chunk).addExtents(extent))));
  }

  private Outcome.Kind truncate(long length) {
    return apply(SpaceMessages.truncate(file, length, 1));
  }

  private Outcome.Kind freeCut() {
    return machine.apply(SpaceMessages.freeCut(file, 1)).getKind();
  }

  private void freeAll() {
    for (int steps = 0; freeCut() == Outcome.Kind.MORE; steps++) {
      assertThat(steps).isLessThan(100);
    }
    assertThat(machine.rows.scan(RowKeys.pendingTruncations(), null, 1)).isEmpty();
  }

  private Inode inode() {
    return machine.namespace().inode(new InodeId(file));
  }

  /** The chunks that are seen. */
  private List<Integer> chunks() {
    return machine.namespace().chunksFrom(inode(), 0, 100).stream()
        .map(NamespaceRows.IndexedChunk::index)
        .toList();
  }

  private List<Long> garbage() {
    return machine.rows.scan(RowKeys.garbage(Machine.FILE_SYSTEM), null, 100).stream()
        .flatMap(row -> RowView.parse(row.value(), Garbage.parser()).getSlicesList().stream())
        .map(Slice::getId)
        .toList();
  }

  @Test
  void what_is_left_to_later_entries_is_not_seen_and_becomes_garbage_once() {
    for (int chunk = 0; chunk < 4; chunk++) {
      write(chunk, 5 + chunk);
    }
    truncate(5);

    assertThat(inode().getLength()).isEqualTo(5);
    assertThat(chunks()).containsExactly(0);
    assertThat(garbage()).containsExactly(6L);

    freeAll();
    assertThat(garbage()).containsExactly(6L, 7L, 8L);
    assertThat(inode().getAllocated()).isEqualTo(5);
    Invariants.check(Machine.FILE_SYSTEM, List.of(machine.rows));
  }

  @Test
  void a_file_that_grows_meanwhile_shows_and_keeps_what_was_written_since_and_nothing_else() {
    for (int chunk = 0; chunk < 6; chunk++) {
      write(chunk, 5 + chunk);
    }
    truncate(0);
    write(3, 20);
    truncate(5 * CHUNK);

    assertThat(chunks()).containsExactly(3);
    assertThat(machine.namespace().chunk(inode(), 3).getExtentsList())
        .extracting(Extent::getSlice)
        .containsExactly(20L);
    assertThat(machine.namespace().chunk(inode(), 4)).isNull();

    freeAll();
    assertThat(chunks()).containsExactly(3);
    assertThat(garbage()).containsExactlyInAnyOrder(5L, 6L, 7L, 8L, 9L, 10L);
    assertThat(inode().getAllocated()).isEqualTo(10);
  }

  @Test
  void what_was_written_after_one_truncation_goes_with_the_next() {
    for (int chunk = 0; chunk < 4; chunk++) {
      write(chunk, 5 + chunk);
    }
    truncate(0);
    write(3, 20);
    truncate(0);

    assertThat(chunks()).isEmpty();
    freeAll();
    assertThat(garbage()).containsExactlyInAnyOrder(5L, 6L, 7L, 8L, 20L);
    assertThat(inode().getAllocated()).isZero();
  }

  @Test
  void an_emptied_file_that_is_unlinked_leaves_the_rest_to_the_garbage() throws Exception {
    write(0, 5);
    write(1, 6);
    truncate(0);
    machine.execute(
        MutateRequest.newBuilder().setUnlink(Unlink.newBuilder().setParent(1).setName(NAME)));

    assertThat(freeCut()).isEqualTo(Outcome.Kind.APPLIED);
    assertThat(machine.rows.scan(RowKeys.pendingTruncations(), null, 1)).isEmpty();
    assertThat(machine.rows.scan(RowKeys.garbage(Machine.FILE_SYSTEM), null, 10))
        .extracting(row -> RowView.parse(row.value(), Garbage.parser()).getWholeInode())
        .containsExactly(false, true);
  }

  @Test
  void nothing_of_a_file_system_that_is_being_dropped_is_freed() {
    write(0, 5);
    write(1, 6);
    truncate(0);
    machine.apply(
        LogEntry.newBuilder()
            .setDropFileSystem(DropFileSystem.newBuilder().setFileSystem(Machine.FILE_SYSTEM)));

    assertThat(freeCut()).isEqualTo(Outcome.Kind.APPLIED);
    assertThat(garbage()).isEmpty();
  }

  @Test
  void who_cuts_more_off_a_file_than_is_remembered_waits() throws Exception {
    for (int i = 1; i <= PendingTruncations.MAX + 1; i++) {
      // Each begins behind the one before, so that none makes another needless.
      write(10 * i, 100L * i);
      write(10 * i + 1, 100L * i + 1);
      assertThat(truncate(10L * i * CHUNK))
          .isEqualTo(i <= PendingTruncations.MAX ? Outcome.Kind.APPLIED : Outcome.Kind.CONFLICT);
    }
    MutateRequest.Builder empty =
        MutateRequest.newBuilder()
            .setSetAttributes(SetAttributes.newBuilder().setInode(file).setLength(0));

    assertThatThrownBy(() -> machine.execute(empty)).hasCauseInstanceOf(RowLockedException.class);
    freeAll();
    assertThat(machine.execute(empty).getKind()).isEqualTo(Outcome.Kind.APPLIED);
  }

  /** Two blocks at the beginning of each of some chunks. */
  private void writeBlocks(int count) {
    machine.apply(SpaceMessages.hold(GROUP, 100));
    for (int chunk = 0; chunk < count; chunk++) {
      writeBlocks(chunk, GROUP + 2L * chunk);
    }
  }

  private void writeBlocks(int chunk, long address) {
    apply(SpaceMessages.reserve(range(address, 2)));
    apply(SpaceMessages.commit(file, chunk, extent(0, address, 2)));
  }

  /** Blocks that rest, in the order in which they were freed. */
  private List<Long> quarantined() {
    return machine.rows.scan(RowKeys.quarantine(Machine.FILE_SYSTEM), null, 100).stream()
        .map(VolumeSpaceRows::blocksOf)
        .flatMap(range -> LongStream.range(0, range.count()).mapToObj(i -> range.address() + i))
        .map(address -> address - GROUP)
        .toList();
  }

  @Test
  void a_hole_over_many_chunks_is_there_at_once_and_its_blocks_rest_step_by_step() {
    writeBlocks(6);
    apply(SpaceMessages.punch(file, 1, 4 * SpaceMessages.CHUNK_BLOCKS, 1));

    assertThat(chunks()).containsExactly(0, 4, 5);
    assertThat(machine.namespace().chunk(inode(), 0).getBlocks(0).getCount()).isEqualTo(1);
    assertThat(machine.namespace().chunk(inode(), 4).getBlocks(0).getChunkBlock()).isEqualTo(1);
    assertThat(quarantined()).containsExactly(1L, 2L, 3L, 8L);

    writeBlocks(2, GROUP + 50);
    assertThat(quarantined()).containsExactly(1L, 2L, 3L, 8L, 4L, 5L);
    freeAll();
    assertThat(quarantined()).containsExactly(1L, 2L, 3L, 8L, 4L, 5L, 6L, 7L);
    assertThat(chunks()).containsExactly(0, 2, 4, 5);
    assertThat(inode().getAllocated()).isEqualTo((1 + 2 + 1 + 2) * 4096);
  }
}
