package io.curvefs.metaserver.coordinator;

import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.coordinator.leader.Coordinator;
import io.curvefs.metaserver.coordinator.table.CoordinatorStateMachine;
import io.curvefs.metaserver.session.LeasePeriods;
import io.curvefs.metaserver.simulation.LoneReplica;
import io.curvefs.runtime.simulation.SimulatedProcess;
import io.curvefs.runtime.simulation.Simulation;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.function.LongSupplier;

/** The coordinator's Raft group on a simulated log, with one member. */
public final class SimulatedLoneGroup {
  private SimulatedLoneGroup() {}

  /** Starts a coordinator in the driver, and waits until it leads. */
  public static Coordinator start(Simulation simulation, Path directory, LongSupplier nanoTime)
      throws IOException {
    SimulatedProcess driver = simulation.driver();
    Coordinator coordinator =
        new Coordinator(LeasePeriods.DEFAULT.session(), driver, driver, nanoTime);
    coordinator.attachReplica(
        LoneReplica.start(
            simulation, RaftGroupId.COORDINATOR, directory, new CoordinatorStateMachine()));
    while (coordinator.leaderTerm() == null) {
      driver.pause(Duration.ofMillis(10));
    }
    return coordinator;
  }
}
