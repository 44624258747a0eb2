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
import io.curvefs.proto.Effect;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.Mutation;
import io.curvefs.proto.Outcome;
import io.curvefs.proto.RequestId;
import io.curvefs.proto.StagedBlocks;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** A commit whose answer was lost with the session, and that is sent again in the next one. */
class RepeatedCommitTest {
  private static final long SLICE = 100;

  private final Machine machine = new Machine(1);
  private long file;
  private int sequence = 1000;

  @BeforeEach
  void create_a_file() throws Exception {
    Create.Builder create =
        Create.newBuilder()
            .setParent(1)
            .setName(ByteString.copyFromUtf8("f"))
            .setType(FileType.REGULAR);
    file = machine.execute(MutateRequest.newBuilder().setCreate(create)).getInode().getId();
  }

  private Inode inode() {
    return machine.namespace().inode(new InodeId(file));
  }

  private Outcome.Kind apply(Effect.Builder effect) {
    RequestId.Builder request =
        RequestId.newBuilder().setSession(Machine.SESSION).setSlot(1).setSequence(++sequence);
    Mutation.Builder mutation =
        Mutation.newBuilder()
            .setFileSystem(Machine.FILE_SYSTEM)
            .setRequest(request)
            .addEffects(effect);
    return machine.apply(LogEntry.newBuilder().setMutation(mutation)).getKind();
  }

  private Outcome.Kind commit(long slice, long knownVersion, boolean repeated) {
    Extent.Builder extent = Extent.newBuilder().setLength(10).setSliceLength(10);
    return apply(
        Effect.newBuilder()
            .setCommitExtents(
                CommitExtents.newBuilder()
                    .setInode(file)
                    .setLength(10)
                    .setKnownVersion(knownVersion)
                    .setRepeated(repeated)
                    .addChunks(ChunkExtents.newBuilder().addExtents(extent.setSlice(slice)))));
  }

  private List<Long> slices() {
    return machine.namespace().chunksFrom(inode(), 0, 1).stream()
        .flatMap(chunk -> chunk.chunk().getExtentsList().stream())
        .map(Extent::getSlice)
        .toList();
  }

  @Test
  void it_is_carried_out_if_it_had_not_arrived() {
    assertThat(commit(SLICE, inode().getDataVersion(), true)).isEqualTo(Outcome.Kind.APPLIED);
    assertThat(slices()).containsExactly(SLICE);
  }

  @Test
  void it_does_no_harm_if_it_had() {
    long known = inode().getDataVersion();
    commit(SLICE, known, false);
    assertThat(commit(SLICE, known, true)).isEqualTo(Outcome.Kind.APPLIED);
    assertThat(slices()).containsExactly(SLICE);
  }

  @Test
  void slices_that_were_replaced_since_do_not_come_back() {
    long known = inode().getDataVersion();
    commit(SLICE, known, false);
    apply(SpaceMessages.truncate(file, 0, 100)); // their objects are deleted
    commit(SLICE + 1, inode().getDataVersion(), false);
    assertThat(commit(SLICE, known, true)).isEqualTo(Outcome.Kind.CONFLICT);
    assertThat(slices()).containsExactly(SLICE + 1);
  }

  @Test
  void nor_do_those_that_went_past_a_journal_and_only_raise_its_marks() throws Exception {
    CommitExtents.Builder commit =
        CommitExtents.newBuilder()
            .setInode(file)
            .setLength(10)
            .setKnownVersion(inode().getDataVersion())
            .addChunks(
                ChunkExtents.newBuilder()
                    .addExtents(
                        Extent.newBuilder().setLength(10).setSliceLength(10).setSlice(SLICE)))
            .addStaged(StagedBlocks.newBuilder().setWriter(5).setLast(7));
    machine.execute(MutateRequest.newBuilder().setCommit(commit));
    apply(SpaceMessages.truncate(file, 0, 100));
    assertThatThrownBy(
            () -> machine.execute(MutateRequest.newBuilder().setCommit(commit.setRepeated(true))))
        .isInstanceOfSatisfying(
            ErrorCodeException.class, e -> assertThat(e.errorCode()).isEqualTo(ErrorCode.CHANGED));
    assertThat(slices()).isEmpty();
  }

  @Test
  void a_hole_erases_nothing_that_was_written_since() {
    long known = inode().getDataVersion();
    commit(0, known, false);
    commit(SLICE, inode().getDataVersion(), false);
    assertThat(commit(0, known, true)).isEqualTo(Outcome.Kind.CONFLICT);
    assertThat(slices()).containsExactly(0L, SLICE);
  }
}
