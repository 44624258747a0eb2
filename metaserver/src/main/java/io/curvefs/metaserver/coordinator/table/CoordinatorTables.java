package io.curvefs.metaserver.coordinator.table;

import com.google.protobuf.MessageLite;
import com.google.protobuf.Parser;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.store.SplitKeys;
import io.curvefs.proto.CacheCluster;
import io.curvefs.proto.Cluster;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.GroupInfo;
import io.curvefs.proto.GroupSplit;
import io.curvefs.proto.IssuedToken;
import io.curvefs.proto.KeyMaterial;
import io.curvefs.proto.ReplicaMove;
import io.curvefs.proto.Routing;
import io.curvefs.proto.ServerInfo;
import io.curvefs.proto.Session;
import io.curvefs.runtime.auth.ClusterKey;
import io.curvefs.runtime.rpc.ProtocolVersion;
import io.curvefs.runtime.rpc.UnnumberedPeers;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** Typed access to the coordinator's rows. Thread-safe if the underlying view is. */
public record CoordinatorTables(RowView view) {
  private static final int ROWS_MAX = 1_000_000;

  public boolean isFormed() {
    return view.get(RowKeys.cluster()) != null;
  }

  /**
   * Returns the cluster row.
   *
   * @throws IllegalStateException before the cluster is formed
   */
  public Cluster cluster() {
    Cluster cluster = view.get(RowKeys.cluster(), Cluster.parser());
    if (cluster == null) {
      throw new IllegalStateException("the cluster is still starting up");
    }
    return cluster;
  }

  public List<ServerInfo> servers() {
    return all(RowKeys.servers(), ServerInfo.parser());
  }

  public @Nullable ServerInfo server(int id) {
    return view.get(RowKeys.server(id), ServerInfo.parser());
  }

  /** Whether the id has ever belonged to a server, even one that never registered. */
  boolean wasMember(int server) {
    return server(server) != null
        || cluster().getRemovedServersList().contains(server)
        || groups().stream().anyMatch(group -> group.getServersList().contains(server));
  }

  /** Whether every member has reported this protocol or a later one. */
  public boolean haveAllReported(int protocol) {
    List<ServerInfo> servers = servers();
    List<Integer> registered = servers.stream().map(ServerInfo::getId).toList();
    return servers.stream().allMatch(server -> server.getProtocol() >= protocol)
        && registered.containsAll(coordinators())
        && groups().stream().allMatch(group -> registered.containsAll(group.getServersList()));
  }

  public List<GroupInfo> groups() {
    return all(RowKeys.groups(), GroupInfo.parser());
  }

  /** Returns the servers with a replica of the coordinator group. */
  public List<Integer> coordinators() {
    List<Integer> moved = isFormed() ? cluster().getCoordinatorsList() : List.of();
    return moved.isEmpty()
        ? groups().stream()
            .flatMap(group -> group.getServersList().stream())
            .distinct()
            .sorted()
            .toList()
        : moved;
  }

  /** Returns the servers with a replica of a group; empty if there is no such group. */
  public List<Integer> membersOf(int group) {
    if (group == 0) {
      return coordinators();
    }
    byte[] value = view.get(RowKeys.group(group));
    return value == null ? List.of() : RowView.parse(value, GroupInfo.parser()).getServersList();
  }

  /** Returns the groups, including the coordinator, that have a replica on a server. */
  public List<Integer> groupsOf(int server) {
    return Stream.concat(Stream.of(0), groups().stream().map(GroupInfo::getId))
        .filter(group -> membersOf(group).contains(server))
        .toList();
  }

  /** Returns the latest replica move of each group that has had one. */
  public List<ReplicaMove> moves() {
    return all(RowKeys.replicaMoves(), ReplicaMove.parser());
  }

  public List<ReplicaMove> runningMoves() {
    return moves().stream().filter(move -> move.getState() == ReplicaMove.State.RUNNING).toList();
  }

  public @Nullable ReplicaMove move(int group) {
    return view.get(RowKeys.replicaMove(group), ReplicaMove.parser());
  }

  /** Returns all splits that have begun, including the running one. */
  public List<GroupSplit> splits() {
    return all(SplitKeys.splits(), GroupSplit.parser());
  }

  public @Nullable GroupSplit split(int parent) {
    return view.get(SplitKeys.split(parent), GroupSplit.parser());
  }

  public @Nullable GroupSplit runningSplit() {
    return splits().stream().filter(split -> !split.getDone()).findAny().orElse(null);
  }

  public List<FileSystem> fileSystems() {
    return all(RowKeys.fileSystems(), FileSystem.parser());
  }

  public @Nullable FileSystem fileSystem(int id) {
    return view.get(RowKeys.fileSystem(id), FileSystem.parser());
  }

  public @Nullable FileSystem fileSystem(String name) {
    return fileSystems().stream()
        .filter(fileSystem -> fileSystem.getName().equals(name))
        .findFirst()
        .orElse(null);
  }

  public FileSystem requireFileSystem(String name) throws ErrorCodeException {
    FileSystem fileSystem = fileSystem(name);
    if (fileSystem == null) {
      throw noSuchFileSystem(name);
    }
    return fileSystem;
  }

  public ErrorCodeException noSuchFileSystem(String name) {
    List<String> names = fileSystems().stream().map(FileSystem::getName).toList();
    String known =
        names.isEmpty()
            ? "none exists yet; create one with 'curvefs fs create'"
            : "existing file systems: " + String.join(", ", names);
    return new ErrorCodeException(
        ErrorCode.NO_SUCH_FILE_SYSTEM, "no file system '" + name + "': " + known);
  }

  public List<Session> sessions() {
    return all(RowKeys.liveSessions(), Session.parser());
  }

  public List<Session> sessionsOf(int fileSystem) {
    return sessions().stream().filter(session -> session.getFileSystem() == fileSystem).toList();
  }

  public List<Session> endedSessions() {
    return all(RowKeys.endedSessions(), Session.parser());
  }

  public @Nullable Session session(int id) {
    return view.get(RowKeys.liveSession(id), Session.parser());
  }

  public List<IssuedToken> tokens() {
    return all(RowKeys.tokens(), IssuedToken.parser());
  }

  public @Nullable IssuedToken token(long id) {
    return view.get(RowKeys.token(id), IssuedToken.parser());
  }

  /** Returns the recorded cluster key, or null if no token has been listed yet. */
  public @Nullable ClusterKey clusterKey() {
    KeyMaterial key = view.get(RowKeys.clusterKey(), KeyMaterial.parser());
    return key == null ? null : new ClusterKey(key);
  }

  public boolean isLive(int session) {
    return view.get(RowKeys.liveSession(session)) != null;
  }

  public List<CacheCluster> cacheClusters() {
    return all(RowKeys.cacheClusters(), CacheCluster.parser());
  }

  public @Nullable CacheCluster cacheCluster(String name) {
    return view.get(RowKeys.cacheCluster(name), CacheCluster.parser());
  }

  /**
   * Names of the file systems that use a memcached cluster, at home or at a site, and are not being
   * deleted.
   */
  public List<String> usersOf(String cacheCluster) {
    return fileSystems().stream()
        .filter(
            fileSystem ->
                fileSystem.getCacheCluster().equals(cacheCluster)
                    || fileSystem.getSitesList().stream()
                        .anyMatch(site -> site.getCacheCluster().equals(cacheCluster)))
        .filter(fileSystem -> fileSystem.getState() != FileSystem.State.DELETING)
        .map(FileSystem::getName)
        .toList();
  }

  /** Returns the routing information that clients and servers need to locate each other. */
  public Routing.Builder routing() {
    Cluster cluster = cluster();
    return UnnumberedPeers.withFlags(Routing.newBuilder())
        .setProtocol(ProtocolVersion.CURRENT)
        .setClusterUuid(cluster.getUuid())
        .setEpoch(cluster.getRoutingEpoch())
        .addAllServers(servers())
        .addAllGroups(groups())
        .addAllCoordinators(cluster.getCoordinatorsList())
        .addAllMoves(runningMoves())
        .addAllSplits(splits().stream().filter(GroupSplit::getDone).toList())
        .setFormatVersion(cluster.getFormatVersion())
        .setFormatHold(cluster.getLimits().getFormatHold());
  }

  private <T extends MessageLite> List<T> all(byte[] prefix, Parser<T> parser) {
    return view.scan(prefix, null, ROWS_MAX).stream().map(row -> row.parse(parser)).toList();
  }
}
