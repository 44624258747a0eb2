package io.curvefs.metaserver.membership;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.GroupSplits;
import io.curvefs.id.RaftGroupId;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.group.PartitionPlacement;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.GroupInfo;
import io.curvefs.proto.GroupLoad;
import io.curvefs.proto.ReplicaMove;
import io.curvefs.proto.ServerInfo;
import io.curvefs.proto.VolumeStorage;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.LeaderClient;
import io.curvefs.slice.SmallWritesStates;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** The cluster as the coordinator last described it. Thread-safe. */
public final class ClusterMap implements PartitionPlacement {

  /** Keeps an empty group from taking every new directory. */
  private static final double BASELINE_INODES = 1000;

  private final Supplier<List<HostPort>> coordinator;

  private volatile CoordinateReply latest = CoordinateReply.getDefaultInstance();
  private volatile Map<Integer, FileSystem> fileSystems = Map.of();
  private volatile HeldJournals journals = HeldJournals.of(CoordinateReply.getDefaultInstance());

  /**
   * Creates an empty map.
   *
   * @param coordinator supplies the coordinator's addresses
   */
  public ClusterMap(Supplier<List<HostPort>> coordinator) {
    this.coordinator = coordinator;
  }

  void update(CoordinateReply reply) {
    fileSystems = byId(reply.getFileSystemTableList().stream());
    journals = HeldJournals.of(reply);
    latest = reply;
  }

  HeldJournals journals() {
    return journals;
  }

  public List<HostPort> members(RaftGroupId group) {
    if (group.value() == 0 || splits().isRetired(group)) { // any server says that it is retired
      return coordinator.get();
    }
    return groups().stream()
        .filter(info -> info.getId() == group.value())
        .flatMap(info -> servers(info).stream())
        .map(LeaderClient::address)
        .toList();
  }

  /**
   * Returns all members of a group, or none unless all of them are known.
   *
   * @param founders the ids of the initial servers, which are the coordinator's members at first
   */
  public List<ServerInfo> allMembers(RaftGroupId group, List<Integer> founders) {
    List<Integer> ids =
        group.equals(RaftGroupId.COORDINATOR)
            ? (coordinators().isEmpty() ? founders : coordinators())
            : groups().stream()
                .filter(info -> info.getId() == group.value())
                .flatMap(info -> info.getServersList().stream())
                .toList();
    List<ServerInfo> known =
        servers().stream().filter(server -> ids.contains(server.getId())).toList();
    return known.size() == ids.size() ? known : List.of();
  }

  /** The members of a group that have registered. */
  List<ServerInfo> servers(GroupInfo group) {
    return servers().stream()
        .filter(server -> group.getServersList().contains(server.getId()))
        .toList();
  }

  /** Returns the epoch of this server's routing, or 0 if it has none yet. */
  long epoch() {
    return latest.getRouting().getEpoch();
  }

  List<GroupInfo> groups() {
    return latest.getRouting().getGroupsList();
  }

  /**
   * Returns the servers with a replica of the coordinator's group. Empty if they have never
   * changed.
   */
  List<Integer> coordinators() {
    return latest.getRouting().getCoordinatorsList();
  }

  public GroupSplits splits() {
    return new GroupSplits(latest.getRouting().getSplitsList());
  }

  List<ReplicaMove> moves() {
    return latest.getRouting().getMovesList();
  }

  public List<ServerInfo> servers() {
    return latest.getRouting().getServersList();
  }

  /** File systems that can be used, by id. */
  public Map<Integer, FileSystem> activeFileSystems() {
    return byId(
        fileSystems.values().stream()
            .filter(fileSystem -> fileSystem.getState() == FileSystem.State.ACTIVE));
  }

  /** Returns whether the file system's bucket still has the settings in the given row. */
  public boolean hasBucketOf(FileSystem row) {
    return fileSystems.getOrDefault(row.getId(), row).getObjectStore().equals(row.getObjectStore());
  }

  /** Keeps the order, in which background work visits the file systems. */
  private static Map<Integer, FileSystem> byId(Stream<FileSystem> fileSystems) {
    Map<Integer, FileSystem> byId = new LinkedHashMap<>();
    fileSystems.forEachOrdered(fileSystem -> byId.put(fileSystem.getId(), fileSystem));
    return Collections.unmodifiableMap(byId);
  }

  /** Returns a session that was live at the last heartbeat. */
  Optional<LiveSession> session(int id) {
    return LiveSession.find(id, latest);
  }

  boolean isLive(SessionId session) {
    return latest.getLiveSessionsList().contains(session.value());
  }

  /** Returns whether the file system has any session. */
  public boolean isInUse(int fileSystem) {
    return latest.getFileSystemsInUseList().contains(fileSystem);
  }

  /**
   * Returns {@code FileSystem.has_earlier_history}, or true if the file system is not known yet.
   */
  public boolean mayHaveEarlierHistory(int fileSystem) {
    FileSystem found = fileSystems.get(fileSystem);
    return found == null || found.getHasEarlierHistory();
  }

  @Override
  public FileSystem fileSystem(int id) throws ErrorCodeException {
    FileSystem fileSystem = fileSystems.get(id);
    if (fileSystem == null) {
      // Either it is new and not yet in our map, or it was deleted and the client will be notified.
      throw new ErrorCodeException(ErrorCode.BUSY, "file system " + id + " is not known here yet");
    }
    return fileSystem;
  }

  @Override
  public RaftGroupId groupOf(int fileSystem, int partition) throws ErrorCodeException {
    FileSystem found = fileSystem(fileSystem);
    // other servers learned of the partition before this one
    if (partition >= found.getPartitionGroupsCount()) {
      throw new ErrorCodeException(
          ErrorCode.BUSY, "partition " + partition + " is not known here yet");
    }
    return new RaftGroupId(found.getPartitionGroups(partition));
  }

  @Override
  public @Nullable VolumeStorage volumes(int fileSystem) throws ErrorCodeException {
    FileSystem found = fileSystem(fileSystem);
    return found.hasVolumeStorage() ? found.getVolumeStorage() : null;
  }

  @Override
  public int trashSeconds(int fileSystem) throws ErrorCodeException {
    return fileSystem(fileSystem).getTrashSeconds();
  }

  @Override
  public long smallWritesEpoch(int fileSystem, RaftGroupId group) {
    FileSystem found = fileSystems.getOrDefault(fileSystem, FileSystem.getDefaultInstance());
    // a group that got its first partition after the epoch ended has no fence
    return SmallWritesStates.isActive(found)
            && found.getPartitionGroupsList().contains(group.value())
        ? found.getSmallWrites().getEpoch()
        : 0;
  }

  @Override
  public int formatVersion() {
    return latest.getRouting().getFormatVersion();
  }

  /**
   * Returns whether a session may hold leases. May return a false positive because the map can be
   * stale; {@link #mayHaveLeases(CoordinateReply)} is more accurate.
   */
  public boolean mayHaveLeases(SessionId session) {
    return !latest.getSessionsWithoutLeasesList().contains(session.value());
  }

  /**
   * Returns the sessions that may hold leases from leaders whose terms had ended when the
   * coordinator was queried.
   */
  static Set<SessionId> mayHaveLeases(CoordinateReply reply) {

    Set<Integer> sessions = new HashSet<>(reply.getLiveSessionsList());
    reply.getSessionsWithoutLeasesList().forEach(sessions::remove);
    return sessions.stream().map(SessionId::new).collect(Collectors.toUnmodifiableSet());
  }

  @Override
  public int choosePartition(int fileSystem, double draw) throws ErrorCodeException {
    FileSystem found = fileSystem(fileSystem);
    List<Integer> all = found.getPartitionGroupsList();
    List<Integer> groups =
        found.getOpenPartitions() == 0 ? all : all.subList(0, found.getOpenPartitions());
    Map<Integer, Long> inodes =
        latest.getLoadsList().stream()
            .collect(Collectors.toMap(GroupLoad::getGroup, GroupLoad::getInodes, Math::max));
    Map<Integer, Integer> partitions = new HashMap<>();
    groups.forEach(group -> partitions.merge(group, 1, Integer::sum));
    double[] weights = new double[groups.size()];
    double sum = 0;
    for (int i = 0; i < weights.length; i++) {
      int group = groups.get(i);
      weights[i] =
          1
              / (BASELINE_INODES + inodes.getOrDefault(group, 0L))
              / partitions.getOrDefault(group, 1);
      sum += weights[i];
    }
    double point = draw * sum;
    for (int i = 0; i < weights.length; i++) {
      point -= weights[i];
      if (point < 0) {
        return i;
      }
    }
    return weights.length - 1;
  }
}
