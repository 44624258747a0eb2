/**
 * Decides which metaservers belong to the cluster and which Raft replicas they host: joining,
 * draining, replica moves, balancing and growth. Knows nothing of buckets, backups or sessions.
 */
@NullMarked
package io.curvefs.metaserver.coordinator.membership;

import org.jspecify.annotations.NullMarked;
