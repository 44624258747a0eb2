/**
 * Runs real metaservers and metadata clients in a deterministic simulation, with faults, workloads
 * and checkers. See docs/internals/simulation.md.
 */
@NullMarked
package io.curvefs.simulation;

import org.jspecify.annotations.NullMarked;
