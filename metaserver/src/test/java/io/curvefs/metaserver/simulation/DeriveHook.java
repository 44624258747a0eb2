package io.curvefs.metaserver.simulation;

import io.curvefs.runtime.simulation.SimulatedProcess;
import java.io.IOException;

/** Observes each server while it creates the children of a split, to inject a fault. */
@FunctionalInterface
public interface DeriveHook {
  /**
   * Runs in the server, before and after each child. May do what an {@link EntryHook} may.
   *
   * @throws IOException to fail the step, as a full disk does
   */
  void during(SimulatedProcess server) throws IOException;
}
