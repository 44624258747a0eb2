package io.curvefs.metaserver.simulation;

/** What one replica still has after its process is killed. */
final class ReplicaDisk {
  /** The rows at the last flush. Later entries are applied again after a restart. */
  Checkpoint flushed;

  /** The last index of the replica's log. */
  long lastIndex;

  ReplicaDisk(Checkpoint initial) {
    flushed = initial;
    lastIndex = initial.index();
  }
}
