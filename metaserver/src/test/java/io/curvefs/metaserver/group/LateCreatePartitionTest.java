package io.curvefs.metaserver.group;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.testing.LocalGroup;
import io.curvefs.proto.CreatePartition;
import io.curvefs.proto.DropFileSystem;
import io.curvefs.proto.LogEntry;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(60)
class LateCreatePartitionTest {
  @Test
  void a_late_request_creates_no_partition_of_a_deleted_file_system(@TempDir Path directory)
      throws Exception {
    int deleted = LocalGroup.FILE_SYSTEM;
    try (LocalGroup local = new LocalGroup(directory)) {
      local.apply(
          LogEntry.newBuilder()
              .setDropFileSystem(DropFileSystem.newBuilder().setFileSystem(deleted)));

      for (int fileSystem : new int[] {deleted, deleted + 1}) {
        local.apply(
            LogEntry.newBuilder()
                .setCreatePartition(CreatePartition.newBuilder().setFileSystem(fileSystem)));
      }

      assertThat(local.group().rows().scan(RowKeys.partitions(), null, 10))
          .map(row -> RowKeys.fileSystemOf(row.key()))
          .containsExactly(deleted + 1);
    }
  }
}
