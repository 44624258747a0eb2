/** The {@code quickstart} and {@code stop} commands. */
@NullMarked
package io.curvefs.cli.quickstart;

import org.jspecify.annotations.NullMarked;
