/**
 * Issues and revokes tokens, and records rotations of the cluster key that signs them. Depends only
 * on the tables and the leader.
 */
@NullMarked
package io.curvefs.metaserver.coordinator.token;

import org.jspecify.annotations.NullMarked;
