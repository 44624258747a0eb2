/** The {@code dump}, {@code load}, {@code recover} and {@code restore} commands. */
@NullMarked
package io.curvefs.cli.dump;

import org.jspecify.annotations.NullMarked;
