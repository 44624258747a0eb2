package io.curvefs.metaserver.state;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.testing.Invariants;
import io.curvefs.proto.CommitExtents;
import io.curvefs.proto.Create;
import io.curvefs.proto.FileSpan;
import io.curvefs.proto.FileType;
import io.curvefs.proto.InodeExtras;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.Preallocate;
import io.curvefs.slice.ChunkLayout;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** The bounds of promises; {@link ExtrasModelTest} has what lies within them. */
class PreallocatedRangesTest {
  private final Machine machine = new Machine(1);
  private long file;

  @BeforeEach
  void create() throws Exception {
    Create.Builder create =
        Create.newBuilder()
            .setParent(InodeId.ROOT.value())
            .setName(ByteString.copyFromUtf8("f"))
            .setType(FileType.REGULAR);
    file = machine.execute(MutateRequest.newBuilder().setCreate(create)).getInode().getId();
  }

  @AfterEach
  void check() {
    Invariants.check(Machine.FILE_SYSTEM, List.of(machine.rows));
  }

  private InodeExtras promise(long begin, long end) throws ErrorCodeException {
    Preallocate.Builder promise =
        Preallocate.newBuilder().setInode(file).setKind(Preallocate.Kind.KEEP_LENGTH);
    promise.getSpanBuilder().setBegin(begin).setEnd(end);
    return machine
        .execute(MutateRequest.newBuilder().setPreallocate(promise))
        .getInode()
        .getExtras();
  }

  @Test
  void with_one_span_too_many_the_shortest_gap_is_promised_too() throws Exception {
    for (int i = 0; i < 32; i++) {
      assertThat(promise(100L * i, 100L * i + 10).getPreallocatedCount()).isEqualTo(i + 1);
    }
    InodeExtras extras = promise(513, 520);

    assertThat(extras.getPreallocatedList())
        .hasSize(32)
        .contains(FileSpan.newBuilder().setBegin(500).setEnd(520).build());
    assertThat(extras.getUnwritten()).isEqualTo(33 * 10);
  }

  @Test
  void a_promise_of_the_longest_file_leaves_out_what_hundreds_of_chunks_back() throws Exception {
    CommitExtents.Builder commit =
        CommitExtents.newBuilder().setInode(file).setLength(900L * ChunkLayout.CHUNK_BYTES);
    for (int i = 0; i < 300; i++) {
      commit
          .addChunksBuilder()
          .setIndex(3 * i)
          .addExtentsBuilder()
          .setSlice(i + 1)
          .setLength(7)
          .setSliceLength(7);
    }
    machine.execute(MutateRequest.newBuilder().setCommit(commit));

    assertThat(promise(0, ChunkLayout.FILE_BYTES_MAX).getUnwritten())
        .isEqualTo(ChunkLayout.FILE_BYTES_MAX - 300 * 7);
  }
}
