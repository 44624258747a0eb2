package io.curvefs.metaserver.state;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.ChunkExtents;
import io.curvefs.proto.CommitExtents;
import io.curvefs.proto.Create;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.SetAttributes;
import org.junit.jupiter.api.Test;

/** Two lives of the same metadata, as when a copy of it was put back: what tells them apart. */
class ErasTest {
  private final Machine forgotten = new Machine(1);
  private final Machine restored = new Machine(1);

  ErasTest() {
    forgotten.era = 1_000;
    restored.era = 1_001;
  }

  private static Inode create(Machine machine) throws Exception {
    Create.Builder create =
        Create.newBuilder()
            .setParent(1)
            .setName(ByteString.copyFromUtf8("f"))
            .setType(FileType.REGULAR);
    return machine.execute(MutateRequest.newBuilder().setCreate(create)).getInode();
  }

  private static CommitExtents.Builder bytes(Inode file) {
    return CommitExtents.newBuilder()
        .setInode(file.getId())
        .setLength(10)
        .addChunks(
            ChunkExtents.newBuilder()
                .addExtents(Extent.newBuilder().setLength(10).setSliceLength(10).setSlice(7)));
  }

  private static Inode commit(Machine machine, CommitExtents.Builder commit) throws Exception {
    return machine.execute(MutateRequest.newBuilder().setCommit(commit)).getInode();
  }

  @Test
  void no_version_of_a_file_names_two_contents() throws Exception {
    Inode one = create(forgotten);
    Inode other = create(restored);
    assertThat(other.getId()).as("ids come again").isEqualTo(one.getId());
    assertThat(other.getVersion()).isGreaterThan(one.getVersion());
    for (int changes = 1; changes <= 3; changes++) {
      Inode after = commit(forgotten, bytes(one));
      assertThat(after.getDataVersion())
          .as("a change of one's own is told by the next number")
          .isEqualTo(one.getDataVersion() + changes)
          .isLessThan(other.getDataVersion());
    }
  }

  @Test
  void a_file_of_an_earlier_release_goes_on_with_versions_of_this_era() throws Exception {
    Machine machine = new Machine(1);
    Inode old = commit(machine, bytes(create(machine)));
    machine.era = 1_000;
    Inode first = commit(machine, bytes(old));
    assertThat(first.getDataVersion()).isGreaterThan(InodeVersionCalculator.baseOfEpoch(1_000));
    assertThat(commit(machine, bytes(old)).getDataVersion()).isEqualTo(first.getDataVersion() + 1);
  }

  @Test
  void what_is_meant_for_a_forgotten_file_does_not_reach_the_one_with_its_id() throws Exception {
    Inode meant = create(forgotten);
    create(restored);
    assertThatThrownBy(() -> commit(restored, bytes(meant).setGeneration(meant.getGeneration())))
        .hasMessageContaining("restored from a backup")
        .isInstanceOfSatisfying(
            ErrorCodeException.class, e -> assertThat(e.errorCode()).isEqualTo(ErrorCode.ENOENT));
    SetAttributes.Builder empty =
        SetAttributes.newBuilder()
            .setInode(meant.getId())
            .setLength(0)
            .setGeneration(meant.getGeneration());
    assertThatThrownBy(() -> restored.execute(MutateRequest.newBuilder().setSetAttributes(empty)))
        .hasMessageContaining("restored from a backup");
  }
}
