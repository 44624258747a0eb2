package io.curvefs.simulation.pagecache;

import io.curvefs.simulation.SimulatedMount;
import io.curvefs.simulation.Workload;

/** A workload whose actors start programs on other hosts too. It runs on any {@link Testbed}. */
public interface ProgramWorkload extends Workload {
  /** Whether programs that other hosts' actors have started still use a mount. */
  boolean isUsing(SimulatedMount mount);
}
