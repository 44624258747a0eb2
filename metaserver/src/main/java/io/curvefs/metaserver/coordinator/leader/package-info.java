/**
 * This server's replica of the coordinator, the in-memory state of one leadership term, and the
 * means by which handlers and jobs read the tables and propose changes. Knows no particular handler
 * or job.
 */
@NullMarked
package io.curvefs.metaserver.coordinator.leader;

import org.jspecify.annotations.NullMarked;
