package io.curvefs.metaserver.backup;

import io.curvefs.id.GroupId;
import io.curvefs.metaserver.coordinator.ServerFeatures;
import io.curvefs.metaserver.raft.FirstSnapshot;
import io.curvefs.metaserver.store.Disk;
import io.curvefs.metaserver.store.Keys;
import io.curvefs.metaserver.store.StateStore;
import io.curvefs.metaserver.store.StoreResources;
import io.curvefs.metaserver.store.View;
import io.curvefs.metaserver.store.View.Row;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.BackupRow;
import io.curvefs.proto.BackupRows;
import io.curvefs.proto.GroupInfo;
import io.curvefs.proto.KeyMaterial;
import io.curvefs.proto.ServerInfo;
import io.curvefs.rpc.HostPort;
import java.io.IOException;
import java.io.Reader;
import java.io.Writer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Properties;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Function;
import java.util.function.LongConsumer;
import org.jspecify.annotations.Nullable;

/**
 * The data directory of a metaserver that begins from a backup. {@link #write} puts the rows of
 * each group into {@code restored/N}. What depends on who the metaservers are is made when the
 * server first starts, which is told that anyway: {@link #adopt}.
 */
public final class RestoredDirectory {
  private static final String RESTORED = "restored";

  /** Not whole yet. */
  private static final String PARTIAL = "restored.part";

  /** Not needed any more. */
  private static final String ADOPTED = "restored.done";

  private static final String PROPERTIES = "restored.properties";
  private static final String FORMAT = "format";
  private static final String FORMAT_VERSION = "1";
  private static final String CLUSTER = "cluster.uuid";
  private static final String TERM = "term";

  /** What a new ext4 has. */
  private static final String LOST_AND_FOUND = "lost+found";

  private static final long MEMORY_BYTES = 64L << 20;
  private static final int GROUPS_MAX = 100_000;

  private RestoredDirectory() {}

  /**
   * Makes a data directory; when it fails, the directory is left as it was.
   *
   * @param progress hears how many bytes of the backup are read
   * @throws IOException one line that names what is wrong and the remedy
   */
  public static void write(BackupReader backup, Path root, LongConsumer progress)
      throws IOException {
    requireEmpty(root);
    Files.createDirectories(
        root, PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rwx------")));
    Path partial = root.resolve(PARTIAL);
    boolean done = false;
    try {
      Files.createDirectory(partial);
      writeRows(backup, partial, progress);
      Properties properties = new Properties();
      properties.setProperty(FORMAT, FORMAT_VERSION);
      properties.setProperty(CLUSTER, backup.header().getClusterUuid());
      properties.setProperty(TERM, Long.toString(backup.header().getTerm()));
      try (Writer writer = Files.newBufferedWriter(partial.resolve(PROPERTIES))) {
        properties.store(writer, "What a metaserver begins from at its next start");
      }
      Disk.force(partial.resolve(PROPERTIES));
      Disk.publish(partial, root.resolve(RESTORED));
      done = true;
    } finally {
      if (!done) {
        Disk.deleteTree(partial);
      }
    }
  }

  private static void requireEmpty(Path root) throws IOException {
    if (Disk.list(root).stream().anyMatch(file -> !file.endsWith(LOST_AND_FOUND))) {
      throw new IOException(
          root
              + " is not empty: restore into a new directory, and keep the old one until the"
              + " restore is verified");
    }
  }

  private static void writeRows(BackupReader backup, Path directory, LongConsumer progress)
      throws IOException {
    TreeMap<Integer, StateStore> stores = new TreeMap<>();
    try (StoreResources resources = new StoreResources(MEMORY_BYTES, MEMORY_BYTES)) {
      try {
        for (int group : backup.header().getGroupsList()) {
          Path store = directory.resolve(Integer.toString(group));
          stores.put(group, StateStore.open(store, resources, damage -> {}));
        }
        for (BackupRows rows = backup.next(); rows != null; rows = backup.next()) {
          put(Objects.requireNonNull(stores.get(rows.getGroup()), "checked by the reader"), rows);
          progress.accept(backup.position());
        }
        stores.values().forEach(StateStore::flush);
      } finally {
        stores.values().forEach(StateStore::close);
      }
    }
  }

  private static void put(StateStore store, BackupRows rows) {
    WriteSet changes = new WriteSet(store);
    for (BackupRow row : rows.getRowsList()) {
      Row restored =
          RestoredRows.of(new Row(row.getKey().toByteArray(), row.getValue().toByteArray()));
      if (restored != null) {
        changes.put(restored.key(), restored.value());
      }
    }
    store.write(changes);
  }

  /**
   * Makes what the groups start from, if the directory was restored and the server has not run
   * since. Interrupted, it begins anew at the next start.
   *
   * @param groups the directory of each
   * @param servers all metaservers' raft addresses, by id
   * @return the cluster's uuid; null: the directory was not restored
   */
  public static @Nullable String adopt(
      Path root, Function<GroupId, Path> groups, SortedMap<Integer, HostPort> servers)
      throws IOException {
    Disk.deleteTree(root.resolve(ADOPTED));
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
    Properties properties = new Properties();
    try (Reader reader = Files.newBufferedReader(restored.resolve(PROPERTIES))) {
      properties.load(reader);
    }
    if (!FORMAT_VERSION.equals(properties.getProperty(FORMAT))) {
      throw new IOException(restored + " was written by a newer curvefs: start that version");
    }
    long term = Long.parseLong(properties.getProperty(TERM));
    List<HostPort> members = List.copyOf(servers.values());
    try (StoreResources resources = new StoreResources(MEMORY_BYTES, MEMORY_BYTES)) {
      for (Path rows : Disk.list(restored).stream().filter(Files::isDirectory).toList()) {
        GroupId group = new GroupId(Integer.parseInt(rows.getFileName().toString()));
        try (StateStore store = StateStore.open(rows, resources, damage -> {})) {
          setMembers(store, servers);
          FirstSnapshot.write(groups.apply(group), store, term, members);
        }
      }
    }
    return properties.getProperty(CLUSTER);
  }

  /** The key of the cluster that was restored to the directory; empty: it was open. */
  public static Optional<KeyMaterial> key(Path root) throws IOException {
    Path rows = root.resolve(RESTORED).resolve(GroupId.COORDINATOR.toString());
    try (StoreResources resources = new StoreResources(MEMORY_BYTES, MEMORY_BYTES);
        StateStore store = StateStore.open(rows, resources, damage -> {})) {
      return Optional.ofNullable(store.get(Keys.clusterKey(), KeyMaterial.parser()));
    }
  }

  /** What was restored is the groups' from now on. */
  public static void adopted(Path root) throws IOException {
    Path restored = root.resolve(RESTORED);
    if (Files.exists(restored)) {
      Files.move(restored, root.resolve(ADOPTED), StandardCopyOption.ATOMIC_MOVE);
      Disk.force(root);
      Disk.deleteTree(root.resolve(ADOPTED));
    }
  }

  /** Whether the next start on the directory begins from a backup. */
  public static boolean isIn(Path root) {
    return Files.exists(root.resolve(RESTORED));
  }

  /**
   * Every group has a replica on each server; only the coordinator has rows of groups. The servers
   * are known at once, for their groups must not wait for the last of them to use what all of this
   * version understand: that keeps versions and sessions from coming twice.
   */
  private static void setMembers(StateStore store, SortedMap<Integer, HostPort> servers) {
    WriteSet changes = new WriteSet(store);
    for (Row row : store.scan(Keys.groups(), null, GROUPS_MAX)) {
      GroupInfo group = View.parse(row.value(), GroupInfo.parser());
      changes.put(row.key(), group.toBuilder().clearServers().addAllServers(servers.keySet()));
      servers.forEach(
          (id, raft) ->
              changes.put(
                  Keys.server(id),
                  ServerInfo.newBuilder()
                      .setId(id)
                      .setHost(raft.host())
                      .setPort(raft.port() - 1)
                      .setFeatures(ServerFeatures.OURS)));
    }
    store.write(changes);
  }
}
