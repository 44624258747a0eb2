/**
 * The {@code quickstart} and {@code stop} commands, which run a small cluster and a mount as local
 * processes.
 */
@NullMarked
package io.curvefs.cli.quickstart;

import org.jspecify.annotations.NullMarked;
