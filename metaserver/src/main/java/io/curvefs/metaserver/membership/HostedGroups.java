package io.curvefs.metaserver.membership;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.id.RaftGroupId;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.coordinator.leader.Coordinator;
import io.curvefs.metaserver.coordinator.table.CoordinatorStateMachine;
import io.curvefs.metaserver.coordinator.table.CoordinatorTables;
import io.curvefs.metaserver.group.CommittedTransactions;
import io.curvefs.metaserver.group.ForegroundLoad;
import io.curvefs.metaserver.group.LeaderState;
import io.curvefs.metaserver.group.MetadataRaftGroup;
import io.curvefs.metaserver.group.RecentClones;
import io.curvefs.metaserver.history.GroupHistory;
import io.curvefs.metaserver.integrity.DamagedReplicas;
import io.curvefs.metaserver.integrity.ReplicaHealth;
import io.curvefs.metaserver.integrity.WatchedReplica;
import io.curvefs.metaserver.node.DataDirectory;
import io.curvefs.metaserver.node.ServerMetrics;
import io.curvefs.metaserver.raft.RaftGroupReplica;
import io.curvefs.metaserver.raft.RaftHost;
import io.curvefs.metaserver.raft.ReplicaRaftProgress;
import io.curvefs.metaserver.raft.ReplicaWatcher;
import io.curvefs.metaserver.session.LeasePeriods;
import io.curvefs.metaserver.state.ChildRows;
import io.curvefs.metaserver.state.DataGroupStateMachine;
import io.curvefs.metaserver.store.DamagedDataException;
import io.curvefs.metaserver.store.LogEntryApplier;
import io.curvefs.metaserver.store.ReplicaRowStore;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView.Row;
import io.curvefs.metaserver.store.SplitKeys;
import io.curvefs.proto.CoordinatorOutcome;
import io.curvefs.proto.GroupLoad;
import io.curvefs.proto.GroupSplit;
import io.curvefs.proto.Outcome;
import io.curvefs.proto.Partition;
import io.curvefs.proto.SealGroup;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.time.ClockJumpFilter;
import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.util.Collection;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.IntPredicate;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The groups that this server has a replica of. Thread-safe. */
public final class HostedGroups implements AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(HostedGroups.class);
  private static final int PARTITIONS_MAX = 100_000;

  private final Scheduler scheduler;
  private final ClockJumpFilter clockBounds;
  private final RaftHost host;
  private final DataDirectory directory;
  private final ServerMetrics metrics;
  private final Coordinator coordinator;
  private final LeasePeriods periods;
  private final Predicate<SessionId> mayHaveLeases;
  private final IntPredicate hasEarlierHistory;
  private final Map<RaftGroupId, MetadataRaftGroup> groups = new ConcurrentHashMap<>();
  private final Map<RaftGroupId, GroupHistory> histories = new ConcurrentHashMap<>();
  private final ForegroundLoad foreground;
  private final ReplicaHealth health;
  private volatile @Nullable RaftGroupReplica<CoordinatorOutcome> coordinatorGroup;
  private volatile Runnable leadershipListener = () -> {};

  /**
   * Creates an empty set of groups.
   *
   * @param mayHaveLeases see {@link ClusterMap#mayHaveLeases(SessionId)}
   */
  public HostedGroups(
      Scheduler scheduler,
      ClockJumpFilter clockBounds,
      RaftHost host,
      DataDirectory directory,
      ServerMetrics metrics,
      Coordinator coordinator,
      LeasePeriods periods,
      Predicate<SessionId> mayHaveLeases,
      IntPredicate hasEarlierHistory,
      ReplicaHealth health) {
    this.health = health;
    this.scheduler = scheduler;
    this.clockBounds = clockBounds;
    this.foreground = new ForegroundLoad(scheduler::nanoTime);
    this.host = host;
    this.directory = directory;
    this.metrics = metrics;
    this.coordinator = coordinator;
    this.periods = periods;
    this.mayHaveLeases = mayHaveLeases;
    this.hasEarlierHistory = hasEarlierHistory;
  }

  Scheduler scheduler() {
    return scheduler;
  }

  /** Runs the listener whenever this server may have become the leader of a data group. */
  void onLeadership(Runnable listener) {
    leadershipListener = listener;
  }

  @GuardedBy("this")
  private boolean closed;

  /** What {@link #ensure} was given for each replica, so that a restart can repeat it. */
  @GuardedBy("this")
  private final Map<RaftGroupId, List<HostPort>> firstMembers = new HashMap<>();

  /**
   * Starts a group, unless it is already running or may not start, or this server is shutting down.
   *
   * @param members the Raft addresses, used only if the group is new on this server; if empty, the
   *     replica waits to be added
   */
  public synchronized void ensure(RaftGroupId id, List<HostPort> members) throws IOException {
    if (closed || raft(id) != null) {
      return;
    }
    firstMembers.put(id, members);
    if (!health.damaged().mayStart(id)) {
      return;
    }
    WatchedReplica watcher = health.watch(id);
    try {
      watcher.onStarted(start(id, members, watcher));
    } catch (DamagedDataException e) {
      watcher.stop();
      health.damaged().add(id, String.valueOf(e.getMessage()));
    }
  }

  @GuardedBy("this")
  private RaftGroupReplica<?> start(RaftGroupId id, List<HostPort> members, ReplicaWatcher watcher)
      throws IOException {
    GroupHistory history =
        new GroupHistory(host::formatVersion, () -> scheduler.random().nextLong());
    histories.put(id, history);
    if (id.equals(RaftGroupId.COORDINATOR)) {
      RaftGroupReplica<CoordinatorOutcome> raft =
          host.startGroup(
              id,
              directory.group(id),
              members,
              history.recording(new CoordinatorStateMachine()),
              metrics.group(id),
              watcher);
      coordinatorGroup = raft;
      metrics.registerGroup(raft);
      coordinator.attachReplica(raft);
      return raft;
    }
    RecentClones clones = new RecentClones();
    LogEntryApplier<Outcome> replica = clones.recording(new DataGroupStateMachine());
    CommittedTransactions committed = new CommittedTransactions();
    LogEntryApplier<Outcome> applier =
        (entry, index, rows) -> {
          foreground.record(entry);
          committed.record(entry);
          return replica.apply(entry, index, rows);
        };
    RaftGroupReplica<Outcome> raft =
        host.startGroup(
            id,
            directory.group(id),
            members,
            history.recording(applier),
            metrics.group(id),
            watcher);
    MetadataRaftGroup group =
        new MetadataRaftGroup(
            raft,
            periods,
            mayHaveLeases,
            hasEarlierHistory,
            host::formatVersion, // known before the first heartbeat
            foreground,
            committed,
            clones,
            scheduler,
            clockBounds);
    groups.put(id, group);
    group.onLeadership(() -> leadershipListener.run());
    metrics.registerGroup(group, () -> load(group));
    log.info("group {} is hosted here", id);
    return raft;
  }

  /**
   * Records damage in a replica, and stops it unless it is the last copy of its group. Closing a
   * leader makes JRaft call an election at once.
   *
   * @throws IOException with the advice for the admin, if the server cannot continue
   */
  synchronized void onDamage(WatchedReplica replica, String problem) throws IOException {
    if (!replica.isStopped()) {
      try {
        health.damaged().mark(replica.group(), problem);
      } finally {
        stopIfOthersHaveCopy(replica.group());
      }
    }
  }

  /**
   * Like {@link #onDamage}, for a replica that can no longer apply entries. The last copy is
   * restarted once, because it then runs without the compactions that may have stopped its writes.
   */
  synchronized void onStoppedByDamage(WatchedReplica replica, String problem) throws IOException {
    onDamage(replica, problem);
    if (replica.isStopped()) {
      return;
    }
    if (replica.startedDamaged() || !health.damaged().mayStart(replica.group())) {
      throw health.damaged().lastCopyFailed(replica.group(), problem);
    }
    restart(replica.group());
  }

  @GuardedBy("this")
  private void restart(RaftGroupId id) throws IOException {
    stop(id);
    ensure(id, firstMembers.getOrDefault(id, List.of()));
  }

  synchronized void stopIfOthersHaveCopy(RaftGroupId id) {
    RaftGroupReplica<?> raft = raft(id);
    if (raft != null && !raft.isLastCopy()) {
      stop(id);
    }
  }

  /** Runs a replica again whose files have passed a verification after a read error. */
  synchronized void resume(RaftGroupId id) throws IOException {
    if (!closed && health.damaged().isUnreadable(id)) {
      health.damaged().onVerified(id);
      restart(id); // a last copy may be running, but without compactions
    }
  }

  /**
   * Replaces a damaged replica with an empty one, which its leader then fills.
   *
   * @param members see {@link #ensure}
   */
  synchronized void replaceDamaged(RaftGroupId id, List<HostPort> members) throws IOException {
    if (!closed && health.damaged().repairable().contains(id)) { // it may have been resumed
      health.damaged().setAside(id);
      health.onEmptied(id);
      host.deleteLog(id);
      ensure(id, members);
      health.damaged().onReplaced(id);
    }
  }

  /**
   * Creates and starts the children of a sealed group, unless this server has done so before.
   *
   * @param members the Raft addresses of the parent's members
   * @return false if this server has no replica that has applied the seal
   */
  synchronized boolean derive(RaftGroupId parentId, List<HostPort> members) throws IOException {
    MetadataRaftGroup parent = find(parentId);
    SealGroup seal =
        parent == null ? null : parent.rows().get(SplitKeys.seal(), SealGroup.parser());
    if (parent == null || seal == null) {
      return false;
    }
    boolean areRunning = true;
    for (int number : seal.getSplit().getChildrenList()) {
      RaftGroupId child = new RaftGroupId(number);
      if (!directory.has(child)) {
        parent
            .raft()
            .derive(directory.group(child), members, ChildRows.of(parent.rows(), seal, number));
      }
      ensure(child, members);
      areRunning &= find(child) != null;
    }
    return areRunning;
  }

  /**
   * Deletes the replicas of the groups that have been split, damaged ones too.
   *
   * @param isInUse whether a dump still reads the replica
   */
  public synchronized void retire(List<RaftGroupId> retired, Predicate<RaftGroupId> isInUse)
      throws IOException {
    directory.markRetired(retired);
    for (RaftGroupId id : retired) {
      if (!closed && directory.has(id) && !isInUse.test(id) && tryFlushSplit(id)) {
        stop(id);
        delete(id);
        health.damaged().forget(id);
        log.info("group {} has been split, and its replica was removed from this server", id);
      }
    }
  }

  /**
   * Returns false until this server's replica of the coordinator, if it has one, has applied a
   * split. A rebuild from that replica, even without its log, then never needs the parent.
   */
  private boolean tryFlushSplit(RaftGroupId parent) {
    RaftGroupReplica<CoordinatorOutcome> local = coordinatorGroup;
    if (local == null) {
      return true;
    }
    GroupSplit split = new CoordinatorTables(local.rows()).split(parent.value());
    if (split == null || !split.getDone()) {
      return false;
    }
    local.flushRows();
    return true;
  }

  DamagedReplicas damaged() {
    return health.damaged();
  }

  /** Stops this server's replica of a group, keeping its directory. */
  synchronized void stop(RaftGroupId id) {
    RaftGroupReplica<?> raft = raft(id);
    if (raft == null) {
      return;
    }
    histories.remove(id);
    health.unwatch(id);
    metrics.unregisterGroup(id);
    if (id.equals(RaftGroupId.COORDINATOR)) {
      coordinatorGroup = null;
    } else {
      groups.remove(id);
    }
    raft.close();
  }

  /** Deletes the directory and log of a stopped group. */
  synchronized void delete(RaftGroupId id) throws IOException {
    directory.deleteGroup(id);
    if (!closed) {
      host.deleteLog(id);
    }
  }

  public @Nullable MetadataRaftGroup find(RaftGroupId id) {
    return groups.get(id);
  }

  public @Nullable RaftGroupReplica<?> raft(RaftGroupId id) {
    if (id.equals(RaftGroupId.COORDINATOR)) {
      return coordinatorGroup;
    }
    MetadataRaftGroup group = groups.get(id);
    return group == null ? null : group.raft();
  }

  /** Returns the history of the replica that {@link #raft} returns. */
  public @Nullable GroupHistory history(RaftGroupId id) {
    return histories.get(id);
  }

  /** Returns all Raft replicas, including the coordinator's. */
  public List<RaftGroupReplica<?>> rafts() {
    return Stream.<RaftGroupReplica<?>>concat(
            Stream.ofNullable(coordinatorGroup),
            groups.values().stream().map(MetadataRaftGroup::raft))
        .toList();
  }

  public Collection<MetadataRaftGroup> all() {
    return groups.values();
  }

  /**
   * Returns the leader states that are waiting for sessions that may hold leases from earlier
   * leaders.
   */
  Set<LeaderState> awaitingLeaseRecovery() {
    return groups.values().stream()
        .map(MetadataRaftGroup::leadership)
        .filter(leadership -> leadership != null && !leadership.leases().isSettled())
        .collect(Collectors.toCollection(LinkedHashSet::new));
  }

  /** Groups whose log here is not empty. */
  public List<Integer> withEntries() {
    return groups.values().stream()
        .filter(group -> group.raft().position().lastIndex() > 0)
        .map(group -> group.id().value())
        .toList();
  }

  /** Returns each group's load according to this server's rows. */
  List<GroupLoad> loads() {
    return Stream.concat(
            Stream.ofNullable(coordinatorGroup).map(group -> replica(group).build()),
            groups.values().stream().map(HostedGroups::loadWithPartitions))
        .map(load -> load.toBuilder().setDiffers(health.differs(load.getGroup())).build())
        .toList();
  }

  private static GroupLoad loadWithPartitions(MetadataRaftGroup group) {
    GroupLoad load = load(group);
    return load.getLeader()
        ? load.toBuilder().addAllPartitions(group.partitionRequests().report(group.rows())).build()
        : load;
  }

  /** Returns a replica's position and size, without the counters from its rows. */
  public static GroupLoad.Builder replica(RaftGroupReplica<?> group) {
    ReplicaRaftProgress position = group.position();
    ReplicaRowStore.SizeStats figures = group.storeStats();
    long term = group.leaderTerm();
    // A follower reports its applied index, because it cannot lead with entries that are only
    // replicated.
    GroupLoad.Builder replica =
        GroupLoad.newBuilder()
            .setGroup(group.id().value())
            .setLastIndex(term < 0 ? position.appliedIndex() : position.lastIndex())
            .setAppliedIndex(position.appliedIndex())
            .setSnapshots(group.snapshotTraffic())
            .setDiskBytes(figures.fileBytes() + figures.memoryBytes());
    return term < 0 ? replica : replica.setLeader(true).setTerm(term);
  }

  private static GroupLoad load(MetadataRaftGroup group) {
    GroupLoad.Builder load = replica(group.raft()).setRequests(group.requests());
    LeaderState leadership = group.leadership();
    if (leadership == null) {
      return load.clearLeader().build();
    }
    for (Row row : group.rows().scan(RowKeys.partitions(), null, PARTITIONS_MAX)) {
      Partition partition = row.parse(Partition.parser());
      load.setInodes(load.getInodes() + partition.getInodes());
      load.setBytes(load.getBytes() + partition.getBytes());
    }
    return load.setLeader(true).build();
  }

  @Override
  public synchronized void close() {
    closed = true;
    rafts().forEach(raft -> health.unwatch(raft.id()));
    rafts().forEach(RaftGroupReplica::close);
    coordinatorGroup = null;
    groups.clear();
  }
}
