package io.curvefs.client.meta.session;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.GroupSplits;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.Routing;
import io.curvefs.proto.ServerInfo;
import io.curvefs.proto.Target;
import io.curvefs.runtime.rpc.ClusterIdTag;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.LeaderClient;
import java.io.IOException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** The latest known mapping from inodes to Raft groups and from groups to servers. Thread-safe. */
final class MountRoutingTable {
  static final RaftGroupId COORDINATOR = new RaftGroupId(0);

  private final List<HostPort> seedServers;
  private final RoutingSource source = new RoutingSource(this::current, this::refresh);
  private volatile Routing routing = Routing.getDefaultInstance();
  private volatile RoutingRefresher refresher = () -> {};
  private volatile @Nullable SplitListener splitListener;

  /** Fetches the current routing and passes it to {@link #update}. */
  @FunctionalInterface
  interface RoutingRefresher {
    void refresh() throws ErrorCodeException;
  }

  /**
   * @param seedServers seed servers for finding the coordinator, initially and when all others are
   *     unavailable
   */
  MountRoutingTable(List<HostPort> seedServers) {
    this.seedServers = List.copyOf(seedServers);
  }

  /**
   * @param newRefresher called when an inode belongs to a partition that is not in the table
   */
  void setRefresher(RoutingRefresher newRefresher) {
    refresher = newRefresher;
  }

  void refresh() throws ErrorCodeException {
    refresher.refresh();
  }

  /** Notified of a routing that lists new splits. Neither method may block. */
  interface SplitListener {
    /** Called before any request can use the routing. */
    void beforeUse(GroupSplits splits);

    void afterUpdate(GroupSplits splits);
  }

  void setSplitListener(SplitListener listener) {
    splitListener = listener;
  }

  void update(Routing latest) {
    SplitListener listener = splitListener;
    if (listener == null || latest.getSplitsList().equals(routing.getSplitsList())) {
      routing = latest;
      return;
    }
    GroupSplits splits = new GroupSplits(latest.getSplitsList());
    listener.beforeUse(splits);
    routing = latest;
    listener.afterUpdate(splits);
  }

  GroupSplits splits() {
    return new GroupSplits(routing.getSplitsList());
  }

  /**
   * Whether a group is in the routing. A split removes its parent, and the restore of a backup from
   * before the split removes the children.
   */
  boolean has(RaftGroupId group) {
    return group.equals(COORDINATOR)
        || routing.getGroupsList().stream().anyMatch(info -> info.getId() == group.value());
  }

  RoutingSource source() {
    return source;
  }

  /** See {@link MetaClient#retryAfterSplit}. */
  <T, E extends IOException> T retryAfterSplit(RoutedCall<T, E> call) throws E, ErrorCodeException {
    return source.retryAfterSplit(call);
  }

  /**
   * Adds the tokens that fetched earlier routings to a new one, so that replacing the mount's token
   * does not interrupt reads from the import sources that those tokens registered.
   */
  Routing withFormerTokens(Routing latest) {
    FileSystem known = fileSystem();
    Set<Long> former = new TreeSet<>(known.getFormerCallerTokensList());
    former.add(known.getCallerToken());
    former.remove(latest.getFileSystem().getCallerToken());
    former.remove(0L);
    if (former.isEmpty()) {
      return latest;
    }
    return latest.toBuilder()
        .setFileSystem(latest.getFileSystem().toBuilder().addAllFormerCallerTokens(former))
        .build();
  }

  Routing current() {
    return routing;
  }

  long epoch() {
    return routing.getEpoch();
  }

  FileSystem fileSystem() {
    return routing.getFileSystem();
  }

  /** Returns the UUID of the file system's cluster. */
  String cluster() {
    return routing.getClusterUuid();
  }

  /** Returns the target for a request to a data group. A {@code session} of 0 means no session. */
  Target.Builder target(RaftGroupId group, int session) {
    return Target.newBuilder()
        .setGroup(group.value())
        .setFileSystem(fileSystem().getId())
        .setSession(session)
        .setCluster(ClusterIdTag.of(cluster()));
  }

  /** All data groups of the file system. */
  List<RaftGroupId> groups() {
    return routing.getFileSystem().getPartitionGroupsList().stream()
        .distinct()
        .map(RaftGroupId::new)
        .toList();
  }

  RaftGroupId groupOf(InodeId inode) throws ErrorCodeException {
    if (inode.partition() >= routing.getFileSystem().getPartitionGroupsCount()) {
      refresher.refresh();
    }
    RaftGroupId group = knownGroupOf(inode);
    if (group == null) {
      throw new ErrorCodeException(ErrorCode.ENOENT);
    }
    return group;
  }

  /** Returns the inode's group without refreshing the routing, or null if it is unknown. */
  @Nullable RaftGroupId knownGroupOf(InodeId inode) {
    FileSystem fileSystem = routing.getFileSystem();
    return inode.partition() < fileSystem.getPartitionGroupsCount()
        ? new RaftGroupId(fileSystem.getPartitionGroups(inode.partition()))
        : null;
  }

  List<HostPort> members(RaftGroupId group) {
    Routing current = routing;
    // Any server knows the coordinator's leader, and says that a group has been split.
    if (group.equals(COORDINATOR) || new GroupSplits(current.getSplitsList()).isRetired(group)) {
      return Stream.concat(
              current.getServersList().stream().map(LeaderClient::address), seedServers.stream())
          .distinct()
          .toList();
    }
    Map<Integer, ServerInfo> servers = new HashMap<>();
    current.getServersList().forEach(server -> servers.put(server.getId(), server));
    return current.getGroupsList().stream()
        .filter(info -> info.getId() == group.value())
        .flatMap(info -> info.getServersList().stream())
        .map(servers::get)
        .filter(Objects::nonNull)
        .map(LeaderClient::address)
        .toList();
  }

  @Override
  public String toString() {
    return String.join(",", members(COORDINATOR).stream().map(HostPort::toString).toList());
  }
}
