package io.curvefs.metaserver.simulation;

import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.raft.RaftAddresses;
import io.curvefs.metaserver.raft.RaftGroupReplica;
import io.curvefs.metaserver.raft.RaftHost;
import io.curvefs.metaserver.raft.RaftSettings;
import io.curvefs.metaserver.store.LogEntryApplier;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.simulation.SimulatedNetwork;
import io.curvefs.runtime.simulation.Simulation;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;

/** The only member of a Raft group, in the driver of a simulation. It soon leads. */
public final class LoneReplica {
  private LoneReplica() {}

  public static <O> RaftGroupReplica<O> start(
      Simulation simulation, RaftGroupId id, Path directory, LogEntryApplier<O> applier)
      throws IOException {
    HostPort address = new HostPort(simulation.driver().name(), 1);
    RaftHost host =
        new SimulatedRaft(simulation, new SimulatedNetwork(simulation))
            .hosts(simulation.driver())
            .open(
                new RaftHost.Config(
                    address,
                    address,
                    new RaftAddresses(),
                    null,
                    "test",
                    directory.resolve("logs"),
                    1 << 20,
                    1 << 20,
                    RaftSettings.DEFAULT,
                    simulation::fail));
    return host.startGroup(
        id, directory.resolve("group"), List.of(address), applier, kind -> {}, simulation::fail);
  }
}
