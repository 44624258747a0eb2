package io.curvefs.metaserver.node;

import io.curvefs.id.RaftGroupId;
import io.curvefs.id.ServerId;
import io.curvefs.metaserver.backup.DataDirectoryRestorer;
import io.curvefs.metaserver.raft.RaftHost;
import io.curvefs.proto.AuthState;
import io.curvefs.proto.ServerInfo;
import io.curvefs.runtime.io.Checksums;
import io.curvefs.runtime.io.LocalFiles;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.LeaderClient;
import java.io.IOException;
import java.io.StringReader;
import java.io.StringWriter;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.util.Base64;
import java.util.Collection;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Properties;
import java.util.TreeMap;
import java.util.random.RandomGenerator;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A metaserver's data directory. Only one process may use it at a time, and once a file system has
 * been created it can never be used by another server or cluster. Holds {@code
 * identity.properties}, {@code groups/N/} and {@code groups/log/}. Thread-safe.
 *
 * <p>Besides those, the directory has {@code lock}, and {@code restored/} with {@code
 * restored.properties} and one RocksDB per group, from a restore or rebuild until the first start.
 * A rebuild prepares that as {@code rebuilding/}. A group's directory has {@code state}, {@code
 * log}, {@code vote}, {@code snapshot}, {@code members} (the initial members), and {@code joining}
 * if the replica started empty. It has {@code checked} after a check, and the entries of a {@code
 * DamageMarker} after damage.
 *
 * <p>In {@code identity.properties}, {@code server.id} and {@code cluster.uuid} identify the server
 * and its cluster. {@code raft.tag} is the prefix of the Raft group names, and {@code raft.name}
 * this server's name in Raft configurations. The constants below describe the other keys.
 */
public final class DataDirectory implements AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(DataDirectory.class);
  private static final String IDENTITY = "identity.properties";
  private static final String GROUPS = "groups";

  /** The names that a server or a restore creates in the directory. */
  private static final Pattern OWN_ENTRY =
      Pattern.compile(
          "lock|identity\\.properties(\\.new)?|admin\\.token|groups|unused-groups-\\d+|rebuilding|lost-files-\\d+|restored(\\.part|\\.done)?");

  private static final String SEE_IDENTITY =
      "see 'A damaged or missing identity.properties' in docs/operating/recover.md";

  /** Suffix of a group directory that is being deleted. */
  private static final String DELETING_SUFFIX = ".gone";

  private static final String ID = "server.id";
  private static final String CLUSTER = "cluster.uuid";

  /**
   * The cluster's initial servers with their original addresses. Absent if this server joined
   * later.
   */
  private static final String PEERS = "peers";

  /** The value of {@code --peers} at the last start, used to detect changes. */
  private static final String PEERS_LAST = "peers.last";

  private static final String RAFT_TAG = "raft.tag";
  private static final String RAFT_NAME = "raft.name";

  /** The UUID of the directory itself, set if its server joins an existing cluster. */
  private static final String UUID_JOINING = "directory.uuid";

  /** Key prefix, followed by a server ID, for that server's address and Raft name. */
  private static final String KNOWN = "known.";

  /**
   * Present until this server learns of a file system. Until then, its ID and peers can be
   * corrected.
   */
  private static final String UNUSED = "unused";

  /**
   * The highest group number of which this server may have had a replica. Absent if unknown,
   * because the directory may have replaced a lost one.
   */
  private static final String GROUPS_KNOWN = "groups.known";

  /**
   * Written by the admin of a single server in place of a lost identity. Present until all groups
   * have been found, and until then no missing group counts as new.
   */
  private static final String LOST = "lost";

  /** The numbers of the groups that splits have retired, separated by commas. */
  private static final String GROUPS_RETIRED = "groups.retired";

  /**
   * An {@link AuthState} in base64. Absent if authentication is disabled or this server does not
   * know yet.
   */
  private static final String KEY = "key";

  private final Path root;
  private final FileChannel lockFile;
  private final Properties identity;

  private DataDirectory(Path root, FileChannel lockFile, Properties identity) {
    this.root = root;
    this.lockFile = lockFile;
    this.identity = identity;
  }

  /**
   * Locks and opens the directory, creating it if absent.
   *
   * @throws IOException with a one-line message that names the directory and the fix
   */
  public static DataDirectory open(MetaServerConfig config, RandomGenerator random)
      throws IOException {
    Path root = config.dataDirectory();
    Files.createDirectories(root, LocalFiles.OWNER_ONLY_DIRECTORY);
    FileChannel lockFile =
        lock(
            root,
            "another metaserver is running on "
                + root
                + ": stop it, or use a different --data-dir");
    try {
      makeContentsPrivate(root);
      Properties identity = read(root);
      String id = config.id().toString();
      String peers = text(config.peers());
      if (isUsed(identity)) {
        requireId(root, identity, config.id());
      } else if (identity.containsKey(LOST)) {
        replaceLostIdentity(root, identity, config, random);
      } else {
        String begunAs = config.join().isEmpty() ? peers : "";
        if (!identity.isEmpty()
            && !(id.equals(identity.get(ID)) && begunAs.equals(identity.getProperty(PEERS, "")))) {
          setAside(root, identity, config);
          identity.clear();
        }
        if (identity.isEmpty()) {
          initializeIdentity(identity, config, random);
        }
      }
      // an initial server, or a directory of an earlier version
      if (!identity.containsKey(RAFT_NAME)) {
        Map<ServerId, HostPort> first = MetaServerConfig.parsePeers(identity.getProperty(PEERS));
        identity.putIfAbsent(RAFT_TAG, tag(identity.getProperty(PEERS)));
        HostPort own =
            Objects.requireNonNull(first.get(config.id()), "checked when it was written");
        identity.setProperty(RAFT_NAME, RaftNames.ofInitialServer(own).toString());
        first.forEach(
            (server, address) ->
                putServer(
                    identity,
                    info(server, address, RaftNames.ofInitialServer(address).toString())));
      }
      applyChangedPeers(identity, config);
      LocalFiles.createPrivateDirectory(root.resolve(GROUPS));
      finishDeletions(root);
      DataDirectory directory = new DataDirectory(root, lockFile, identity);
      directory.save();
      LocalFiles.force(root);
      return directory;
    } catch (IOException e) {
      lockFile.close();
      throw e;
    }
  }

  /**
   * Locks and opens the directory of a stopped server of a cluster, without changing it.
   *
   * @throws IOException with a one-line message that names the directory and the fix
   */
  public static DataDirectory openStopped(Path root) throws IOException {
    if (!read(root).keySet().containsAll(List.of(CLUSTER, RAFT_NAME))) {
      throw new IOException(
          root
              + " holds no cluster data that this user can read: name the data directory of a"
              + " surviving metaserver, as the user that runs it");
    }
    FileChannel lockFile = lock(root, "a metaserver is running on " + root + ": stop it first");
    try {
      return new DataDirectory(root, lockFile, read(root));
    } catch (IOException e) {
      lockFile.close();
      throw e;
    }
  }

  private static FileChannel lock(Path root, String inUseMessage) throws IOException {
    FileChannel lockFile =
        FileChannel.open(root.resolve("lock"), StandardOpenOption.CREATE, StandardOpenOption.WRITE);
    try {
      if (!LocalFiles.tryLock(lockFile)) {
        throw new IOException(inUseMessage);
      }
      return lockFile;
    } catch (IOException e) {
      lockFile.close();
      throw e;
    }
  }

  /**
   * Closes the server's entries to other users. The directory itself keeps its mode, because it may
   * belong to another user or have other contents.
   */
  private static void makeContentsPrivate(Path root) throws IOException {
    for (Path entry : LocalFiles.list(root)) {
      if (OWN_ENTRY.matcher(root.relativize(entry).toString()).matches()) {
        LocalFiles.makePrivate(entry);
      }
    }
    for (Path entry : LocalFiles.list(root.resolve(GROUPS))) {
      if (Files.isSymbolicLink(entry)) { // to another disk
        LocalFiles.makePrivate(entry);
      }
    }
  }

  private static void initializeIdentity(
      Properties identity, MetaServerConfig config, RandomGenerator random) {
    identity.setProperty(ID, config.id().toString());
    if (config.join().isEmpty()) {
      identity.setProperty(PEERS, text(config.peers()));
      identity.setProperty(UNUSED, "true");
      // a tag derived from --peers would make it a member again after it loses its disk
      if (config.peers().size() == 1) {
        identity.setProperty(RAFT_TAG, "curvefs-" + RandomUuids.next(random));
      }
    } else {
      identity.setProperty(UUID_JOINING, RandomUuids.next(random).toString());
      identity.setProperty(RAFT_NAME, RaftNames.ofJoinedServer(config.id()).toString());
    }
  }

  private static void replaceLostIdentity(
      Path root, Properties identity, MetaServerConfig config, RandomGenerator random)
      throws IOException {
    if (config.peers().size() > 1 || !config.join().isEmpty()) {
      throw new IOException(
          "%s has the line '%s', which is only for a single metaserver; %s"
              .formatted(root.resolve(IDENTITY), LOST, SEE_IDENTITY));
    }
    Path coordinator = root.resolve(GROUPS).resolve(RaftGroupId.COORDINATOR.toString());
    if (LocalFiles.list(coordinator).isEmpty()) {
      throw new IOException(
          "%s is missing too: put it back, or return to a backup; %s"
              .formatted(coordinator, SEE_IDENTITY));
    }
    identity.keySet().retainAll(List.of(LOST, KEY));
    initializeIdentity(identity, config, random);
    identity.remove(UNUSED);
  }

  /**
   * Derives the tag that is part of every Raft group's name on the wire, so that different clusters
   * cannot exchange messages. The initial servers compute it before the cluster exists.
   */
  private static String tag(String peers) {
    byte[] digest = Checksums.sha256(peers.getBytes(StandardCharsets.UTF_8));
    return "curvefs-" + HexFormat.of().formatHex(digest, 0, 4);
  }

  private static ServerInfo info(ServerId id, HostPort address, String raftName) {
    return ServerInfo.newBuilder()
        .setId(id.value())
        .setHost(address.host())
        .setPort(address.port())
        .setRaftName(raftName)
        .build();
  }

  private static void putServer(Properties identity, ServerInfo server) {
    identity.setProperty(
        KNOWN + server.getId(), LeaderClient.address(server) + " " + RaftNames.of(server));
  }

  /**
   * Applies the addresses in {@code --peers} that changed since the last start. They override those
   * learned from the cluster, because servers may have moved while all were stopped. Unchanged
   * entries may be stale and are ignored. This server's own address is stored only once it has been
   * accepted.
   */
  private static void applyChangedPeers(Properties identity, MetaServerConfig config) {
    String last = identity.getProperty(PEERS_LAST, identity.getProperty(PEERS, ""));
    Map<ServerId, HostPort> before = last.isEmpty() ? Map.of() : MetaServerConfig.parsePeers(last);
    for (ServerInfo known : servers(identity)) {
      ServerId id = new ServerId(known.getId());
      HostPort now = config.peers().get(id);
      if (now != null && !now.equals(before.get(id)) && !id.equals(config.id())) {
        putServer(identity, known.toBuilder().setHost(now.host()).setPort(now.port()).build());
      }
    }
    identity.setProperty(PEERS_LAST, text(config.peers()));
  }

  private static List<ServerInfo> servers(Properties identity) {
    return identity.stringPropertyNames().stream()
        .filter(name -> name.startsWith(KNOWN))
        .map(
            name -> {
              String[] fields = identity.getProperty(name).split(" ", 2);
              ServerId id = new ServerId(Integer.parseInt(name.substring(KNOWN.length())));
              return info(id, HostPort.parse(fields[0]), fields[1]);
            })
        .toList();
  }

  /**
   * Reads the identity, which is empty if the directory is missing or has never been used. It is
   * durable before anything is stored in {@code groups}, so it has been lost if only that exists.
   */
  private static Properties read(Path root) throws IOException {
    Properties identity = new Properties();
    Path file = root.resolve(IDENTITY);
    if (Files.exists(file)) {
      identity.load(new StringReader(IdentityChecksum.verified(file)));
    } else if (Files.notExists(file) && hasGroupFiles(root)) {
      throw new IOException(
          ("%s is missing, but the directory has replicas, so it is damaged or was copied in part:"
                  + " put the file back, or copy the whole directory again. Without a copy, %s")
              .formatted(file, SEE_IDENTITY));
    }
    return identity;
  }

  /** An empty directory of a group is no replica. */
  private static boolean hasGroupFiles(Path root) throws IOException {
    for (Path entry : LocalFiles.list(root.resolve(GROUPS))) {
      if (!Files.isDirectory(entry) || !LocalFiles.list(entry).isEmpty()) {
        return true;
      }
    }
    return false;
  }

  /**
   * Whether a server of a formed cluster has run on the directory, or a cluster was restored to it.
   */
  public static boolean isEstablished(Path root) throws IOException {
    return read(root).containsKey(CLUSTER) || DataDirectoryRestorer.isRestored(root);
  }

  private static boolean isUsed(Properties identity) {
    return identity.containsKey(CLUSTER) && !identity.containsKey(UNUSED);
  }

  /**
   * Moves the groups aside after a first start with a mistyped ID or peers. Deletes nothing,
   * because the replicas may hold file systems that the server has not learned of.
   */
  private static void setAside(Path root, Properties identity, MetaServerConfig config)
      throws IOException {
    moveGroupsAside(root);
    log.warn(
        "{} was initialized as server {} of {} but has no file system; reinitializing it"
            + " as server {} of {}",
        root,
        identity.getProperty(ID),
        identity.getProperty(PEERS, "a cluster that it has not joined"),
        config.id(),
        config.join().isEmpty() ? text(config.peers()) : "the cluster of " + config.join());
  }

  private static void moveGroupsAside(Path root) throws IOException {
    Path groups = root.resolve(GROUPS);
    if (Files.exists(groups)) {
      Path aside =
          IntStream.iterate(1, number -> number + 1)
              .mapToObj(number -> root.resolve("unused-" + GROUPS + "-" + number))
              .filter(path -> !Files.exists(path))
              .findFirst()
              .orElseThrow();
      Files.move(groups, aside);
    }
  }

  /** Moves the replicas from before a rebuild aside, and takes the new Raft tag. Idempotent. */
  public synchronized void beginRebuilt(String raftTag) throws IOException {
    if (!raftTag.equals(raftTag())) {
      moveGroupsAside(root);
      LocalFiles.createPrivateDirectory(root.resolve(GROUPS));
      LocalFiles.force(root);
      identity.remove(GROUPS_KNOWN); // the rebuilt coordinator may not know the newest groups
      adopt(raftTag, raftName());
      LocalFiles.force(root);
    }
  }

  private static void requireId(Path root, Properties identity, ServerId id) throws IOException {
    String owner = identity.getProperty(ID, "");
    if (!owner.equals(id.toString())) {
      throw new IOException(
          "%s belongs to server %s, not %s: pass --id %s, or the --data-dir of server %s"
              .formatted(root, owner, id, owner, id));
    }
  }

  private static String text(Map<ServerId, HostPort> peers) {
    Map<Integer, HostPort> sorted = new TreeMap<>();
    peers.forEach((id, address) -> sorted.put(id.value(), address));
    return sorted.entrySet().stream()
        .map(peer -> peer.getKey() + "=" + peer.getValue())
        .collect(Collectors.joining(","));
  }

  private void save() throws IOException {
    Path file = root.resolve(IDENTITY);
    Path next = root.resolve(IDENTITY + ".new");
    try {
      Files.deleteIfExists(next);
      StringWriter text = new StringWriter();
      identity.store(text, "Which server and cluster this directory belongs to");
      Files.writeString(
          Files.createFile(next, LocalFiles.OWNER_ONLY_FILE),
          IdentityChecksum.prependedTo(text.toString()));
    } catch (IOException e) {
      throw new IOException(
          "cannot write "
              + next
              + " ("
              + e.getMessage()
              + "): free up space there if the disk is full",
          e);
    }
    LocalFiles.force(next);
    Files.move(next, file, StandardCopyOption.ATOMIC_MOVE, StandardCopyOption.REPLACE_EXISTING);
  }

  public Path root() {
    return root;
  }

  public synchronized ServerId serverId() {
    return new ServerId(Integer.parseInt(identity.getProperty(ID)));
  }

  /** Returns the ids of the cluster's initial servers, or none if this server joined later. */
  public synchronized List<Integer> founders() {
    String peers = identity.getProperty(PEERS, "");
    return peers.isEmpty()
        ? List.of()
        : MetaServerConfig.parsePeers(peers).keySet().stream()
            .map(ServerId::value)
            .sorted()
            .toList();
  }

  /** Returns the cluster's UUID, which is empty until the server has joined. */
  public synchronized String clusterUuid() {
    return identity.getProperty(CLUSTER, "");
  }

  public synchronized void joined(String clusterUuid) throws IOException {
    identity.setProperty(CLUSTER, clusterUuid);
    save();
  }

  public synchronized AuthState key() throws IOException {
    return keyIn(identity, root);
  }

  /** Reads the key state without opening the directory. It is empty if there is none. */
  public static AuthState readKey(Path root) throws IOException {
    return keyIn(read(root), root);
  }

  private static AuthState keyIn(Properties identity, Path root) throws IOException {
    try {
      return AuthState.parseFrom(Base64.getDecoder().decode(identity.getProperty(KEY, "")));
    } catch (IOException | IllegalArgumentException e) {
      throw new IOException(
          "the line '%s' of %s is damaged: copy it from another metaserver of the cluster"
              .formatted(KEY, root.resolve(IDENTITY)),
          e);
    }
  }

  public synchronized void saveKey(AuthState key) throws IOException {
    identity.setProperty(KEY, Base64.getEncoder().encodeToString(key.toByteArray()));
    save();
    LocalFiles.force(root);
  }

  /** Returns whether this server has joined, or is about to join, an existing cluster. */
  public boolean isJoining() {
    return !uuid().isEmpty();
  }

  /**
   * Returns the directory's UUID if this server joins or has joined an existing cluster, otherwise
   * an empty string.
   */
  public synchronized String uuid() {
    return identity.getProperty(UUID_JOINING, "");
  }

  /** Returns the prefix of the cluster's Raft group names. */
  public synchronized String raftTag() {
    return identity.getProperty(RAFT_TAG);
  }

  /** Returns this server's name in Raft groups. */
  public synchronized HostPort raftName() {
    return HostPort.parse(identity.getProperty(RAFT_NAME));
  }

  /**
   * Stores the cluster's Raft tag and this server's Raft name, which a server with a new disk must
   * learn from another server.
   */
  public synchronized void adopt(String raftTag, HostPort raftName) throws IOException {
    identity.setProperty(RAFT_TAG, raftTag);
    identity.setProperty(RAFT_NAME, raftName.toString());
    save();
  }

  /** Returns the cluster's servers with their addresses and Raft names. */
  public synchronized List<ServerInfo> servers() {
    return servers(identity);
  }

  public synchronized void saveServers(Collection<ServerInfo> servers) throws IOException {
    Map<Object, Object> before = Map.copyOf(identity);
    identity.keySet().removeIf(key -> key.toString().startsWith(KNOWN));
    servers.forEach(server -> putServer(identity, server));
    if (!before.equals(identity)) {
      save();
    }
  }

  /** Records that a file system exists, which binds the directory to this server permanently. */
  public synchronized void markUsed() throws IOException {
    if (identity.remove(UNUSED) != null) {
      save();
    }
  }

  public Path group(RaftGroupId group) {
    return root.resolve(GROUPS).resolve(group.toString());
  }

  /**
   * Returns the directory of the shared Raft logs. It is beside the group directories so that they
   * are moved together.
   */
  public Path logs() {
    return root.resolve(GROUPS).resolve("log");
  }

  /** Returns the file with another server's last report, which a rebuild moves aside too. */
  public Path peerReport(int server) {
    return root.resolve(GROUPS).resolve("peer-" + server);
  }

  /** Whether it is certain that this server has never hosted the group. */
  public synchronized boolean isNew(RaftGroupId group) {
    String known = identity.getProperty(GROUPS_KNOWN);
    return known != null && group.value() > Integer.parseInt(known) && !has(group);
  }

  /**
   * Whether this directory has recorded that the group existed, and so may have had its replica.
   */
  public synchronized boolean mayHaveHosted(RaftGroupId group) {
    return identity.containsKey(LOST)
        || group.value() <= Integer.parseInt(identity.getProperty(GROUPS_KNOWN, "0"));
  }

  /** Returns the groups that are recorded to exist, but have no replica in this directory. */
  public synchronized List<RaftGroupId> absentGroups() {
    List<String> retired = List.of(identity.getProperty(GROUPS_RETIRED, "").split(",", -1));
    return IntStream.rangeClosed(0, Integer.parseInt(identity.getProperty(GROUPS_KNOWN, "-1")))
        .mapToObj(RaftGroupId::new)
        .filter(group -> !has(group) && !retired.contains(group.toString()))
        .toList();
  }

  /** Records all groups that have been split, whose replicas may then be deleted. */
  public synchronized void markRetired(List<RaftGroupId> groups) throws IOException {
    String retired = groups.stream().map(RaftGroupId::toString).collect(Collectors.joining(","));
    if (!retired.equals(identity.getProperty(GROUPS_RETIRED, ""))) {
      identity.setProperty(GROUPS_RETIRED, retired);
      save();
      LocalFiles.force(root);
    }
  }

  /** Records that this server hosts all of its assigned groups up to the given number. */
  public synchronized void markHostedUpTo(int last) throws IOException {
    String known = Integer.toString(last);
    boolean wasLost = identity.remove(LOST) != null;
    if (!known.equals(identity.setProperty(GROUPS_KNOWN, known)) || wasLost) {
      save();
    }
  }

  /**
   * Whether this server has hosted the group before. An empty directory does not count, because
   * empty replicas that vote can elect each other and replace the group's data with nothing.
   */
  public boolean has(RaftGroupId group) {
    String[] entries = group(group).toFile().list();
    return entries == null ? Files.exists(group(group)) : entries.length > 0;
  }

  /** Deletes the directory of a group that this server no longer hosts. */
  public void deleteGroup(RaftGroupId group) throws IOException {
    Path gone = root.resolve(GROUPS).resolve(group + DELETING_SUFFIX);
    Files.move(group(group), gone, StandardCopyOption.ATOMIC_MOVE);
    LocalFiles.deleteTree(gone);
  }

  /** Deletes the groups whose deletion or creation was interrupted by a process exit. */
  private static void finishDeletions(Path root) throws IOException {
    for (Path group : LocalFiles.list(root.resolve(GROUPS))) {
      if (group.toString().endsWith(DELETING_SUFFIX)
          || group.toString().endsWith(RaftHost.PARTIAL_SUFFIX)) {
        LocalFiles.deleteTree(group);
      }
    }
  }

  /** Groups that this server has hosted before. */
  public List<RaftGroupId> groups() throws IOException {
    return LocalFiles.list(root.resolve(GROUPS)).stream()
        .map(path -> path.getFileName().toString())
        .filter(name -> name.matches("\\d+"))
        .map(name -> new RaftGroupId(Integer.parseInt(name)))
        .filter(this::has)
        .toList();
  }

  @Override
  public void close() throws IOException {
    lockFile.close();
  }
}
