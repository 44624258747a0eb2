/** The {@code stats} command, which shows the rates of the counters of a mount. */
@NullMarked
package io.curvefs.cli.stats;

import org.jspecify.annotations.NullMarked;
