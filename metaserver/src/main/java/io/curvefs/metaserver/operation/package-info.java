/**
 * Metadata operations, one per class, each with its checks and the effects that it plans. They read
 * rows through a view and do not depend on Raft or the network.
 */
@NullMarked
package io.curvefs.metaserver.operation;

import org.jspecify.annotations.NullMarked;
