/**
 * Raft group 0, the coordinator. This package authorizes its requests and dispatches them to the
 * subpackages, none of which depends on it.
 */
@NullMarked
package io.curvefs.metaserver.coordinator;

import org.jspecify.annotations.NullMarked;
