package io.curvefs.metaserver.backup;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.hold.RestoredHolds;
import io.curvefs.metaserver.raft.InitialSnapshotWriter;
import io.curvefs.metaserver.state.InodeNumbering;
import io.curvefs.metaserver.state.RestoredVolumeMarker;
import io.curvefs.metaserver.store.ReplicaRowStore;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView.Row;
import io.curvefs.metaserver.store.SharedRocksDbMemory;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.BackupRow;
import io.curvefs.proto.BackupRows;
import io.curvefs.proto.GroupInfo;
import io.curvefs.proto.KeyMaterial;
import io.curvefs.proto.ServerInfo;
import io.curvefs.runtime.io.LocalFiles;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.time.WallClock;
import java.io.IOException;
import java.io.Reader;
import java.io.Writer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Properties;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Function;
import java.util.function.LongConsumer;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/**
 * Builds a metaserver's data directory from a backup. {@link #write} stores the rows of each group
 * in {@code restored/N}. State that depends on the cluster's membership is created by {@link
 * #adopt} at the server's first start, when the membership is known.
 */
public final class DataDirectoryRestorer {
  private static final String RESTORED = "restored";

  /** Directory name while the restore is incomplete. */
  private static final String PARTIAL = "restored.part";

  /** Directory name once the restored data is no longer needed. */
  private static final String ADOPTED = "restored.done";

  private static final String PROPERTIES = "restored.properties";
  private static final String FORMAT = "format";

  /** The format is the backup's version, so that earlier builds do not start from a newer one. */
  private static final List<String> KNOWN_FORMATS =
      IntStream.rangeClosed(BackupFormat.VERSION_MIN, BackupFormat.VERSION_MAX)
          .mapToObj(Integer::toString)
          .toList();

  private static final String CLUSTER = "cluster.uuid";
  private static final String TERM = "term";

  /** Present only after a rebuild, whose {@link #FORMAT} earlier builds reject. */
  private static final String RAFT_TAG = "raft.tag";

  private static final String FORMAT_REBUILT = "rebuilt-1";

  /** Present in a new ext4 file system. */
  private static final String LOST_AND_FOUND = "lost+found";

  private static final long MEMORY_BYTES = 64L << 20;
  private static final int GROUPS_MAX = 100_000;

  private DataDirectoryRestorer() {}

  /**
   * Creates a data directory from a backup. On failure the directory is left unchanged.
   *
   * @param progress receives the number of backup bytes read so far
   * @return the number of files with pending marks
   * @throws IOException with a one-line message that names the problem and the fix
   */
  @CanIgnoreReturnValue
  public static long write(BackupReader backup, Path root, LongConsumer progress)
      throws IOException {
    requireEmpty(root);
    Files.createDirectories(root, LocalFiles.OWNER_ONLY_DIRECTORY);
    Path partial = root.resolve(PARTIAL);
    boolean done = false;
    try {
      Files.createDirectory(partial, LocalFiles.OWNER_ONLY_DIRECTORY);
      long marked = writeRows(backup, partial, progress);
      Properties properties = new Properties();
      properties.setProperty(FORMAT, Integer.toString(BackupFormat.versionFor(backup.header())));
      properties.setProperty(CLUSTER, backup.header().getClusterUuid());
      properties.setProperty(TERM, Long.toString(backup.header().getTerm()));
      publish(partial, root, properties);
      done = true;
      return marked;
    } finally {
      if (!done) {
        LocalFiles.deleteTree(partial);
      }
    }
  }

  private static void publish(Path rows, Path root, Properties properties) throws IOException {
    try (Writer writer = Files.newBufferedWriter(rows.resolve(PROPERTIES))) {
      properties.store(writer, "What a metaserver begins from at its next start");
    }
    LocalFiles.force(rows.resolve(PROPERTIES));
    LocalFiles.publish(rows, root.resolve(RESTORED));
  }

  /** Ends the sessions and removes the servers, as a restore does. Open holds expire as usual. */
  public static void restoreInPlace(Map<Integer, ReplicaRowStore> stores, WallClock now) {
    for (ReplicaRowStore store : stores.values()) {
      WriteSet changes = new WriteSet(store);
      for (byte[] table : RestoreRowTransformer.TABLES) {
        store.forEachRow(
            table,
            row -> {
              changes.delete(row.key());
              Row restored = RestoreRowTransformer.transform(row, now);
              if (restored != null) {
                changes.put(restored.key(), restored.value());
              }
            });
      }
      store.write(changes);
    }
  }

  private static void markRolledBack(ReplicaRowStore store, WallClock taken) {
    WriteSet changes = new WriteSet(store);
    InodeNumbering.markRolledBack(changes, taken.idSeconds());
    store.write(changes);
  }

  /** See {@link RestoredVolumeMarker}. */
  public static void markVolumesRestored(Map<Integer, ReplicaRowStore> stores, boolean mayHaveRun) {
    RestoredVolumeMarker marker = new RestoredVolumeMarker(stores, mayHaveRun);
    stores.forEach((group, store) -> marker.mark(group, store::write));
  }

  private static void completeHolds(Map<Integer, ReplicaRowStore> stores, WallClock taken) {
    ReplicaRowStore coordinator = stores.get(RaftGroupId.COORDINATOR.value());
    if (coordinator != null) {
      WriteSet holds = new WriteSet(coordinator);
      RestoredHolds.complete(stores, taken, holds);
      coordinator.write(holds);
    }
  }

  /**
   * Makes rebuilt groups the state from which the server starts next, as their only member.
   *
   * @param rows a directory in {@code root} that has each group's closed store under its number
   */
  public static void publishRebuilt(Path rows, Path root, String cluster, long term, String raftTag)
      throws IOException {
    Properties properties = new Properties();
    properties.setProperty(FORMAT, FORMAT_REBUILT);
    properties.setProperty(CLUSTER, cluster);
    properties.setProperty(TERM, Long.toString(term));
    properties.setProperty(RAFT_TAG, raftTag);
    publish(rows, root, properties);
  }

  /** Returns the new Raft tag, if the directory was rebuilt and the server has not run since. */
  public static Optional<String> rebuiltTag(Path root) throws IOException {
    return isRestored(root)
        ? Optional.ofNullable(properties(root).getProperty(RAFT_TAG))
        : Optional.empty();
  }

  private static Properties properties(Path root) throws IOException {
    Properties properties = new Properties();
    try (Reader reader = Files.newBufferedReader(root.resolve(RESTORED).resolve(PROPERTIES))) {
      properties.load(reader);
    }
    return properties;
  }

  /** Throws unless the directory is new or empty. */
  public static void requireEmpty(Path root) throws IOException {
    if (LocalFiles.list(root).stream().anyMatch(file -> !file.endsWith(LOST_AND_FOUND))) {
      throw new IOException(
          root
              + " is not empty: restore into a new directory, and keep the old one until the"
              + " restore is verified");
    }
  }

  private static long writeRows(BackupReader backup, Path directory, LongConsumer progress)
      throws IOException {
    long marked = 0;
    TreeMap<Integer, ReplicaRowStore> stores = new TreeMap<>();
    try (SharedRocksDbMemory resources = new SharedRocksDbMemory(MEMORY_BYTES, MEMORY_BYTES)) {
      try {
        for (int group : backup.header().getGroupsList()) {
          Path store = directory.resolve(Integer.toString(group));
          stores.put(group, ReplicaRowStore.open(store, resources, damage -> {}));
        }
        for (BackupRows rows = backup.next(); rows != null; rows = backup.next()) {
          put(
              Objects.requireNonNull(stores.get(rows.getGroup()), "checked by the reader"),
              rows,
              backup.header()::getTime);
          if (rows.getGroup() != RaftGroupId.COORDINATOR.value()) {
            marked +=
                rows.getRowsList().stream()
                    .filter(row -> RowKeys.isPendingWrite(row.getKey().byteAt(0)))
                    .count();
          }
          progress.accept(backup.position());
        }
        completeHolds(stores, backup.header()::getTime);
        markVolumesRestored(stores, /* mayHaveRun= */ false);
        stores.values().forEach(store -> markRolledBack(store, backup.header()::getTime));
        stores.values().forEach(ReplicaRowStore::flush);
        return marked;
      } finally {
        stores.values().forEach(ReplicaRowStore::close);
      }
    }
  }

  private static void put(ReplicaRowStore store, BackupRows rows, WallClock taken) {
    WriteSet changes = new WriteSet(store);
    for (BackupRow row : rows.getRowsList()) {
      Row restored =
          RestoreRowTransformer.transform(
              new Row(row.getKey().toByteArray(), row.getValue().toByteArray()), taken);
      if (restored != null) {
        changes.put(restored.key(), restored.value());
      }
    }
    store.write(changes);
  }

  /**
   * Creates the groups' initial snapshots, if the directory was restored and the server has not run
   * since. If interrupted, starts over at the next start.
   *
   * @param groups maps each group to its directory
   * @param servers the Raft addresses of the groups' members, by id
   * @return the cluster's UUID, or null if the directory was not restored
   */
  public static @Nullable String adopt(
      Path root, Function<RaftGroupId, Path> groups, SortedMap<Integer, HostPort> servers)
      throws IOException {
    LocalFiles.deleteTree(root.resolve(ADOPTED));
    if (Files.exists(root.resolve(PARTIAL))) {
      throw new IOException(
          "'curvefs restore' into "
              + root
              + " did not finish: empty the directory and restore again");
    }
    Path restored = root.resolve(RESTORED);
    if (!Files.exists(restored)) {
      return null;
    }
    Properties properties = properties(root);
    boolean isRebuilt = FORMAT_REBUILT.equals(properties.getProperty(FORMAT));
    if (!isRebuilt && !KNOWN_FORMATS.contains(properties.getProperty(FORMAT, ""))) {
      throw new IOException(restored + " was written by a newer curvefs: start that version");
    }
    long term = Long.parseLong(properties.getProperty(TERM));
    List<HostPort> members = List.copyOf(servers.values());
    try (SharedRocksDbMemory resources = new SharedRocksDbMemory(MEMORY_BYTES, MEMORY_BYTES)) {
      for (Path rows : LocalFiles.list(restored).stream().filter(Files::isDirectory).toList()) {
        RaftGroupId group = new RaftGroupId(Integer.parseInt(rows.getFileName().toString()));
        try (ReplicaRowStore store = ReplicaRowStore.open(rows, resources, damage -> {})) {
          if (!isRebuilt) {
            setMembers(store, servers);
          }
          InitialSnapshotWriter.write(groups.apply(group), store, term, members);
        }
      }
    }
    return properties.getProperty(CLUSTER);
  }

  /** Returns the key of the restored cluster, or empty if it had authentication disabled. */
  public static Optional<KeyMaterial> key(Path root) throws IOException {
    Path rows = root.resolve(RESTORED).resolve(RaftGroupId.COORDINATOR.toString());
    try (SharedRocksDbMemory resources = new SharedRocksDbMemory(MEMORY_BYTES, MEMORY_BYTES);
        ReplicaRowStore store = ReplicaRowStore.open(rows, resources, damage -> {})) {
      return Optional.ofNullable(store.get(RowKeys.clusterKey(), KeyMaterial.parser()));
    }
  }

  /** Removes the restored data once the groups have taken it over. */
  public static void finishAdoption(Path root) throws IOException {
    Path restored = root.resolve(RESTORED);
    if (Files.exists(restored)) {
      Files.move(restored, root.resolve(ADOPTED), StandardCopyOption.ATOMIC_MOVE);
      LocalFiles.force(root);
      LocalFiles.deleteTree(root.resolve(ADOPTED));
    }
  }

  /** Whether the next start in this directory uses a restored backup. */
  public static boolean isRestored(Path root) {
    return Files.exists(root.resolve(RESTORED));
  }

  /**
   * Gives every group a replica on each server; only the coordinator has rows that describe groups.
   * The servers are registered immediately, so that groups can start without waiting for the last
   * server.
   */
  private static void setMembers(ReplicaRowStore store, SortedMap<Integer, HostPort> servers) {
    WriteSet changes = new WriteSet(store);
    for (Row row : store.scan(RowKeys.groups(), null, GROUPS_MAX)) {
      GroupInfo group = row.parse(GroupInfo.parser());
      changes.put(row.key(), group.toBuilder().clearServers().addAllServers(servers.keySet()));
      servers.forEach(
          (id, raft) ->
              changes.put(
                  RowKeys.server(id),
                  ServerInfo.newBuilder().setId(id).setHost(raft.host()).setPort(raft.port() - 1)));
    }
    store.write(changes);
  }
}
