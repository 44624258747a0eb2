package io.curvefs.simulation.recovery;

import io.curvefs.admin.dump.SimulatedRecoverCommand;
import io.curvefs.runtime.simulation.SimulatedProcess;
import io.curvefs.simulation.Machine;
import io.curvefs.simulation.SplitChecker;
import java.io.IOException;
import java.time.Duration;
import org.jspecify.annotations.Nullable;

/**
 * A host on which an admin repeats {@code curvefs recover} until the cluster has the file system.
 */
final class RecoveryHost extends Machine {
  private static final Duration RETRY_DELAY = Duration.ofSeconds(5);

  private final Installation target;
  private final boolean force;

  /** The backup that the latest attempt has chosen. */
  private @Nullable String chosen;

  private String lastError = "";
  private boolean hasFinished;

  RecoveryHost(Installation target, boolean force) {
    super(target.cluster.simulation(), force ? "admin-with-force" : "admin");
    this.target = target;
    this.force = force;
  }

  @Override
  protected void boot(SimulatedProcess process) {
    hasFinished = false;
    try {
      if (!target.isOwner()) {
        SimulatedRecoverCommand.run(target.cluster, process, force, backup -> chosen = backup);
      }
      hasFinished = true;
    } catch (IOException e) {
      SplitChecker.requireNoWrongGroup(e);
      lastError = String.valueOf(e.getMessage());
      process.simulation().trace(() -> "recover fails: " + lastError);
      crash(RETRY_DELAY);
    }
  }

  boolean hasFinished() {
    return hasFinished;
  }

  String lastError() {
    return lastError;
  }

  @Nullable String chosenBackup() {
    return chosen;
  }
}
