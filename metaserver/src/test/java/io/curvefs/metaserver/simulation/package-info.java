/**
 * A simulated replicated log. It exchanges no Raft messages: each group has one committed log, and
 * the simulated network decides which replicas form a majority. Nothing here is thread-safe,
 * because the simulation runs one thread at a time.
 */
@NullMarked
package io.curvefs.metaserver.simulation;

import org.jspecify.annotations.NullMarked;
