/**
 * The workload for write-back: jobs that save and rotate checkpoints on hosts that crash and are
 * lost. Its checkers use only rows, the bucket and their own model.
 */
@NullMarked
package io.curvefs.simulation.checkpoints;

import org.jspecify.annotations.NullMarked;
