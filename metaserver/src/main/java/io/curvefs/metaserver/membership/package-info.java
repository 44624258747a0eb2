/**
 * Manages the membership of this server in the cluster and its Raft groups: joining, heartbeats,
 * replica moves and leadership transfer.
 */
@NullMarked
package io.curvefs.metaserver.membership;

import org.jspecify.annotations.NullMarked;
