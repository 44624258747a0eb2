/** Simulates a file system on a volume whose writes and discards may arrive after any delay. */
package io.curvefs.simulation.volumes;
