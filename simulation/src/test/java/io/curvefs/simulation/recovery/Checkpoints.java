package io.curvefs.simulation.recovery;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.backup.BackupReader;
import io.curvefs.metaserver.state.NamespaceRows;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.proto.BackupRows;
import io.curvefs.proto.DirectoryEntry;
import io.curvefs.proto.FileSystem;
import io.curvefs.simulation.DataMount;
import io.curvefs.simulation.NoRows;
import io.curvefs.simulation.SimulatedBucket;
import io.curvefs.simulation.SimulatedCluster;
import io.curvefs.simulation.StoredFile;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.util.List;
import java.util.zip.GZIPInputStream;

/**
 * The checkpoints in one state of the file system. They are files in the root, and their names
 * determine their contents. Sends no request and never waits.
 */
record Checkpoints(String subject, FileSystem fileSystem, RowView rootGroup) {
  static final String PREFIX = "checkpoint-";

  private static final int ENTRIES_MAX = 10_000;

  /** Every third checkpoint is too large to be a small write. */
  static byte[] content(long number) {
    return DataMount.content(number, number % 3 == 0 ? 70_000 : 100);
  }

  /** Returns the current state of a cluster's only file system. */
  static Checkpoints of(SimulatedCluster cluster) {
    FileSystem fileSystem = onlyFileSystem(cluster.rows(RaftGroupId.COORDINATOR));
    RowView rows = cluster.rows(new RaftGroupId(fileSystem.getPartitionGroups(0)));
    return new Checkpoints("the live file system", fileSystem, rows);
  }

  /** Returns the state in a complete backup. */
  static Checkpoints of(SimulatedBucket bucket, String uuid, String backup) throws IOException {
    String directory = ObjectKeys.backups(uuid) + backup + "/";
    ByteArrayOutputStream parts = new ByteArrayOutputStream();
    for (String part : bucket.keys().subSet(directory, directory + "manifest")) {
      parts.writeBytes(bucket.bytes(part));
    }
    WriteSet rows = new WriteSet(new NoRows());
    try (InputStream file = new GZIPInputStream(new ByteArrayInputStream(parts.toByteArray()))) {
      BackupReader reader = new BackupReader(file, backup);
      for (BackupRows some = reader.next(); some != null; some = reader.next()) {
        some.getRowsList()
            .forEach(row -> rows.put(row.getKey().toByteArray(), row.getValue().toByteArray()));
      }
    }
    return new Checkpoints("backup " + backup, onlyFileSystem(rows), rows);
  }

  private static FileSystem onlyFileSystem(RowView coordinator) {
    List<RowView.Row> rows = coordinator.scan(RowKeys.fileSystems(), null, 2);
    assertThat(rows).as("the file systems").hasSize(1);
    return rows.get(0).parse(FileSystem.parser());
  }

  /** Returns all files, also the temporary ones. */
  List<DirectoryEntry> entries() {
    return new NamespaceRows(rootGroup, fileSystem.getId())
        .list(InodeId.ROOT, ByteString.EMPTY, ENTRIES_MAX);
  }

  List<String> names() {
    return entries().stream()
        .map(entry -> entry.getName().toStringUtf8())
        .filter(name -> name.startsWith(PREFIX))
        .toList();
  }

  /** Compares the content of each checkpoint, or the length if it was not uploaded yet. */
  void verify(SimulatedBucket bucket) {
    for (DirectoryEntry entry : entries()) {
      String name = entry.getName().toStringUtf8();
      if (name.startsWith(PREFIX)) {
        InodeId inode = new InodeId(entry.getDentry().getChild());
        StoredFile file = StoredFile.find(rootGroup, fileSystem, inode).orElseThrow();
        byte[] content = content(Long.parseLong(name.substring(PREFIX.length())));
        if (file.inode().getPendingCount() > 0) {
          assertThat(file.inode().getPending(0).getLength())
              .as("the pending length of %s in %s", name, subject)
              .isEqualTo(content.length);
          continue;
        }
        assertThat(file.missingObjects(bucket))
            .as("the missing objects of %s in %s", name, subject)
            .isEmpty();
        assertThat(file.read(bucket, 0, (int) file.length()))
            .as("%s in %s", name, subject)
            .isEqualTo(content);
      }
    }
  }
}
