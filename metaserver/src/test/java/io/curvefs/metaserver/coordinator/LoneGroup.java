package io.curvefs.metaserver.coordinator;

import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.coordinator.leader.Coordinator;
import io.curvefs.metaserver.coordinator.table.CoordinatorStateMachine;
import io.curvefs.metaserver.raft.RaftGroupReplica;
import io.curvefs.metaserver.raft.RaftHost;
import io.curvefs.metaserver.raft.RaftSettings;
import io.curvefs.metaserver.store.SharedRocksDbMemory;
import io.curvefs.metaserver.testing.RaftHosts;
import io.curvefs.proto.CoordinatorOutcome;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.testing.FreePorts;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;

/** The coordinator's raft group on a real log, with one member, which soon leads. */
public final class LoneGroup implements AutoCloseable {
  private static final RaftSettings SETTINGS = new RaftSettings(200, 3600, 0, 5_000);

  private final SharedRocksDbMemory resources = new SharedRocksDbMemory(16 << 20, 16 << 20);
  private final RaftHost host;
  private final RaftGroupReplica<CoordinatorOutcome> raft;

  public LoneGroup(Path directory, Coordinator coordinator) throws IOException {
    HostPort address = new HostPort("127.0.0.1", FreePorts.one());
    host =
        RaftHosts.start(
            address, "test", directory.resolve("logs"), resources, SETTINGS, message -> {});
    raft =
        host.startGroup(
            new RaftGroupId(0),
            directory,
            List.of(address),
            new CoordinatorStateMachine(),
            kind -> {},
            problem -> {});
    coordinator.attachReplica(raft);
  }

  @Override
  public void close() {
    raft.close();
    host.close();
    resources.close();
  }
}
