package io.curvefs.simulation.views;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.backup.BackupReader;
import io.curvefs.metaserver.state.DataGroupStateMachine;
import io.curvefs.metaserver.state.NamespaceRows;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.BackupRows;
import io.curvefs.proto.Decision;
import io.curvefs.proto.DirectoryEntry;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.PreparedTransaction;
import io.curvefs.proto.TransactionId;
import io.curvefs.simulation.NoRows;
import io.curvefs.simulation.Scenario;
import io.curvefs.simulation.SimulatedBucket;
import io.curvefs.simulation.StoredFile;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.util.HashSet;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * Reads directories and small files from the rows of all groups and from the bucket, without any
 * request. A prepared transaction counts as committed if the rows contain its decision.
 */
final class StoredTree {
  private static final int ROWS_MAX = 10_000;
  private static final long LATE_LOG_INDEX = Long.MAX_VALUE / 2;

  private final SimulatedBucket bucket;
  private final FileSystem fileSystem;
  private final Map<Integer, NamespaceRows> groups = new TreeMap<>();

  private StoredTree(Scenario scenario, Map<Integer, ? extends RowView> rows) {
    bucket = scenario.bucket();
    fileSystem = fileSystemIn(scenario, Objects.requireNonNull(rows.get(0)));
    Set<TransactionId> decided = new HashSet<>();
    for (RowView view : rows.values()) {
      view.forEachRow(
          RowKeys.decisions(), row -> decided.add(row.parse(Decision.parser()).getId()));
    }
    rows.forEach(
        (group, view) ->
            groups.put(group, new NamespaceRows(resolve(view, decided), fileSystem.getId())));
  }

  /** Returns the cluster's current state. */
  static StoredTree live(Scenario scenario) {
    Map<Integer, RowView> rows = new TreeMap<>();
    for (RaftGroupId group : scenario.cluster().groups()) {
      rows.put(group.value(), scenario.cluster().rows(group));
    }
    return new StoredTree(scenario, rows);
  }

  /** Returns the state in a backup. */
  static StoredTree of(Scenario scenario, InputStream backup) throws IOException {
    BackupReader reader = new BackupReader(backup, "the backup");
    Map<Integer, WriteSet> rows = new TreeMap<>();
    reader.header().getGroupsList().forEach(group -> rows.put(group, new WriteSet(new NoRows())));
    for (BackupRows some = reader.next(); some != null; some = reader.next()) {
      WriteSet group = Objects.requireNonNull(rows.get(some.getGroup()));
      some.getRowsList()
          .forEach(row -> group.put(row.getKey().toByteArray(), row.getValue().toByteArray()));
    }
    return new StoredTree(scenario, rows);
  }

  static FileSystem fileSystemIn(Scenario scenario, RowView coordinator) {
    return Objects.requireNonNull(
        coordinator.get(RowKeys.fileSystem(scenario.fileSystem().getId()), FileSystem.parser()));
  }

  private static RowView resolve(RowView rows, Set<TransactionId> decided) {
    WriteSet resolved = new WriteSet(rows);
    rows.forEachRow(
        RowKeys.prepared(),
        row -> {
          TransactionId id = row.parse(PreparedTransaction.parser()).getId();
          LogEntry.Builder entry = LogEntry.newBuilder();
          entry.getFinishBuilder().setId(id).setCommit(decided.contains(id));
          new DataGroupStateMachine().apply(entry.build(), LATE_LOG_INDEX, resolved);
        });
    return resolved;
  }

  private NamespaceRows rowsOf(InodeId inode) {
    return Objects.requireNonNull(groups.get(fileSystem.getPartitionGroups(inode.partition())));
  }

  SortedMap<String, InodeId> list(InodeId directory) {
    SortedMap<String, InodeId> children = new TreeMap<>();
    for (DirectoryEntry entry : rowsOf(directory).list(directory, ByteString.EMPTY, ROWS_MAX)) {
      children.put(entry.getName().toStringUtf8(), new InodeId(entry.getDentry().getChild()));
    }
    return children;
  }

  /**
   * Returns the contents by path of everything below the children of a directory.
   *
   * @throws AssertionError if an inode or an object is missing
   */
  SortedMap<String, String> read(String subject, InodeId top) {
    SortedMap<String, String> tree = new TreeMap<>();
    list(top).forEach((name, child) -> add(subject, name, child, tree));
    return tree;
  }

  private void add(String subject, String path, InodeId directory, Map<String, String> tree) {
    list(directory)
        .forEach(
            (name, child) -> {
              String below = path + "/" + name;
              Inode inode = rowsOf(child).inode(child);
              if (inode == null) {
                throw new AssertionError(subject + " lacks the inode of " + below);
              } else if (inode.getType() == FileType.DIRECTORY) {
                tree.put(below, TreeHistory.DIRECTORY);
                add(subject, below, child, tree);
              } else {
                tree.put(below, content(below + " in " + subject, child));
              }
            });
  }

  private String content(String subject, InodeId id) {
    StoredFile file = StoredFile.find(rowsOf(id).view(), fileSystem, id).orElseThrow();
    if (file.inode().getPendingCount() > 0) {
      return TreeHistory.PENDING;
    }
    assertThat(file.missingObjects(bucket)).as("the missing objects of %s", subject).isEmpty();
    return new String(file.read(bucket, 0, (int) file.length()), StandardCharsets.US_ASCII);
  }
}
