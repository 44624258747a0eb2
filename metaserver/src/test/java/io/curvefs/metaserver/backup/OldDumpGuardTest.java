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
import io.curvefs.proto.BackupReply;
import io.curvefs.proto.Inode;
import io.curvefs.proto.SnapshotMark;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class OldDumpGuardTest {
  /** With these large inodes, a file system takes three pages. */
  private static final int INODES = 25;

  private static void addFileSystem(WriteSet rows, int id, boolean hasSnapshot) {
    for (int number = 1; number <= INODES; number++) {
      Inode.Builder inode = Inode.newBuilder().setId(number).setNlink(1);
      inode.getExtrasBuilder().setAcl(ByteString.copyFrom(new byte[100_000]));
      if (hasSnapshot && number == INODES) {
        inode.getExtrasBuilder().setSnapshot(SnapshotMark.getDefaultInstance());
      }
      rows.put(RowKeys.inode(id, number), inode);
    }
  }

  /**
   * Reads a group as a released command does, and returns the number of rows with the prefix.
   *
   * @param sendsPrefixes false for release 0.3, which has the same {@code resumeKey}
   */
  private static long read(ReplicaRowStore store, byte[] wanted, boolean sendsPrefixes)
      throws IOException {
    List<ByteString> prefixes = List.of(ByteString.copyFrom(wanted));
    OldDumpGuard guard = new OldDumpGuard();
    long count = 0;
    try (RowSnapshot rows = store.snapshot(false)) {
      for (ByteString after = ByteString.EMPTY; after != null; ) {
        BackupRead read =
            BackupRead.newBuilder()
                .setAfter(after)
                .addAllPrefixes(sendsPrefixes ? prefixes : List.of())
                .build();
        BackupReply page = guard.filter(read, GroupView.page(rows, read));
        count +=
            page.getRowsList().stream()
                .filter(row -> row.getKey().startsWith(prefixes.get(0)))
                .count();
        after =
            page.getLast()
                ? null
                : MetadataSnapshot.resumeKey(
                    page.getRows(page.getRowsCount() - 1).getKey(), prefixes);
      }
    }
    return count;
  }

  @ParameterizedTest
  @ValueSource(ints = {2, 256})
  void only_a_dump_by_release_03_of_a_file_system_with_snapshots_is_refused(
      int id, @TempDir Path directory) throws IOException {
    try (SharedRocksDbMemory memory = new SharedRocksDbMemory(32 << 20, 32 << 20);
        ReplicaRowStore store = ReplicaRowStore.open(directory, memory, damage -> {})) {
      WriteSet rows = new WriteSet(store);
      rows.put(RowKeys.appliedIndex(), new byte[Long.BYTES]);
      addFileSystem(rows, id - 1, false);
      addFileSystem(rows, id, true);
      addFileSystem(rows, id + 1, false);
      store.write(rows);

      assertThatThrownBy(() -> read(store, RowKeys.inodes(id), false))
          .hasMessageContainingAll("has snapshots", "0.4 or later");
      assertThat(read(store, RowKeys.inodes(id - 1), false)).isEqualTo(INODES);
      assertThat(read(store, RowKeys.inodes(id + 1), false)).isEqualTo(INODES);
      assertThat(read(store, new byte[0], false)).as("backup of 0.3").isEqualTo(3 * INODES + 1);
      assertThat(read(store, new byte[0], true)).as("backup of 0.4").isEqualTo(3 * INODES + 1);
      assertThat(read(store, RowKeys.inodes(id), true)).as("dump of 0.4").isEqualTo(INODES);
    }
  }
}
