/**
 * The placement policy for Raft leaders and replicas: computes the next steps from a view of the
 * cluster. Pure: uses no clock, thread, file, socket or randomness, and depends on neither the
 * coordinator nor Raft.
 */
@NullMarked
package io.curvefs.metaserver.balance;

import org.jspecify.annotations.NullMarked;
