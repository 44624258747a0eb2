package io.curvefs.metaserver.rebuild;

import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.backup.DataDirectoryRestorer;
import io.curvefs.metaserver.coordinator.table.CoordinatorStateMachine;
import io.curvefs.metaserver.coordinator.table.CoordinatorTables;
import io.curvefs.metaserver.coordinator.table.GroupSplitApplier;
import io.curvefs.metaserver.node.DataDirectory;
import io.curvefs.metaserver.node.RaftTags;
import io.curvefs.metaserver.raft.StoppedReplicas;
import io.curvefs.metaserver.rebuild.RebuildReport.FileSystemRepairs;
import io.curvefs.metaserver.rebuild.RebuildReport.GroupSource;
import io.curvefs.metaserver.rebuild.RebuildReport.Salvage;
import io.curvefs.metaserver.store.DamagedDataException;
import io.curvefs.metaserver.store.LogEntryApplier;
import io.curvefs.metaserver.store.ReplicaRowStore;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.SalvageKeys;
import io.curvefs.metaserver.store.SharedRocksDbMemory;
import io.curvefs.metaserver.store.SplitKeys;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.Cluster;
import io.curvefs.proto.CoordinatorOutcome;
import io.curvefs.proto.GroupInfo;
import io.curvefs.proto.GroupSplit;
import io.curvefs.proto.ServerInfo;
import io.curvefs.runtime.io.LocalFiles;
import io.curvefs.runtime.time.WallClock;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.LongConsumer;
import org.jspecify.annotations.Nullable;

/**
 * Rebuilds all Raft groups on one surviving metaserver, as their only member.
 *
 * <p>The result is a restored directory: the most recent surviving replica of each group, made
 * consistent by {@link GroupReconciler}, and then treated like the rows of a backup. It has a new
 * Raft tag, so no replica from before the rebuild takes part in it. The survivors keep their state
 * until {@link #commit}. Not thread-safe.
 */
public final class ClusterRebuild implements AutoCloseable {
  private static final String STAGING = "rebuilding";
  private static final String SCRATCH = "scratch";
  private static final String LOSSES = "losses";
  private static final long MEMORY_BYTES = 128L << 20;

  private final DataDirectory target;
  private final WallClock clock;
  private final Path staging;
  private final List<StoppedReplicas> logs = new ArrayList<>();
  private final Map<Integer, List<Source>> sources = new HashMap<>();
  private final Set<String> damage = new LinkedHashSet<>();
  private final Map<Integer, ReplicaRowStore> stores = new TreeMap<>();
  private final SharedRocksDbMemory memory = new SharedRocksDbMemory(MEMORY_BYTES, MEMORY_BYTES);

  private @Nullable Salvage salvage;

  private record Source(int server, StoppedReplicas.Replica replica, long term) {
    /** Compares logs as a Raft election does. */
    static final Comparator<Source> LATEST_FIRST =
        Comparator.comparingLong(Source::term)
            .thenComparingLong(source -> source.replica.lastIndex())
            .reversed();
  }

  /** Creates a rebuild into a directory, which the caller keeps open. */
  public ClusterRebuild(DataDirectory target, WallClock clock) {
    this.target = target;
    this.clock = clock;
    this.staging = target.root().resolve(STAGING);
  }

  /**
   * Builds the new state beside the old one. Call once.
   *
   * @param others the directories of further survivors
   * @param progress receives a number of rows that have been checked
   * @throws IOException with a one-line message that names the problem and the fix
   */
  public RebuildReport prepare(List<DataDirectory> others, LongConsumer progress)
      throws IOException {
    if (DataDirectoryRestorer.isRestored(target.root())) {
      throw new IOException(target.root() + " is already rebuilt or restored: start its server");
    }
    addSources(target);
    for (DataDirectory other : others) {
      addSources(other);
    }
    LocalFiles.deleteTree(staging);
    LocalFiles.createPrivateDirectory(staging);
    List<GroupSource> used = new ArrayList<>();
    requireSources(List.of(0));
    CoordinatorStateMachine machine = new CoordinatorStateMachine();
    // A coordinator that has lost rows is refused, so its log need not be applied.
    used.add(
        copy(
            0,
            (entry, index, rows) ->
                rows.get(SalvageKeys.marker()) == null
                    ? machine.apply(entry, index, rows)
                    : CoordinatorOutcome.getDefaultInstance()));
    ReplicaRowStore coordinator = store(0);
    settleSplit(coordinator);
    List<Integer> ids = new ArrayList<>();
    coordinator.forEachRow(RowKeys.groups(), row -> ids.add(RowKeys.numberOf(row.key())));
    requireSources(ids);
    Map<Integer, RebuiltGroup> groups = new TreeMap<>();
    for (int id : ids) {
      used.add(copy(id, new SalvageReplay()));
      RebuiltGroup group = new RebuiltGroup(id, store(id), store(id)::write, clock);
      group.change(rows -> rows.delete(SplitKeys.seal()));
      groups.put(id, group);
    }
    DataDirectoryRestorer.markVolumesRestored(stores, /* mayHaveRun= */ true);

    WriteSet changes = new WriteSet(coordinator);
    GroupReconciler reconciler = new GroupReconciler(changes, groups, clock);
    List<String> behindBackups = reconciler.yieldToLaterBackups();
    reconciler.finishTransactionsAndSkipIds();
    List<Integer> salvaged =
        groups.values().stream().filter(RebuiltGroup::isSalvaged).map(RebuiltGroup::id).toList();
    int dropped;
    List<FileSystemRepairs> repairs;
    try (ReplicaRowStore store =
            ReplicaRowStore.open(staging.resolve(SCRATCH), memory, damage -> {});
        LossList losses = salvaged.isEmpty() ? null : new LossList(staging.resolve(LOSSES))) {
      ScratchRows scratch = new ScratchRows(store, store::write);
      reconciler.repairSalvaged(scratch);
      reconciler.skipInodeNumbers(used);
      dropped = reconciler.dropUnknownFileSystems();
      repairs = reconciler.repairFileSystems(scratch, progress, losses);
      if (losses != null) {
        salvage =
            losses.summary(
                salvaged, target.root().resolve("lost-files-" + clock.now().getSeconds()));
      }
    }
    groups.values().forEach(group -> group.deleteAll(SalvageKeys.marker()));
    LocalFiles.deleteTree(staging.resolve(SCRATCH));
    coordinator.write(changes);

    Map<Integer, ServerInfo> servers = new TreeMap<>();
    target.servers().forEach(server -> servers.put(server.getId(), server));
    coordinator.forEachRow(
        RowKeys.servers(),
        row -> servers.put(RowKeys.numberOf(row.key()), row.parse(ServerInfo.parser())));
    List<Integer> rejoining =
        target.founders().stream().filter(id -> id != self() && servers.containsKey(id)).toList();
    List<Integer> removed =
        servers.keySet().stream().filter(id -> id != self() && !rejoining.contains(id)).toList();
    List<Integer> removedEarlier = cluster().getRemovedServersList();
    DataDirectoryRestorer.restoreInPlace(stores, clock);
    servers.keySet().removeAll(removed);
    setMembers(servers, removedEarlier, removed);
    stores.values().forEach(ReplicaRowStore::flush);
    return new RebuildReport(
        used, repairs, behindBackups, dropped, rejoining, removed, List.copyOf(damage), salvage);
  }

  /**
   * Commits an unfinished split if its children survive, because they may have served already.
   * Otherwise the parent continues.
   */
  private void settleSplit(ReplicaRowStore coordinator) {
    GroupSplit split = new CoordinatorTables(coordinator).runningSplit();
    if (split == null) {
      return;
    }
    WriteSet changes = new WriteSet(coordinator);
    if (sources.keySet().containsAll(split.getChildrenList())) {
      var unused =
          GroupSplitApplier.commit(split.getParent(), new CoordinatorTables(changes), changes);
    } else {
      changes.delete(SplitKeys.split(split.getParent()));
    }
    coordinator.write(changes);
  }

  private int self() {
    return target.serverId().value();
  }

  private ReplicaRowStore store(int group) {
    return Objects.requireNonNull(stores.get(group));
  }

  private Cluster cluster() {
    return Objects.requireNonNull(store(0).get(RowKeys.cluster(), Cluster.parser()));
  }

  private void addSources(DataDirectory directory) throws IOException {
    if (!directory.clusterUuid().equals(target.clusterUuid())
        || !directory.raftTag().equals(target.raftTag())) {
      throw new IOException(
          "%s and %s belong to different clusters, or one is from before an earlier rebuild"
              .formatted(directory.root(), target.root()));
    }
    StoppedReplicas replicas = StoppedReplicas.open(directory.logs(), damage::add);
    logs.add(replicas);
    for (RaftGroupId group : directory.groups()) {
      StoppedReplicas.Replica replica = replicas.replica(group, directory.group(group));
      if (replica.hasEntries()) {
        sources
            .computeIfAbsent(group.value(), id -> new ArrayList<>())
            .add(new Source(directory.serverId().value(), replica, replica.lastTerm()));
      }
    }
  }

  private void requireSources(List<Integer> groups) throws IOException {
    List<Integer> missing = groups.stream().filter(id -> !sources.containsKey(id)).toList();
    if (!missing.isEmpty()) {
      throw new IOException(
          ("no replica of Raft groups %s was found: add the data directories of the other"
                  + " surviving metaservers with --from. If there are none, use 'curvefs recover'"
                  + " or 'curvefs restore'")
              .formatted(missing));
    }
  }

  private GroupSource copy(int group, LogEntryApplier<?> applier) throws IOException {
    List<Source> candidates = new ArrayList<>(Objects.requireNonNull(sources.get(group)));
    candidates.sort(Source.LATEST_FIRST);
    Path path = staging.resolve(Integer.toString(group));
    GroupSource best =
        copyLatest(
            group, candidates, path, (replica, next) -> replica.copyTo(next, applier, memory));
    if (best == null) {
      best =
          copyLatest(
              group, candidates, path, (replica, next) -> replica.salvageTo(next, applier, memory));
    }
    if (best != null) {
      ReplicaRowStore rows = ReplicaRowStore.open(path, memory, problem -> {});
      stores.put(group, rows);
      // A part of the coordinator's rows would drop file systems, and accept revoked tokens.
      if (group != RaftGroupId.COORDINATOR.value() || rows.get(SalvageKeys.marker()) == null) {
        return best;
      }
    }
    throw new IOException(
        ("group %d is too damaged to be rebuilt (%s): add the data directories of other metaservers"
                + " with --from, or return to a backup with 'curvefs recover' or 'curvefs restore'")
            .formatted(group, String.join("; ", damage)));
  }

  private interface Copier {
    ReplicaRowStore copy(StoppedReplicas.Replica replica, Path target) throws IOException;
  }

  /**
   * Leaves the most recent copy of the candidates in a directory. Returns null if there is none.
   */
  private @Nullable GroupSource copyLatest(
      int group, List<Source> candidates, Path path, Copier copier) throws IOException {
    GroupSource best = null;
    StoppedReplicas.LogPosition reached = new StoppedReplicas.LogPosition(0, 0);
    for (Source source : candidates) {
      // A damaged log ends before its last index, and another replica may then have more.
      if (best != null
          && !new StoppedReplicas.LogPosition(source.term, source.replica.lastIndex())
              .isAfter(reached)) {
        break;
      }
      Path next = path.resolveSibling(group + ".next");
      try (ReplicaRowStore rows = copier.copy(source.replica, next)) {
        StoppedReplicas.LogPosition end = source.replica.endOf(rows);
        if (end.isAfter(reached)) {
          reached = end;
          best = new GroupSource(group, source.server, source.replica.lastChange(rows));
          LocalFiles.deleteTree(path);
          rows.checkpoint(path);
        }
      } catch (DamagedDataException e) {
        damage.add(String.valueOf(e.getMessage()));
      }
      LocalFiles.deleteTree(next);
    }
    return best;
  }

  /** Makes this server the only member of every group. The balancer adds the others. */
  private void setMembers(
      Map<Integer, ServerInfo> servers, List<Integer> removedEarlier, List<Integer> removed) {
    WriteSet changes = new WriteSet(store(0));
    servers.forEach((id, server) -> changes.put(RowKeys.server(id), server.toBuilder()));
    changes.forEachRow(
        RowKeys.groups(),
        row ->
            changes.put(
                row.key(),
                row.parse(GroupInfo.parser()).toBuilder().clearServers().addServers(self())));
    changes.put(
        RowKeys.cluster(),
        cluster().toBuilder()
            .addCoordinators(self())
            .addAllRemovedServers(removedEarlier)
            .addAllRemovedServers(removed)
            .clearBalancingPaused());
    store(0).write(changes);
  }

  /** Atomically makes the prepared state the one from which the server starts next. */
  public void commit() throws IOException {
    closeStores();
    if (salvage != null) {
      LocalFiles.publish(staging.resolve(LOSSES), salvage.list());
    }
    DataDirectoryRestorer.publishRebuilt(
        staging,
        target.root(),
        target.clusterUuid(),
        sources.values().stream().flatMap(List::stream).mapToLong(Source::term).max().orElseThrow(),
        RaftTags.afterRebuild(target.raftTag(), clock.now().getSeconds()));
  }

  private void closeStores() {
    stores.values().forEach(ReplicaRowStore::close);
    stores.clear();
  }

  /** Discards the prepared state unless it was committed. */
  @Override
  public void close() throws IOException {
    closeStores();
    logs.forEach(StoppedReplicas::close);
    memory.close();
    LocalFiles.deleteTree(staging);
  }
}
