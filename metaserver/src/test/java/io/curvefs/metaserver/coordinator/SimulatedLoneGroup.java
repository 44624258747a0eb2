package io.curvefs.metaserver.coordinator;

import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.coordinator.leader.Coordinator;
import io.curvefs.metaserver.coordinator.table.CoordinatorStateMachine;
import io.curvefs.metaserver.raft.RaftAddresses;
import io.curvefs.metaserver.raft.RaftHost;
import io.curvefs.metaserver.raft.RaftSettings;
import io.curvefs.metaserver.session.LeasePeriods;
import io.curvefs.metaserver.simulation.SimulatedRaft;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.simulation.SimulatedNetwork;
import io.curvefs.runtime.simulation.SimulatedProcess;
import io.curvefs.runtime.simulation.Simulation;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.function.LongSupplier;

/** The coordinator's Raft group on a simulated log, with one member. */
public final class SimulatedLoneGroup {
  private SimulatedLoneGroup() {}

  /** Starts a coordinator in the driver, and waits until it leads. */
  public static Coordinator start(Simulation simulation, Path directory, LongSupplier nanoTime)
      throws IOException {
    SimulatedProcess driver = simulation.driver();
    HostPort address = new HostPort(driver.name(), 1);
    RaftHost host =
        new SimulatedRaft(simulation, new SimulatedNetwork(simulation))
            .hosts(driver)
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
    Coordinator coordinator =
        new Coordinator(LeasePeriods.DEFAULT.session(), driver, driver, nanoTime);
    coordinator.attachReplica(
        host.startGroup(
            RaftGroupId.COORDINATOR,
            directory.resolve("0"),
            List.of(address),
            new CoordinatorStateMachine(),
            kind -> {},
            simulation::fail));
    while (coordinator.leaderTerm() == null) {
      driver.pause(Duration.ofMillis(10));
    }
    return coordinator;
  }
}
