package io.curvefs.metaserver.state;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.id.SliceId;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.ChunkExtents;
import io.curvefs.proto.CommitExtents;
import io.curvefs.proto.Create;
import io.curvefs.proto.CreateBatch;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FenceSlices;
import io.curvefs.proto.FencedSlices;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Garbage;
import io.curvefs.proto.IndexedChunk;
import io.curvefs.proto.Inode;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.NewEntry;
import io.curvefs.proto.Outcome;
import io.curvefs.proto.QueueLeakedObjects;
import io.curvefs.proto.ReplaceExtents;
import io.curvefs.proto.Slice;
import io.curvefs.slice.ChunkLayout;
import java.util.List;
import java.util.stream.LongStream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class GivenUpSlicesTest {
  private static final int BLOCK = ChunkLayout.BLOCK_BYTES;
  private static final SessionId ENDED = new SessionId(3);

  private final Machine machine = new Machine(2);
  private long file;

  @BeforeEach
  void createFile() throws ErrorCodeException {
    Create.Builder create =
        Create.newBuilder()
            .setParent(InodeId.ROOT.value())
            .setName(ByteString.copyFromUtf8("file"))
            .setType(FileType.REGULAR);
    file = machine.execute(MutateRequest.newBuilder().setCreate(create)).getInode().getId();
  }

  private static long slice(long counter) {
    return SliceId.of(ENDED, counter).value();
  }

  private static Extent block(long slice, int index) {
    return Extent.newBuilder()
        .setSlice(slice)
        .setChunkOffset(index * BLOCK)
        .setSliceOffset(index * BLOCK)
        .setLength(BLOCK)
        .setSliceLength((index + 1) * BLOCK)
        .build();
  }

  private MutateRequest.Builder commit(Extent extent, boolean isClone) {
    return MutateRequest.newBuilder()
        .setCommit(
            CommitExtents.newBuilder()
                .setInode(file)
                .setLength(2L * BLOCK)
                .setShared(isClone)
                .addChunks(ChunkExtents.newBuilder().addExtents(extent)));
  }

  private MutateRequest.Builder compact(Extent before, Extent after) {
    return MutateRequest.newBuilder()
        .setCompact(ReplaceExtents.newBuilder().setInode(file).addBefore(before).addAfter(after));
  }

  private static MutateRequest.Builder batch(Extent extent, boolean isClone) {
    NewEntry.Builder entry =
        NewEntry.newBuilder()
            .setName(ByteString.copyFromUtf8("copy"))
            .setInode(Inode.newBuilder().setType(FileType.REGULAR).setLength(BLOCK))
            .addChunks(
                IndexedChunk.newBuilder()
                    .setChunk(Chunk.newBuilder().addExtents(extent).setShared(isClone)));
    return MutateRequest.newBuilder()
        .setCreateBatch(CreateBatch.newBuilder().setParent(InodeId.ROOT.value()).addEntries(entry));
  }

  private void fence(long... slices) {
    FenceSlices.Builder fence = FenceSlices.newBuilder().setFileSystem(Machine.FILE_SYSTEM);
    LongStream.of(slices).forEach(fence::addSlices);
    assertThat(machine.apply(LogEntry.newBuilder().setFenceSlices(fence)).getKind())
        .isEqualTo(Outcome.Kind.APPLIED);
  }

  private void assertApplies(MutateRequest.Builder request) throws ErrorCodeException {
    assertThat(machine.execute(request).getKind()).isEqualTo(Outcome.Kind.APPLIED);
  }

  /** Mounts of release 0.9 know ESTALE as an error that no retry cures. */
  private void assertRejected(MutateRequest.Builder request) {
    assertThatThrownBy(() -> machine.execute(request))
        .isInstanceOfSatisfying(
            ErrorCodeException.class, e -> assertThat(e.errorCode()).isEqualTo(ErrorCode.ESTALE));
  }

  @Test
  void no_commit_compaction_or_batch_adds_a_fenced_object() throws ErrorCodeException {
    assertApplies(commit(block(slice(1), 0), false));
    fence(slice(1), slice(2));

    assertRejected(commit(block(slice(2), 0), false));
    assertRejected(commit(block(slice(1), 1), false));
    assertRejected(compact(block(slice(1), 0), block(slice(2), 0)));
    assertRejected(batch(block(slice(2), 0), false));
  }

  @Test
  void a_commit_that_was_planned_before_the_fence_is_not_applied() throws ErrorCodeException {
    LogEntry.Builder planned = machine.plan(commit(block(slice(1), 0), false));
    fence(slice(1));

    assertThat(machine.apply(planned).getKind()).isEqualTo(Outcome.Kind.CONFLICT);
  }

  @Test
  void retries_clones_and_other_slices_pass() throws ErrorCodeException {
    LogEntry.Builder first = machine.plan(commit(block(slice(1), 0), false));
    machine.apply(first);
    fence(slice(1), slice(3));

    assertThat(machine.apply(first).getKind()).isEqualTo(Outcome.Kind.REPEATED);
    assertApplies(commit(block(slice(1), 0), false));
    assertApplies(compact(block(slice(1), 0), block(slice(1), 0)));
    assertApplies(commit(block(slice(2), 0), false));
    assertApplies(commit(block(SliceId.of(new SessionId(4), 1).value(), 0), false));
    assertApplies(commit(block(slice(3), 0), true));
    assertApplies(batch(block(slice(3), 0), true));
  }

  /** A counter that has wrapped around leaves a wide gap, with the writer's newest ids. */
  @Test
  void a_writer_has_one_bounded_row_that_keeps_its_widest_gaps() throws ErrorCodeException {
    long[] leaked = LongStream.range(1, 500).map(i -> slice(i * i)).toArray();
    fence(slice(0xFFFF_FFFFL), slice(0xFFFF_FFFFL));
    fence(leaked);
    fence(leaked);

    byte[] key = RowKeys.fencedSlices(Machine.FILE_SYSTEM, new SliceId(slice(1)).writer());
    assertThat(key).containsExactly(0x6F, 0, 0, 0, 1, 0, 0, 0, 3, 0, 0, 0, 0);
    assertThat(machine.rows.get(key, FencedSlices.parser()).getRangesList())
        .hasSize(GivenUpSlices.RANGES_MAX);
    LongStream.of(leaked).forEach(slice -> assertRejected(commit(block(slice, 0), false)));
    assertApplies(commit(block(slice(499 * 499 + 1), 0), false));
  }

  @Test
  void only_fenced_objects_become_garbage_which_is_shared() {
    Slice leaked = Slice.newBuilder().setId(slice(1)).setLength(5).setBlocks(1).build();
    LogEntry.Builder queue =
        LogEntry.newBuilder()
            .setQueueLeakedObjects(
                QueueLeakedObjects.newBuilder()
                    .setFileSystem(Machine.FILE_SYSTEM)
                    .addSlices(leaked));
    assertThat(machine.apply(queue).getKind()).isEqualTo(Outcome.Kind.CONFLICT);

    fence(slice(1));
    machine.apply(queue);

    List<RowView.Row> rows = machine.rows.scan(RowKeys.garbage(), null, 2);
    assertThat(rows).hasSize(1);
    assertThat(new InodeId(RowKeys.garbageInodeOf(rows.get(0).key())).partition()).isZero();
    assertThat(rows.get(0).parse(Garbage.parser()))
        .isEqualTo(Garbage.newBuilder().addSlices(leaked).setShared(true).build());
  }
}
