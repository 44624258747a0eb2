package io.curvefs.metaserver.server;

import io.curvefs.metaserver.coordinator.membership.RaftPortProbe;
import io.curvefs.metaserver.node.DiskSpace;
import io.curvefs.metaserver.raft.JRaftHost;
import io.curvefs.metaserver.raft.RaftHost;
import io.curvefs.runtime.rpc.Network;
import io.curvefs.runtime.time.Scheduler;

/**
 * Everything outside a metaserver that its behaviour depends on, apart from the files in its data
 * directory. The simulation replaces all of it.
 */
public record ServerEnvironment(
    Scheduler scheduler,
    Network network,
    RaftHost.Factory raftHosts,
    ObjectStoreFactory objectStores,
    RaftPortProbe raftPorts,
    DiskSpace.Reader disk) {
  public static final ServerEnvironment SYSTEM =
      new ServerEnvironment(
          Scheduler.SYSTEM,
          Network.TCP,
          JRaftHost::open,
          ObjectStoreFactory.S3,
          RaftPortConnectivity::problem,
          DiskSpace::of);
}
