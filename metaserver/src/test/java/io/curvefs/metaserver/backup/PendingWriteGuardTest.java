package io.curvefs.metaserver.backup;

import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.proto.BackupRead;
import io.curvefs.proto.BackupRow;
import io.curvefs.proto.Inode;
import io.curvefs.proto.PendingWrite;
import java.util.List;
import org.junit.jupiter.api.Test;

class PendingWriteGuardTest {
  @Test
  void only_an_older_dump_is_refused_a_marked_file() throws Exception {
    Inode file =
        Inode.newBuilder().setNlink(1).addPending(PendingWrite.newBuilder().setWriter(1)).build();
    List<BackupRow> rows =
        List.of(
            BackupRow.newBuilder()
                .setKey(ByteString.copyFrom(RowKeys.inode(1, 2)))
                .setValue(file.toByteString())
                .build());
    BackupRead dump =
        BackupRead.newBuilder().addPrefixes(ByteString.copyFrom(RowKeys.inodes(1))).build();

    assertThatThrownBy(() -> PendingWriteGuard.check(dump, rows)).hasMessageContaining("0.6");
    PendingWriteGuard.check(dump.toBuilder().setKnowsPending(true).build(), rows);
    PendingWriteGuard.check(BackupRead.newBuilder().addPrefixes(ByteString.EMPTY).build(), rows);
  }
}
