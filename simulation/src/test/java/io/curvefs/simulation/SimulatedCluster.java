package io.curvefs.simulation;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.id.ServerId;
import io.curvefs.metaserver.coordinator.table.CoordinatorTables;
import io.curvefs.metaserver.node.ClusterKeyConfig;
import io.curvefs.metaserver.node.MetaServerConfig;
import io.curvefs.metaserver.raft.RaftSettings;
import io.curvefs.metaserver.session.LeasePeriods;
import io.curvefs.metaserver.simulation.SimulatedRaft;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.proto.GroupSplit;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.simulation.SimulatedNetwork;
import io.curvefs.runtime.simulation.Simulation;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/** Real metaservers with a simulated log. Several clusters can share a network and a bucket. */
public final class SimulatedCluster {
  private static final Path TMPFS = Path.of("/dev/shm");
  private static final String IDENTITY = "identity.properties";
  private static final long CACHE_BYTES = 1 << 20;

  /**
   * The shape of a new cluster.
   *
   * @param number distinguishes the addresses and names of the clusters of one simulation
   */
  public record Config(int number, int servers, int dataGroups, LeasePeriods periods) {}

  private final Simulation simulation;
  private final SimulatedNetwork network;
  private final SimulatedBucket bucket;
  private final SimulatedRaft raft;
  private final Config config;
  private final Path directory;
  private final List<SimulatedServer> servers = new ArrayList<>();

  /** Creates the machines of the initial servers, without starting them. */
  public SimulatedCluster(
      Simulation simulation, SimulatedNetwork network, SimulatedBucket bucket, Config config)
      throws IOException {
    this.simulation = simulation;
    this.network = network;
    this.bucket = bucket;
    this.config = config;
    raft = new SimulatedRaft(simulation, network);
    raft.addHook(new SplitChecker(this));
    directory = newTemporaryDirectory(simulation);
    Map<ServerId, HostPort> peers = new LinkedHashMap<>();
    for (int id = 1; id <= config.servers(); id++) {
      peers.put(new ServerId(id), address(id));
    }
    for (int id = 1; id <= config.servers(); id++) {
      add(id, peers, List.of());
    }
  }

  /** Returns a real directory that lasts until the simulation is closed. */
  public static Path newTemporaryDirectory(Simulation simulation) throws IOException {
    Path created =
        Files.isWritable(TMPFS)
            ? Files.createTempDirectory(TMPFS, "curvefs-simulation")
            : Files.createTempDirectory("curvefs-simulation");
    simulation.closeAtEnd(
        () -> {
          try (Stream<Path> paths = Files.walk(created)) {
            for (Path path : paths.sorted(Comparator.reverseOrder()).toList()) {
              Files.delete(path);
            }
          }
        });
    return created;
  }

  /** Copies of the disks of all servers, each of which has all groups. */
  public record Disks(List<String> identities, SimulatedRaft.Copy groups) {}

  public Disks copyDisks() throws IOException {
    List<String> identities = new ArrayList<>();
    for (SimulatedServer server : servers) {
      identities.add(Files.readString(server.config().dataDirectory().resolve(IDENTITY)));
    }
    return new Disks(identities, raft.copy());
  }

  /** Fills the disks of servers that have never run. */
  public void putBack(Disks copy) throws IOException {
    for (int i = 0; i < servers.size(); i++) {
      Path root = servers.get(i).config().dataDirectory();
      raft.putBack(copy.groups(), root);
      Files.writeString(root.resolve(IDENTITY), copy.identities().get(i));
    }
  }

  /** Creates a machine whose server joins the cluster when it is started. */
  public SimulatedServer addServer() {
    int id = servers.size() + 1;
    return add(id, Map.of(new ServerId(id), address(id)), addresses());
  }

  @CanIgnoreReturnValue
  private SimulatedServer add(int id, Map<ServerId, HostPort> peers, List<HostPort> join) {
    String name = "server" + config.number() + "." + id;
    MetaServerConfig settings =
        new MetaServerConfig(
            new ServerId(id),
            address(id),
            directory.resolve(name),
            peers,
            join,
            "",
            config.dataGroups(),
            CACHE_BYTES,
            CACHE_BYTES,
            RaftSettings.DEFAULT,
            ClusterKeyConfig.OPEN,
            config.periods());
    SimulatedServer server = new SimulatedServer(this, name, settings);
    servers.add(server);
    return server;
  }

  private HostPort address(int id) {
    return new HostPort("127.0." + config.number() + "." + id, 6700);
  }

  public List<HostPort> addresses() {
    return servers.stream().map(server -> server.config().listen()).toList();
  }

  public List<SimulatedServer> servers() {
    return Collections.unmodifiableList(servers);
  }

  /** Whether every server is ready and every group has a leader. */
  public boolean isReady() {
    return servers.stream().allMatch(SimulatedServer::isReady)
        && groups().stream().allMatch(group -> raft.leader(group).isPresent());
  }

  /**
   * Returns the coordinator and the data groups that have started. The children of a split replace
   * their parent when the coordinator commits it.
   */
  public List<RaftGroupId> groups() {
    List<RaftGroupId> groups = new ArrayList<>(raft.groups());
    if (groups.contains(RaftGroupId.COORDINATOR)) {
      for (GroupSplit split : tables().splits()) {
        groups.removeIf(
            group ->
                split.getDone()
                    ? group.value() == split.getParent()
                    : split.getChildrenList().contains(group.value()));
      }
    }
    return groups;
  }

  /** Returns the coordinator's newest applied tables, without any request. */
  public CoordinatorTables tables() {
    return new CoordinatorTables(rows(RaftGroupId.COORDINATOR));
  }

  public List<RaftGroupId> dataGroups() {
    return groups().stream().filter(group -> !group.equals(RaftGroupId.COORDINATOR)).toList();
  }

  /** Returns an immutable copy of a group's newest applied rows, without any request. */
  public RowView rows(RaftGroupId group) {
    return raft.rows(group);
  }

  /** Whether both the coordinator and the group of a file have ended a session. */
  public boolean hasSessionEnded(int session, InodeId file) {
    if (rows(RaftGroupId.COORDINATOR).get(RowKeys.liveSession(session)) != null) {
      return false;
    }
    int group = tables().fileSystem(Scenario.FILE_SYSTEM).getPartitionGroups(file.partition());
    return rows(new RaftGroupId(group)).get(RowKeys.session(session)) == null;
  }

  public LeasePeriods periods() {
    return config.periods();
  }

  public Simulation simulation() {
    return simulation;
  }

  public SimulatedNetwork network() {
    return network;
  }

  public SimulatedBucket bucket() {
    return bucket;
  }

  public SimulatedRaft raft() {
    return raft;
  }

  /** Returns whether any server has the directory of a group. */
  boolean hasDirectoryOf(RaftGroupId group) {
    return servers.stream()
        .map(server -> server.config().dataDirectory().resolve("groups/" + group))
        .anyMatch(Files::exists);
  }

  /** Returns whether any replica is marked as damaged, or has been repaired. */
  boolean hasDamageMarker() throws IOException {
    try (Stream<Path> paths = Files.walk(directory)) {
      return paths.anyMatch(
          path -> path.endsWith("damaged") && path.toString().contains("/groups/"));
    }
  }
}
