/** The workload and the checkers for consistent views, snapshots, holds and backups. */
@NullMarked
package io.curvefs.simulation.views;

import org.jspecify.annotations.NullMarked;
