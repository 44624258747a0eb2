package io.curvefs.metaserver.simulation;

/** The rows after all entries up to a log index. */
record Checkpoint(long index, ImmutableRows rows) {
  static final Checkpoint EMPTY = new Checkpoint(0, ImmutableRows.EMPTY);
}
