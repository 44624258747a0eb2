package io.curvefs.metaserver.simulation;

import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.raft.RaftGroupMetrics;
import io.curvefs.metaserver.raft.RaftGroupReplica;
import io.curvefs.metaserver.raft.RaftHost;
import io.curvefs.metaserver.raft.ReplicaWatcher;
import io.curvefs.metaserver.store.LogEntryApplier;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.simulation.SimulatedProcess;
import io.curvefs.slice.FormatVersion;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.LongConsumer;

/**
 * The host of one simulated process. A replica's simulated disk lasts as long as its real
 * directory, which the server creates and deletes as usual.
 *
 * @param disks the disks of all replicas, by directory
 */
record SimulatedRaftHost(
    SimulatedRaft raft, SimulatedProcess process, Config config, Map<Path, ReplicaDisk> disks)
    implements RaftHost {
  @Override
  public <O> RaftGroupReplica<O> startGroup(
      RaftGroupId id,
      Path directory,
      List<HostPort> initialMembers,
      LogEntryApplier<O> applier,
      RaftGroupMetrics metrics,
      ReplicaWatcher watcher)
      throws IOException {
    SimulatedGroup group = raft.group(id, config.settings());
    Path state = directory.resolve("state");
    ReplicaDisk disk = disks.get(directory);
    if (disk == null || !Files.exists(state)) {
      Optional<RestoredGroup> restored = raft.firstRows(process, directory);
      if (restored.isPresent()) {
        group.initialize(restored.get().members(), restored.get().rows(), restored.get().term());
      } else {
        group.initialize(initialMembers, Checkpoint.EMPTY, 0);
      }
      disk = new ReplicaDisk(restored.map(RestoredGroup::rows).orElse(Checkpoint.EMPTY));
      disks.put(directory, disk);
      Files.createDirectories(state);
    }
    watcher.onOpened(0, disk.lastIndex);
    SimulatedReplica<O> replica =
        new SimulatedReplica<>(
            raft, group, config.name(), process, disk, applier, metrics, watcher);
    group.add(replica);
    return replica;
  }

  @Override
  public int formatVersion() {
    return FormatVersion.CURRENT; // every simulated server has this release
  }

  @Override
  public void recordFormat(int version) {}

  @Override
  public void limitSnapshotRate(long bytesPerSecond) {}

  @Override
  public void deleteLog(RaftGroupId group) {}

  @Override
  public void verifyLogs(LongConsumer onRead) {} // a simulated disk has no files

  @Override
  public long blockCacheBytes() {
    return 0;
  }

  @Override
  public void close() {}
}
