/** The {@code warmup}, {@code job} and {@code cachecluster} commands. */
@NullMarked
package io.curvefs.cli.cache;

import org.jspecify.annotations.NullMarked;
