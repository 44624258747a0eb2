/**
 * Deterministic fakes of the scheduler and the network. Real threads run one at a time, in an order
 * that a seed chooses, and time jumps to the next event. Knows nothing about the file system.
 */
@NullMarked
package io.curvefs.runtime.simulation;

import org.jspecify.annotations.NullMarked;
