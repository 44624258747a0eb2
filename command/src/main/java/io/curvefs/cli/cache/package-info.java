/** The {@code warmup} and {@code cachecluster} commands. */
@NullMarked
package io.curvefs.cli.cache;

import org.jspecify.annotations.NullMarked;
