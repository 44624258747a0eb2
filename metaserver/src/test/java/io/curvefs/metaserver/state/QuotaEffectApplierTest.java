package io.curvefs.metaserver.state;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Create;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.Mutation;
import io.curvefs.proto.Rename;
import org.junit.jupiter.api.Test;

class QuotaEffectApplierTest {
  private static final long ROOT = InodeId.ROOT.value();

  private final Machine machine = new Machine(1);

  private Inode recounted(Inode seen) {
    Mutation.Builder late = Mutation.newBuilder().setFileSystem(Machine.FILE_SYSTEM);
    late.addEffectsBuilder()
        .getSetTreesBuilder()
        .setInode(seen.getId())
        .setParent(ROOT)
        .setVersion(seen.getVersion())
        .addTrees(ROOT);
    machine.apply(LogEntry.newBuilder().setMutation(late));
    return machine.namespace().inode(new InodeId(seen.getId()));
  }

  @Test
  void a_recount_from_another_group_passes_over_a_file_that_was_renamed_since() throws Exception {
    ByteString name = ByteString.copyFromUtf8("file");
    Inode seen =
        machine
            .execute(
                MutateRequest.newBuilder()
                    .setCreate(
                        Create.newBuilder()
                            .setParent(ROOT)
                            .setName(name)
                            .setType(FileType.REGULAR)))
            .getInode();
    Inode renamed =
        machine
            .execute(
                MutateRequest.newBuilder()
                    .setRename(
                        Rename.newBuilder()
                            .setParent(ROOT)
                            .setName(name)
                            .setNewParent(ROOT)
                            .setNewName(name.concat(name))))
            .getInode();

    assertThat(recounted(seen).getExtras().getTreesList()).isEmpty();
    assertThat(recounted(renamed).getExtras().getTreesList()).containsExactly(ROOT);
  }
}
