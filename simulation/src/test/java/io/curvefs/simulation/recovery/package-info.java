/** Simulates the loss of a cluster, its restoration or recovery, and two clusters on one bucket. */
package io.curvefs.simulation.recovery;
