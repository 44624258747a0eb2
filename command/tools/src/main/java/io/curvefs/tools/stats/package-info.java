/** Computes the rates of a mount's counters. */
@NullMarked
package io.curvefs.tools.stats;

import org.jspecify.annotations.NullMarked;
