package io.curvefs.metaserver.integrity;

import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.node.DataDirectory;
import io.curvefs.metaserver.node.RaftNames;
import io.curvefs.metaserver.node.ServerMetrics;
import io.curvefs.metaserver.raft.RaftHost;
import io.curvefs.metaserver.raft.ReplicaWatcher;
import io.curvefs.proto.DurableState;
import io.curvefs.proto.DurableStates;
import io.curvefs.proto.GroupLoad;
import io.curvefs.proto.ReplicaIntegrity;
import io.curvefs.proto.ReplicaIntegrity.State;
import io.curvefs.proto.ServerInfo;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.Executor;
import java.util.function.LongConsumer;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** What this server knows about the soundness of all its replicas. Thread-safe. */
public final class ReplicaHealth {
  private final DataDirectory directory;
  private final RaftHost host;
  private final DamagedReplicas damaged;
  private final Scheduler scheduler;
  private final Executor checks;
  private final Map<Integer, Long> committed;
  private final long startedMillis;
  private final NavigableMap<Integer, WatchedReplica> running = new ConcurrentSkipListMap<>();

  /** The Raft names of the servers that have yet to say what they remember of this one, by id. */
  private final Map<Integer, HostPort> awaited = new ConcurrentHashMap<>();

  /** The most that any server remembers of each group's replica, from before this start. */
  private final Map<Integer, DurableState> reportedEarlier = new ConcurrentHashMap<>();

  /** The groups whose replicas have started empty since, so that no earlier report applies. */
  private final Set<Integer> replaced = ConcurrentHashMap.newKeySet();

  private volatile DamageListener listener = (replica, problem) -> {};

  /** When the last complete verification of the logs began. Only the checks' thread uses it. */
  private long logsVerifiedNanos;

  /**
   * @param checks runs one check at a time
   * @param others the replicas that the other servers reported when this one started
   */
  public ReplicaHealth(
      DataDirectory directory,
      RaftHost host,
      DamagedReplicas damaged,
      Scheduler scheduler,
      Executor checks,
      List<GroupLoad> others) {
    this.directory = directory;
    this.host = host;
    this.damaged = damaged;
    this.scheduler = scheduler;
    this.checks = checks;
    this.committed =
        others.stream()
            .collect(Collectors.toMap(GroupLoad::getGroup, GroupLoad::getAppliedIndex, Math::max));
    this.startedMillis = scheduler.millis();
    this.logsVerifiedNanos = scheduler.nanoTime();
  }

  /** Handles the reports of running replicas, as in {@link ReplicaWatcher}. It must not block. */
  @FunctionalInterface
  public interface DamageListener {
    void onDamage(WatchedReplica replica, String problem);

    default void onStoppedByDamage(WatchedReplica replica, String problem) {}
  }

  public void setDamageListener(DamageListener listener) {
    this.listener = listener;
  }

  public DamagedReplicas damaged() {
    return damaged;
  }

  /** Returns the watcher for a replica that is about to start. */
  public WatchedReplica watch(RaftGroupId group) {
    if (!directory.has(group)) {
      onEmptied(group);
    }

    WatchedReplica replica =
        new WatchedReplica(
            this,
            group,
            directory.group(group),
            !directory.has(group),
            damaged.contains(group),
            scheduler);
    running.put(group.value(), replica);
    return replica;
  }

  /** Records that a group's next replica is an empty one, which has lost nothing. */
  public void onEmptied(RaftGroupId group) {
    replaced.add(group.value());
  }

  /** Stops watching a replica that is about to be closed. */
  public void unwatch(RaftGroupId group) {
    WatchedReplica replica = running.get(group.value());
    if (replica != null) {
      replica.stop();
    }
  }

  /** Whether the last finished check has found that a replica differs from another one. */
  public boolean differs(int group) {
    WatchedReplica replica = running.get(group);
    return replica != null && replica.status().getDiffersMillis() != 0;
  }

  /** Whether a damaged replica is running, because it is the last copy of its group. */
  public boolean servesDamaged() {
    return damaged.groups().stream().anyMatch(group -> running.containsKey(group.value()));
  }

  /** Describes the running and the damaged replicas. */
  public List<ReplicaIntegrity> all() {
    List<ReplicaIntegrity> marked =
        damaged.all().stream()
            .map(one -> one.toBuilder().setServing(running.containsKey(one.getGroup())).build())
            .toList();
    return Stream.concat(
            running.values().stream()
                .map(WatchedReplica::status)
                .filter(
                    one -> marked.stream().noneMatch(other -> other.getGroup() == one.getGroup())),
            marked.stream())
        .toList();
  }

  public void registerMetrics(ServerMetrics metrics) {
    metrics.gauge("curvefs.replicas.damaged", () -> count(State.DAMAGED));
    metrics.gauge("curvefs.replicas.differing", this::countDiffering);
    metrics.gauge("curvefs.replicas.repaired", () -> damaged.repairs().size());
    metrics.gauge("curvefs.replicas.check.age.seconds", this::checkAgeSeconds);
  }

  /** Counts the replicas that differ, including those that are being checked again. */
  private long countDiffering() {
    return all().stream().filter(replica -> replica.getDiffersMillis() != 0).count();
  }

  public long count(State state) {
    return all().stream().filter(replica -> replica.getState() == state).count();
  }

  /**
   * Returns the age of the oldest last check. A replica without one counts from the server's start.
   */
  public long checkAgeSeconds() {
    long oldest =
        running.values().stream()
            .mapToLong(replica -> replica.status().getCheckedMillis())
            .map(millis -> millis == 0 ? startedMillis : millis)
            .reduce(scheduler.millis(), Math::min);
    return (scheduler.millis() - oldest) / 1000;
  }

  /** Returns the log index of a replica's running or last check. */
  long checkIndex(RaftGroupId group) {
    WatchedReplica replica = running.get(group.value());
    return replica == null ? 0 : replica.checkIndex();
  }

  Collection<WatchedReplica> running() {
    return running.values();
  }

  void remove(WatchedReplica replica) {
    running.remove(replica.group().value(), replica);
  }

  DamageListener listener() {
    return listener;
  }

  Executor checks() {
    return checks;
  }

  /** Keeps the existing replicas from voting with each server until {@link #compare} for it. */
  void awaitReportsOf(List<ServerInfo> servers) {
    servers.forEach(server -> awaited.put(server.getId(), RaftNames.of(server)));
  }

  boolean awaitsReports() {
    return !awaited.isEmpty();
  }

  boolean awaitsReportOf(HostPort member, RaftGroupId group) {
    return awaited.containsValue(member) && !replaced.contains(group.value());
  }

  /**
   * Stops the replicas that have started with less than this server once reported to another.
   *
   * @return false if a loss could not be recorded, so that the report must stay
   */
  boolean compare(int server, DurableStates report) {
    if (report.getRaftTag().equals(directory.raftTag())) {
      report
          .getReplicasList()
          .forEach(had -> reportedEarlier.merge(had.getGroup(), had, ReplicaHealth::later));
    }
    for (WatchedReplica replica : running.values()) {
      try {
        String loss = replica.markIfBehind();
        if (loss != null) {
          replica.onDamage(loss);
        }
      } catch (IOException e) {
        replica.onDamage(String.valueOf(e.getMessage()));
        return false;
      }
    }
    awaited.remove(server);
    return true;
  }

  private static DurableState later(DurableState one, DurableState other) {
    return one.toBuilder()
        .setTerm(Math.max(one.getTerm(), other.getTerm()))
        .setIndex(Math.max(one.getIndex(), other.getIndex()))
        .build();
  }

  DurableState reportedEarlier(RaftGroupId group) {
    return replaced.contains(group.value())
        ? DurableState.getDefaultInstance()
        : reportedEarlier.getOrDefault(group.value(), DurableState.getDefaultInstance());
  }

  List<DurableState> durableStates() {
    return running.values().stream().flatMap(replica -> replica.durableState().stream()).toList();
  }

  long committedElsewhere(RaftGroupId group) {
    return committed.getOrDefault(group.value(), 0L);
  }

  /** All groups share the logs, so the checks that were requested together verify them once. */
  void verifyLogsUnlessDoneSince(long nanos, LongConsumer onRead) throws IOException {
    if (logsVerifiedNanos - nanos <= 0) {
      long begun = scheduler.nanoTime();
      host.verifyLogs(onRead);
      logsVerifiedNanos = begun;
    }
  }
}
