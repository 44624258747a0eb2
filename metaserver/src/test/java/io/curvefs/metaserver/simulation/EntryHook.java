package io.curvefs.metaserver.simulation;

import io.curvefs.id.RaftGroupId;
import io.curvefs.proto.LogEntry;
import io.curvefs.runtime.simulation.SimulatedProcess;

/** Observes the steps of each proposal on its leader, to inject a fault between two of them. */
@FunctionalInterface
public interface EntryHook {
  /** The steps of a proposal, in order. */
  enum Step {
    /** In the leader's log, and not committed. The next leader may still commit it. */
    APPENDED,
    /** Committed, and not applied on any replica. */
    COMMITTED,
    /** Applied on the leader, where the proposer does not have the outcome yet. */
    APPLIED,
    /** The proposer has the outcome, and its synchronous continuations have run. */
    ACKNOWLEDGED
  }

  /**
   * Runs in the leader. May kill, suspend or partition any process, or depose any leader. Must not
   * wait. Killing the leader does not return.
   */
  void after(Step step, RaftGroupId group, LogEntry entry, SimulatedProcess leader);
}
