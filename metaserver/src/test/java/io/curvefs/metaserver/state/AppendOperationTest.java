package io.curvefs.metaserver.state;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.ChunkExtents;
import io.curvefs.proto.CommitExtents;
import io.curvefs.proto.Create;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.Outcome;
import io.curvefs.proto.ReplaceExtents;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.SliceCopy;
import io.curvefs.proto.Timestamp;
import io.curvefs.slice.ChunkLayout;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Commits that leave their offset to the leader. Each sender takes the file for empty. */
class AppendOperationTest {
  private final Machine machine = new Machine(1);
  private long file;

  @BeforeEach
  void create() throws Exception {
    Create.Builder create =
        Create.newBuilder()
            .setParent(1)
            .setName(ByteString.copyFromUtf8("log"))
            .setType(FileType.REGULAR);
    file = machine.execute(MutateRequest.newBuilder().setCreate(create)).getInode().getId();
  }

  private static Extent extent(int offset, int length, long slice, int sliceOffset) {
    return Extent.newBuilder()
        .setChunkOffset(offset)
        .setLength(length)
        .setSlice(slice)
        .setSliceOffset(sliceOffset)
        .setSliceLength(10)
        .build();
  }

  private CommitExtents.Builder append(long slice) {
    return CommitExtents.newBuilder()
        .setInode(file)
        .setAppend(true)
        .setLength(10)
        .setChanged(Timestamp.newBuilder().setSeconds(1))
        .addChunks(ChunkExtents.newBuilder().addExtents(extent(0, 10, slice, 0)));
  }

  private Outcome commit(CommitExtents.Builder commit) throws ErrorCodeException {
    return machine.execute(MutateRequest.newBuilder().setCommit(commit));
  }

  private void truncate(long length) throws ErrorCodeException {
    machine.execute(
        MutateRequest.newBuilder()
            .setSetAttributes(SetAttributes.newBuilder().setInode(file).setLength(length)));
  }

  private Inode inode() {
    return machine.namespace().inode(new InodeId(file));
  }

  private List<Extent> extents(int chunk) {
    return machine.namespace().chunk(inode(), chunk).getExtentsList();
  }

  private void assertRejected(CommitExtents.Builder commit, ErrorCode code) {
    assertThatThrownBy(() -> commit(commit))
        .isInstanceOfSatisfying(
            ErrorCodeException.class, e -> assertThat(e.errorCode()).isEqualTo(code));
  }

  @Test
  void appends_follow_each_other_in_entries_that_older_replicas_understand() throws Exception {
    Timestamp created = inode().getCtime();
    commit(append(100));
    assertThat(commit(append(200)).getInode().getLength()).isEqualTo(20);

    assertThat(extents(0)).containsExactly(extent(0, 10, 100, 0), extent(10, 10, 200, 0));
    assertThat(inode().getCtime()).isEqualTo(created);
    assertThat(machine.log)
        .flatMap(entry -> entry.getMutation().getEffectsList())
        .noneMatch(effect -> effect.getCommitExtents().getAppend());
  }

  @Test
  void an_entry_that_was_planned_before_another_change_is_not_applied() throws Exception {
    commit(append(100));
    LogEntry.Builder late = machine.plan(MutateRequest.newBuilder().setCommit(append(200)));
    truncate(0);
    late.getMutationBuilder().getRequestBuilder().setSlot(1);

    assertThat(machine.apply(late).getKind()).isEqualTo(Outcome.Kind.CONFLICT);
    assertThat(inode().getLength()).isZero();
  }

  @Test
  void a_retry_and_its_first_attempt_append_once_in_either_order() throws Exception {
    commit(append(100).setRepeated(true).setKnownVersion(inode().getDataVersion()));
    commit(append(200));
    commit(append(100));
    commit(append(200).setRepeated(true));

    assertThat(extents(0)).containsExactly(extent(0, 10, 100, 0), extent(10, 10, 200, 0));
    assertThat(inode().getLength()).isEqualTo(20);
  }

  @Test
  void a_retry_fails_if_compaction_may_have_hidden_its_first_attempt() throws Exception {
    long known = inode().getDataVersion();
    commit(append(100));
    machine.execute(
        MutateRequest.newBuilder()
            .setCompact(
                ReplaceExtents.newBuilder()
                    .setInode(file)
                    .addAllBefore(extents(0))
                    .addAfter(extent(0, 10, 300, 0))));

    assertRejected(append(100).setRepeated(true).setKnownVersion(known), ErrorCode.CHANGED);
  }

  @Test
  void the_part_of_a_slice_in_the_next_chunk_comes_from_its_copy() throws Exception {
    int start = ChunkLayout.CHUNK_BYTES - 3;
    truncate(start);
    assertRejected(append(100), ErrorCode.SPANS_CHUNKS);
    assertRejected(
        append(100).addCopies(SliceCopy.newBuilder().setSlice(100).setCopy(100)),
        ErrorCode.BAD_REQUEST);

    commit(append(100).addCopies(SliceCopy.newBuilder().setSlice(100).setCopy(101)));

    assertThat(extents(0)).containsExactly(extent(start, 3, 100, 0));
    assertThat(extents(1)).containsExactly(extent(0, 7, 101, 3));
  }
}
