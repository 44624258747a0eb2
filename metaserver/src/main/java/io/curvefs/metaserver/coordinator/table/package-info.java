/**
 * The coordinator's replicated state: its tables, the state machine that changes them, and the
 * rules that a change must satisfy. Deterministic. Knows nothing of the leader's in-memory state,
 * request handlers or jobs.
 */
@NullMarked
package io.curvefs.metaserver.coordinator.table;

import org.jspecify.annotations.NullMarked;
