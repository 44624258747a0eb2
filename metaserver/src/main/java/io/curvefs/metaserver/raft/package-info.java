/**
 * The replicated log, and its implementation with JRaft: proposals, applying entries, linearizable
 * reads and snapshots. Treats replicas only as functions of log entries.
 */
@NullMarked
package io.curvefs.metaserver.raft;

import org.jspecify.annotations.NullMarked;
