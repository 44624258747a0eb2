package io.curvefs.metaserver.coordinator.membership;

import io.curvefs.id.RaftGroupId;
import io.curvefs.id.ServerId;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.balance.BalanceThresholds;
import io.curvefs.metaserver.balance.ClusterPlacementState;
import io.curvefs.metaserver.balance.GroupPlacement;
import io.curvefs.metaserver.coordinator.leader.Coordinator;
import io.curvefs.metaserver.coordinator.leader.Coordinator.LeaderTerm;
import io.curvefs.metaserver.coordinator.leader.JobStepRunner;
import io.curvefs.metaserver.coordinator.table.CoordinatorTables;
import io.curvefs.proto.AddPartitions;
import io.curvefs.proto.CoordinatorChange;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FormGroups;
import io.curvefs.proto.GroupInfo;
import io.curvefs.proto.OpenPartitions;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Expands a cluster that has gained metaservers or inodes: creates Raft groups, and a partition of
 * every file system in each group, so that new directories are placed there too. If interrupted,
 * the next leader resumes from the tables. Not thread-safe.
 *
 * <p>Groups are added while all have leaders, and the cluster has too few for its inodes, or more
 * than three settled servers and fewer than four groups per server. A new server is not settled at
 * once, because it may be a replacement. A balancing run creates the missing groups itself, after
 * its splits, which make some of them unnecessary.
 */
public record ClusterExpander(Coordinator coordinator, JobStepRunner steps) {
  private static final Logger log = LoggerFactory.getLogger(ClusterExpander.class);
  private static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(5);

  /** The average number of inodes at which groups are added. Tests lower it with the property. */
  static final long GROUP_INODES_MAX = Long.getLong("curvefs.group_inodes_max", 10_000_000);

  /** Creates some of the missing groups. */
  public void formGroups(LeaderTerm leaderTerm) throws IOException {
    CoordinatorTables tables = coordinator.tables();
    if (!mayGrow(leaderTerm, tables)
        || leaderTerm.balance().isRunning()
        || BalanceLimitsHandler.of(tables).getAutoSplit()) { // an automatic run follows
      return;
    }
    ClusterPlacementState picture = leaderTerm.reports().picture(tables, List.of());
    BalanceThresholds limits = BalanceStepExecutor.limits(tables);
    int last = tables.groups().stream().mapToInt(GroupInfo::getId).max().orElse(0);
    FormGroups.Builder form = FormGroups.newBuilder();
    for (List<ServerId> members : GroupPlacement.choose(picture, limits, GROUP_INODES_MAX)) {
      form.addGroups(
          GroupInfo.newBuilder()
              .setId(++last)
              .addAllServers(members.stream().map(ServerId::value).sorted().toList()));
    }
    if (form.getGroupsCount() > 0) {
      steps.propose(leaderTerm, CoordinatorChange.newBuilder().setFormGroups(form));
      log.info("created {} more Raft groups, up to group {}", form.getGroupsCount(), last);
    }
  }

  /** Returns the number of groups that are yet to be created, or to become ready. */
  static int pendingGroups(ClusterPlacementState picture, CoordinatorTables tables) {
    if (!isGrowthEnabled(tables)) {
      return 0;
    }
    BalanceThresholds limits = BalanceStepExecutor.limits(tables).withoutMinimumUptime();
    return startingGroups(picture, tables)
        + GroupPlacement.countMissing(picture, limits, GROUP_INODES_MAX);
  }

  /** Returns the number of groups that exist, but cannot take new directories yet. */
  static int startingGroups(ClusterPlacementState picture, CoordinatorTables tables) {
    if (!isGrowthEnabled(tables)) {
      return 0;
    }
    List<FileSystem> active =
        tables.fileSystems().stream()
            .filter(one -> one.getState() == FileSystem.State.ACTIVE)
            .toList();
    return (int)
        picture.groups().stream()
            .filter(group -> group.id().value() != 0 && !isReady(group, active))
            .count();
  }

  /** A group gets its partitions only after it has elected a leader. */
  private static boolean isReady(ClusterPlacementState.GroupView group, List<FileSystem> active) {
    return active.isEmpty()
        ? group.leader() != null
        : active.stream()
            .allMatch(one -> one.getPartitionGroupsList().contains(group.id().value()));
  }

  private static boolean mayGrow(LeaderTerm leaderTerm, CoordinatorTables tables) {
    boolean hasAllReports =
        leaderTerm.reports().haveAllReported(tables.servers())
            || leaderTerm
                    .reports()
                    .collectionTime()
                    .compareTo(BalanceThresholds.DEFAULT.silentAfter())
                >= 0;
    // A partition that is added to a group while it is split could end up in two groups.
    boolean isSplitting = leaderTerm.balance().hasSplitsAhead() || tables.runningSplit() != null;
    return hasAllReports && !isSplitting && isGrowthEnabled(tables);
  }

  static boolean isGrowthEnabled(CoordinatorTables tables) {
    return !tables.cluster().hasBalancingPaused();
  }

  /**
   * Adds partitions of a file system to groups that have none, or opens added partitions for new
   * directories.
   */
  public void spread(LeaderTerm leaderTerm, FileSystem fileSystem) throws IOException {
    if (!addPartitions(leaderTerm, fileSystem) && fileSystem.getOpenPartitions() != 0) {
      openPartitions(leaderTerm, fileSystem);
    }
  }

  private boolean addPartitions(LeaderTerm leaderTerm, FileSystem fileSystem) throws IOException {
    CoordinatorTables tables = coordinator.tables();
    Set<Integer> has = Set.copyOf(fileSystem.getPartitionGroupsList());
    List<Integer> missing =
        tables.groups().stream()
            .map(GroupInfo::getId)
            .filter(group -> !has.contains(group))
            .sorted()
            .toList();
    if (missing.isEmpty() || !mayGrow(leaderTerm, tables)) {
      return false;
    }
    Set<RaftGroupId> led =
        leaderTerm.reports().picture(tables, List.of()).groups().stream()
            .filter(group -> group.leader() != null)
            .map(ClusterPlacementState.GroupView::id)
            .collect(Collectors.toSet());
    int first = fileSystem.getPartitionGroupsCount();
    AddPartitions.Builder add =
        AddPartitions.newBuilder().setFileSystem(fileSystem.getId()).setFirst(first);
    for (int group : missing) {
      if (!led.contains(new RaftGroupId(group))) {
        break; // skip no group, so that a retry assigns each group the same partition number
      }
      steps.createPartition(
          group, fileSystem.getId(), first + add.getGroupsCount(), REQUEST_TIMEOUT);
      add.addGroups(group);
    }
    if (add.getGroupsCount() == 0) {
      return false;
    }
    steps.propose(leaderTerm, CoordinatorChange.newBuilder().setAddPartitions(add));
    log.info(
        "file system '{}' has partitions in {} more Raft groups",
        fileSystem.getName(),
        add.getGroupsCount());
    return true;
  }

  /**
   * Opens added partitions once all mounts and metaservers know of them. Requests for a partition
   * that they do not know would block.
   */
  private void openPartitions(LeaderTerm leaderTerm, FileSystem fileSystem) throws IOException {
    List<SessionId> sessions =
        coordinator.tables().sessionsOf(fileSystem.getId()).stream()
            .map(session -> new SessionId(session.getId()))
            .toList();
    long epoch = fileSystem.getPartitionsEpoch();
    if (leaderTerm.leases().allHaveRoutingEpoch(sessions, epoch)
        && leaderTerm.reports().allHaveRoutingEpoch(epoch)) {
      steps.propose(
          leaderTerm,
          CoordinatorChange.newBuilder()
              .setOpenPartitions(
                  OpenPartitions.newBuilder()
                      .setFileSystem(fileSystem.getId())
                      .setPartitions(fileSystem.getPartitionGroupsCount())));
      log.info("new directories of '{}' are now spread over all Raft groups", fileSystem.getName());
    }
  }
}
