package io.curvefs.metaserver.state;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.CommitExtents;
import io.curvefs.proto.Create;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.Timestamp;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class AttributesWithCommitTest {
  private final Machine machine = new Machine(1);
  private long file;

  @BeforeEach
  void create_a_file() throws Exception {
    Create.Builder create =
        Create.newBuilder()
            .setParent(1)
            .setName(ByteString.copyFromUtf8("f"))
            .setMode(0600)
            .setType(FileType.REGULAR);
    file = machine.execute(MutateRequest.newBuilder().setCreate(create)).getInode().getId();
  }

  private Inode commit(SetAttributes.Builder attributes) throws Exception {
    CommitExtents.Builder commit =
        CommitExtents.newBuilder()
            .setInode(file)
            .setLength(10)
            .setMtime(Timestamp.newBuilder().setSeconds(5));
    return machine
        .execute(MutateRequest.newBuilder().setCommit(commit).setAttributes(attributes))
        .getInode();
  }

  @Test
  void both_change_in_one_entry_and_the_answer_shows_both() throws Exception {
    Inode after = commit(SetAttributes.newBuilder().setInode(file).setMode(0444).setUid(7));
    assertThat(after.getLength()).isEqualTo(10);
    assertThat(after.getMtime().getSeconds()).isEqualTo(5);
    assertThat(after.getMode()).isEqualTo(0444);
    assertThat(after.getUid()).isEqualTo(7);
  }

  @Test
  void neither_another_file_nor_a_length_goes_with_a_commit() {
    for (SetAttributes.Builder wrong :
        new SetAttributes.Builder[] {
          SetAttributes.newBuilder().setInode(1).setMode(0444),
          SetAttributes.newBuilder().setInode(file).setLength(3)
        }) {
      assertThatThrownBy(() -> commit(wrong))
          .isInstanceOfSatisfying(
              ErrorCodeException.class,
              e -> assertThat(e.errorCode()).isEqualTo(ErrorCode.BAD_REQUEST));
    }
  }
}
