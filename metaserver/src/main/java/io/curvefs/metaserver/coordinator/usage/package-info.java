/**
 * Exports the usage of each file system as metrics, from the counters of the Raft groups. Changes
 * no table.
 */
@NullMarked
package io.curvefs.metaserver.coordinator.usage;

import org.jspecify.annotations.NullMarked;
