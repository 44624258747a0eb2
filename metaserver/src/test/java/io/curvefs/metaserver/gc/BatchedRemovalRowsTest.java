package io.curvefs.metaserver.gc;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.state.NamespaceRows;
import io.curvefs.metaserver.testing.LocalGroup;
import io.curvefs.proto.ChangeLinks;
import io.curvefs.proto.Effect;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InsertInode;
import io.curvefs.proto.SetXattr;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(120)
class BatchedRemovalRowsTest {
  @Test
  void a_batch_finds_the_few_extended_attributes_among_its_inodes(@TempDir Path directory)
      throws Exception {
    try (LocalGroup local = new LocalGroup(directory)) {
      List<Effect.Builder> inserts = new ArrayList<>();
      List<Effect.Builder> removals = new ArrayList<>();
      for (long id = 10; id < 1000; id++) {
        inserts.add(
            Effect.newBuilder()
                .setInsertInode(
                    InsertInode.newBuilder()
                        .setInode(
                            Inode.newBuilder().setId(id).setType(FileType.REGULAR).setNlink(1))));
        if (id != 700) {
          removals.add(
              Effect.newBuilder()
                  .setChangeLinks(ChangeLinks.newBuilder().setInode(id).setDelta(-1)));
        }
      }
      List<Long> marked = List.of(10L, 255L, 512L, 700L, 767L);
      for (long id : marked) {
        inserts.add(
            Effect.newBuilder()
                .setSetXattr(
                    SetXattr.newBuilder().setInode(id).setName(ByteString.copyFromUtf8("user.a"))));
      }
      local.apply(inserts.toArray(Effect.Builder[]::new));

      local.apply(removals.toArray(Effect.Builder[]::new));

      NamespaceRows rows = new NamespaceRows(local.group().rows(), LocalGroup.FILE_SYSTEM);
      assertThat(marked.stream().filter(id -> !rows.xattrNames(new InodeId(id)).isEmpty()))
          .containsExactly(700L);
    }
  }
}
