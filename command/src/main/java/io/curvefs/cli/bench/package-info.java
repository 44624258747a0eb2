/** The {@code bench} command. */
@NullMarked
package io.curvefs.cli.bench;

import org.jspecify.annotations.NullMarked;
