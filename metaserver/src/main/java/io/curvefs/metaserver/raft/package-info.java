/**
 * Hosts JRaft groups: proposals, applying entries, linearizable reads and snapshots. Treats
 * replicas only as functions of log entries.
 */
@NullMarked
package io.curvefs.metaserver.raft;

import org.jspecify.annotations.NullMarked;
