package io.curvefs.metaserver.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.curvefs.metaserver.store.ReplicaRowStore;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowSnapshot;
import io.curvefs.metaserver.store.SharedRocksDbMemory;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.BackupRead;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ImportSource;
import io.curvefs.slice.ImportSources;
import java.io.IOException;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class MovedSourceGuardTest {
  private static void addFileSystem(ReplicaRowStore store, int id, String name, String bucket) {
    FileSystem.Builder fileSystem = FileSystem.newBuilder().setId(id).setName(name);
    ImportSource.Builder source = fileSystem.addSourcesBuilder();
    source.setId(ImportSources.id("", "original", "")).getStoreBuilder().setBucket(bucket);
    WriteSet rows = new WriteSet(store);
    rows.put(RowKeys.fileSystem(id), fileSystem.build().toByteArray());
    store.write(rows);
  }

  private static BackupRead.Builder reading(byte[] prefix) {
    return BackupRead.newBuilder().addPrefixes(ByteString.copyFrom(prefix));
  }

  private static int rowsOf(ReplicaRowStore store, BackupRead.Builder read) throws IOException {
    try (RowSnapshot rows = store.snapshot(false)) {
      return GroupView.page(rows, read.build()).getRowsCount();
    }
  }

  @Test
  void older_commands_cannot_dump_a_moved_source(@TempDir Path directory) throws IOException {
    try (SharedRocksDbMemory memory = new SharedRocksDbMemory(8 << 20, 8 << 20);
        ReplicaRowStore store = ReplicaRowStore.open(directory, memory, damage -> {})) {
      BackupRead.Builder ofRelease03 = BackupRead.newBuilder();
      addFileSystem(store, 1, "plain", "original");
      assertThat(rowsOf(store, ofRelease03)).isEqualTo(1);

      addFileSystem(store, 2, "train", "copy");

      BackupRead.Builder dump = reading(RowKeys.fileSystem(2));
      assertThatThrownBy(() -> rowsOf(store, dump)).hasMessageContainingAll("'train'", "0.5");
      assertThatThrownBy(() -> rowsOf(store, ofRelease03)).hasMessageContaining("'train'");
      assertThat(rowsOf(store, dump.setKnowsMovedSources(true))).isEqualTo(1);
      assertThat(rowsOf(store, reading(RowKeys.fileSystem(1)))).isEqualTo(1);
      assertThat(rowsOf(store, reading(new byte[0]))).as("the backup of 0.4").isEqualTo(2);
    }
  }
}
