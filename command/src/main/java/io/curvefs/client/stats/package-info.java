/**
 * Computes the change between two samples of counters and formats it as a human-readable line. Does
 * not depend on mounts, clocks or terminals.
 */
@NullMarked
package io.curvefs.client.stats;

import org.jspecify.annotations.NullMarked;
