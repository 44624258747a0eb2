/**
 * The placement policy for Raft groups, their leaders and their replicas. {@code Balancer} computes
 * the next automatic steps from a view of the cluster, and {@code RunPlanner} all steps of a run.
 * Pure: uses no clock, thread, file, socket or randomness, and depends on neither the coordinator
 * nor Raft.
 */
@NullMarked
package io.curvefs.metaserver.balance;

import org.jspecify.annotations.NullMarked;
