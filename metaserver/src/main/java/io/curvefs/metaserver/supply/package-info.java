/**
 * Acquires block groups for a Raft group and returns them to the coordinator, which is accessed
 * through one interface. Does not depend on client requests.
 */
@NullMarked
package io.curvefs.metaserver.supply;

import org.jspecify.annotations.NullMarked;
